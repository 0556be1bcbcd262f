import type { LogDoubt } from '@strandline/core';
import { errnoOf, messageOf, mysqlErrorKind, type MysqlClient } from '@strandline/sql';
import { queryRows, type Row } from '../connection/connection.js';
import { isGaleraReady, isInGalera } from './galera.js';
import { FILTERS } from './replication-filters.js';
import {
  isWritable,
  READ_ONLY_VARIABLES,
  readVariables,
  readWritable,
  type ServerVersion,
  type Settings,
} from './server.js';

const ER_PARSE_ERROR = 1064;
const ER_CANT_INITIALIZE_UDF = 1123;

const APPLIER_SETTINGS = ['preserve_commit_order', 'parallel_workers', 'parallel_type'];

const VARIABLES = [
  'log_replica_updates',
  'log_slave_updates',
  ...READ_ONLY_VARIABLES,
  'gtid_slave_pos',
  ...FILTERS,
  ...APPLIER_SETTINGS.flatMap((suffix) => [`replica_${suffix}`, `slave_${suffix}`]),
];

export const HIDDEN_CHANNELS: LogDoubt = {
  name: 'hidden replication channels',
  problem:
    "This user may not list the server's replication channels, so a filter that excludes the outbox would go unnoticed.",
  remedy: 'Run: grant replica monitor on *.* to <user>;',
};

export interface Replication {
  /** The status and filters of each channel from which the server replicates. */
  readonly channels: readonly Settings[];
  readonly mayList: boolean;
  /** This user may not list the channels, and the server may have some that `channels` lacks. */
  readonly mayHaveMore: boolean;
  /** log_replica_updates */
  readonly logsReplicated: boolean;
  readonly isWritable: boolean;
  /** See `reorderingOf`. */
  readonly reordering: string | null;
}

/** @param isOneDatabase all outbox tables are in the same database */
export async function readReplication(
  sql: MysqlClient,
  server: ServerVersion,
  isOneDatabase: boolean,
): Promise<Replication> {
  const variables = await readVariables(sql, VARIABLES);
  const listed = await readChannels(sql, server);
  const hasReplicated = (variables.get('gtid_slave_pos') ?? '') !== '';
  // MariaDB shows every user whether it replicates, and the filters of its default channel.
  const hasDefaultChannel =
    listed === null && ((await hasRunningChannel(sql)) || (hasReplicated && !isWritable(variables)));
  return {
    channels: listed ?? (hasDefaultChannel ? [variables] : []),
    mayList: listed !== null,
    mayHaveMore: listed === null && (hasReplicated || server.flavour === 'mysql'),
    logsReplicated: (variables.get('log_replica_updates') ?? variables.get('log_slave_updates')) === 'ON',
    isWritable: isWritable(variables),
    reordering: reorderingOf(variables, isOneDatabase),
  };
}

/** Null if this user may not list them. */
export async function readChannels(sql: MysqlClient, { flavour }: ServerVersion): Promise<Settings[] | null> {
  const statement = flavour === 'mariadb' ? 'show all slaves status' : 'show replica status';
  const rows = await show(sql, statement, 'show slave status');
  return (
    rows?.map(
      (row) => new Map(Object.entries(row).map(([name, value]) => [name.toLowerCase(), value ?? ''])),
    ) ?? null
  );
}

/** The server ids of the replicas that have registered; null if this user may not list them. */
export async function readReplicaIds(sql: MysqlClient): Promise<number[] | null> {
  const rows = await show(sql, 'show replicas', 'show slave hosts');
  return rows?.map((row) => Number(row['Server_Id'] ?? row['Server_id'])) ?? null;
}

/** MySQL 8.0.22 renamed the replication statements. Null if the user lacks the privilege. */
async function show(sql: MysqlClient, statement: string, older?: string): Promise<Row[] | null> {
  try {
    return await queryRows(sql, statement);
  } catch (error) {
    if (mysqlErrorKind(error) === 'privilege') return null;
    if (errnoOf(error) === ER_PARSE_ERROR && older !== undefined) return show(sql, older);
    throw error;
  }
}

/** Whether transactions can reach the server's binlog: from clients, from a source, or from the members of a cluster. */
export async function receivesWrites(sql: MysqlClient, server: ServerVersion): Promise<boolean> {
  const cluster = await readVariables(sql, ['wsrep_on', 'wsrep_provider', 'group_replication_group_name']);
  if (isInGalera(cluster)) return isGaleraReady(sql);
  if ((cluster.get('group_replication_group_name') ?? '') !== '') {
    if (await isGroupMember(sql)) return true;
    // A primary that has lost the majority stays writable, but its commits hang.
    if (await runsGroupApplier(sql)) return false;
  }
  return (await readWritable(sql)) || replicates(sql, server);
}

/** Whether the server is applying another one's transactions. Each of two primaries in a ring does that too. */
export async function replicates(sql: MysqlClient, server: ServerVersion): Promise<boolean> {
  return (await readChannels(sql, server))?.some(isReplicating) ?? hasRunningChannel(sql);
}

/**
 * Whether the server is online in the majority of its replication group. The members' table needs a grant, but this function does
 * not, and fails in every other state. If it is denied after all, nothing is known against the member.
 */
async function isGroupMember(sql: MysqlClient): Promise<boolean> {
  try {
    await queryRows(sql, 'select group_replication_get_write_concurrency()');
    return true;
  } catch (error) {
    if (errnoOf(error) === 0) throw error;
    return errnoOf(error) !== ER_CANT_INITIALIZE_UDF || /privilege/i.test(messageOf(error));
  }
}

/** Whether Group Replication is started. False without the `process` privilege. */
async function runsGroupApplier(sql: MysqlClient): Promise<boolean> {
  const threads =
    "select 1 from information_schema.processlist where info = 'Group replication applier module'";
  return (await queryRows(sql, threads)).length > 0;
}

/**
 * The name of the setting to turn on, if this MySQL server's appliers would log transactions in another order than their source has committed them. Those that
 * divide the work by database keep the order within each. MariaDB and a replication group always keep it.
 */
function reorderingOf(variables: Settings, isOneDatabase: boolean): string | null {
  // MySQL 8.0.26 renamed them.
  const prefix = variables.has('replica_parallel_workers') ? 'replica' : 'slave';
  const [preserves, workers, type] = APPLIER_SETTINGS.map((suffix) => variables.get(`${prefix}_${suffix}`));
  if (preserves !== 'OFF' || Number(workers) <= 1 || (type === 'DATABASE' && isOneDatabase)) return null;
  return `${prefix}_preserve_commit_order`;
}

export function isRunning(channel: Settings): boolean {
  return [...channel].some(
    ([name, value]) => /^(replica|slave)_(io|sql)_running$/.test(name) && value !== 'No',
  );
}

function isReplicating(channel: Settings): boolean {
  return ['io', 'sql'].every(
    (thread) =>
      (channel.get(`replica_${thread}_running`) ?? channel.get(`slave_${thread}_running`)) === 'Yes',
  );
}

/** The UUID or, on MariaDB, the server id of a channel's source. */
export function channelSource(channel: Settings): string {
  return channel.get('source_uuid') ?? channel.get('master_uuid') ?? channel.get('master_server_id') ?? '';
}

/** The fallback for a MariaDB user who may not list the channels. */
export async function hasRunningChannel(sql: MysqlClient): Promise<boolean> {
  const [running] = await queryRows(sql, "show global status like 'Slaves_running'");
  return Number(running?.['Value']) > 0;
}
