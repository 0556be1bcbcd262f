import type { ClockReading, Hazard } from '@strandline/core';
import type { MysqlClient } from '@strandline/sql';
import { adviceFor, changeSetting, type Platform } from '../config/advice.js';
import { MysqlSourceError } from '../config/errors.js';
import { needsSetting } from '../config/requirements.js';
import { queryRows, type Connector } from '../connection/connection.js';
import type { Flavour } from '../position/gtids.js';
import { GALERA_VARIABLES, galeraNodeOf, isInGalera, readCluster, type GaleraNode } from './galera.js';
import { readService } from './service.js';
import { readVariables, type Settings } from './variables.js';

export { readVariables, type Settings };

export interface ServerFacts {
  readonly flavour: Flavour;
  readonly version: string;
  /** server_uuid on MySQL; server_uid or server id on MariaDB, the latter with its address on a Galera node. */
  readonly server: string;
  /** server_id, which is the origin in MariaDB's GTIDs. */
  readonly serverId: string;
  /** Transactions have GTIDs, and the dump can start from a set of them. */
  readonly gtids: boolean;
  readonly galera: GaleraNode | null;
  /** Also true for Percona XtraDB Cluster, whose nodes share their GTIDs and so need no `galera`. */
  readonly inGalera: boolean;
  /** The storage engine that holds the binlog, from MariaDB 12.3 on. Empty for a binlog in files of its own. */
  readonly binlogEngine: string;
}

/** The settings without which the binlog lacks rows, columns or column names. */
const REQUIRED = {
  // MariaDB's default is MIXED, in which outbox inserts could be logged as statements.
  binlog_format: { value: 'ROW', code: 'MYSQL_BINLOG_FORMAT' },
  binlog_row_image: { value: 'FULL', code: 'MYSQL_ROW_IMAGE' },
  binlog_row_metadata: { value: 'FULL', code: 'MYSQL_ROW_METADATA' },
} as const;

export type BinlogSetting = keyof typeof REQUIRED;

/** super_read_only implies read_only. An Aurora reader has only innodb_read_only set. */
export const READ_ONLY_VARIABLES = ['read_only', 'innodb_read_only'];

/** The variables that `factsOf`, `hasBinlog`, `isWritable` and `binlogSettings` need. */
export const SERVER_VARIABLES = [
  'version',
  'server_uuid',
  'server_uid',
  'server_id',
  'gtid_mode',
  'log_bin',
  'binlog_storage_engine',
  ...READ_ONLY_VARIABLES,
  'hostname',
  'port',
  ...GALERA_VARIABLES,
  ...Object.keys(REQUIRED),
];

/** A failover or a change of gtid_mode alters the result. */
export async function readFacts(sql: MysqlClient): Promise<ServerFacts> {
  return withCluster(sql, await readVariables(sql, SERVER_VARIABLES));
}

async function withCluster(sql: MysqlClient, variables: Settings): Promise<ServerFacts> {
  return factsOf(variables, variables.get('wsrep_on') === 'ON' ? await readCluster(sql) : '');
}

export function factsOf(variables: Settings, cluster = ''): ServerFacts {
  const version = variables.get('version') ?? '';
  const flavour: Flavour = /mariadb/i.test(version) ? 'mariadb' : 'mysql';
  const serverId = variables.get('server_id') ?? '0';
  const galera = flavour === 'mariadb' ? galeraNodeOf(variables, cluster) : null;
  // The nodes of a cluster often share their server id, and older versions have no server_uid.
  const node = galera === null ? '' : ` at ${variables.get('hostname') ?? ''}:${variables.get('port') ?? ''}`;
  return {
    flavour,
    version,
    server: variables.get('server_uuid') ?? variables.get('server_uid') ?? `server_id ${serverId}${node}`,
    serverId,
    gtids: flavour === 'mariadb' || variables.get('gtid_mode') === 'ON',
    galera,
    inGalera: isInGalera(variables),
    binlogEngine: variables.get('binlog_storage_engine') ?? '',
  };
}

export type ServerVersion = Pick<ServerFacts, 'flavour' | 'version'>;

export function productName({ flavour, version }: ServerVersion): string {
  return `${flavour === 'mariadb' ? 'MariaDB' : 'MySQL'} ${version}`;
}

export function isAtLeast(version: string, major: number, minor: number): boolean {
  const [first = 0, second = 0] = version.split('.').map((digits) => Number.parseInt(digits, 10));
  return first > major || (first === major && second >= minor);
}

/** Why the server's binlog cannot be read, whatever its other settings are. Null if it can. */
export function whyUnsupported(facts: ServerFacts): Hazard | null {
  const { flavour, version, binlogEngine } = facts;
  if (!(flavour === 'mariadb' ? isAtLeast(version, 10, 6) : isAtLeast(version, 8, 0)))
    return { problem: productName(facts), remedy: 'Upgrade the server to MySQL 8.0, MariaDB 10.6 or newer.' };
  // Its events have no offset in a file, by which positions are compared, so new events could pass for delivered ones.
  return binlogEngine === ''
    ? null
    : {
        problem: `${productName(facts)} with binlog_storage_engine = ${binlogEngine}, whose events have no positions`,
        remedy: "Remove binlog_storage_engine from the server's configuration, and restart it.",
      };
}

export function refuseUnsupported(facts: ServerFacts, server: string): void {
  const cause = whyUnsupported(facts);
  if (cause !== null)
    throw new MysqlSourceError('MYSQL_VERSION', `${server} is ${cause.problem}.`, cause.remedy);
}

/** See `LogState.timeWarning`, and `protocol/commit-time.ts`. */
export function timeWarningOf(server: ServerVersion): string | undefined {
  if (server.flavour !== 'mariadb' || isAtLeast(server.version, 11, 8)) return undefined;
  return (
    `${productName(server)} logs the start of a statement that commits by itself, and not its commit. If such an insert was running at the ` +
    'given time, its events may be left out. To include them, choose a time before it began, or a bookmark.'
  );
}

export function hasBinlog(variables: Settings): boolean {
  return variables.get('log_bin') === 'ON';
}

export interface SettingState {
  readonly name: BinlogSetting;
  readonly required: string;
  /** Undefined if this server version lacks the setting. */
  readonly current: string | undefined;
  readonly isWrong: boolean;
}

export function binlogSettings(variables: Settings): SettingState[] {
  return (Object.keys(REQUIRED) as BinlogSetting[]).map((name) => {
    const required = REQUIRED[name].value;
    const current = variables.get(name);
    return { name, required, current, isWrong: current !== undefined && current.toUpperCase() !== required };
  });
}

/**
 * Whether to wait for the address to move on from a server that does not log rows as it should. In a failover it can lead to a reader
 * for a while, whose settings say nothing about those of the next primary.
 *
 * The pipeline's own server is another matter, if it can apply rows: once its settings are corrected, its log continues without them,
 * and only MySQL's GTIDs would show that.
 *
 * @param own the server whose log was read last
 */
export function isPassingReader(variables: Settings, facts: ServerFacts, own: string | undefined): boolean {
  if (variables.get('innodb_read_only') === 'ON') return true;
  return !isWritable(variables) && (facts.server !== own || (facts.flavour === 'mysql' && facts.gtids));
}

/**
 * Reads the server's facts, and throws unless rows can be read from its binlog.
 *
 * @param own as for `isPassingReader`
 */
export async function inspectServer(
  { target }: Connector,
  sql: MysqlClient,
  metadata: 'full' | 'minimal',
  own?: string,
): Promise<ServerFacts> {
  const variables = await readVariables(sql, SERVER_VARIABLES);
  const facts = await withCluster(sql, variables);
  refuseUnsupported(facts, `The server at ${target}`);
  const platform = async (): Promise<Platform> => ({ ...facts, service: await readService(sql, target) });
  const details = { transient: isPassingReader(variables, facts, own) };
  const server = `The ${details.transient ? 'read-only ' : ''}server at ${target}`;
  const orPrimary = details.transient ? 'Connect to the primary. To read from this server instead: ' : '';
  if (!hasBinlog(variables)) {
    throw new MysqlSourceError(
      'MYSQL_BINLOG_OFF',
      `${server} has binary logging disabled.`,
      orPrimary + adviceFor(await platform()).binlog,
      details,
    );
  }
  const wrong = binlogSettings(variables).find(
    ({ name, isWrong }) => isWrong && needsSetting(name, { metadata }),
  );
  if (wrong === undefined) return facts;
  throw new MysqlSourceError(
    REQUIRED[wrong.name].code,
    `${server} has ${wrong.name} = ${String(wrong.current)}. Open sessions keep that value after a change.`,
    orPrimary + changeSetting(await platform(), wrong.name, wrong.required),
    details,
  );
}

export function isWritable(variables: Settings): boolean {
  return READ_ONLY_VARIABLES.every((name) => (variables.get(name) ?? 'OFF') === 'OFF');
}

export async function readWritable(sql: MysqlClient): Promise<boolean> {
  return isWritable(await readVariables(sql, READ_ONLY_VARIABLES));
}

export interface Login {
  /** The user and host of the account that the server matched. */
  readonly user: string;
  readonly host: string;
  /** Empty if the connection names none. */
  readonly database: string;
  /** The server compares table names without regard to case (lower_case_table_names). */
  readonly ignoresCase: boolean;
}

export async function readLogin(sql: MysqlClient): Promise<Login> {
  const [row] = await queryRows(
    sql,
    'select current_user() as account, database() as db, @@lower_case_table_names as folding',
  );
  const account = row?.['account'] ?? '';
  const at = account.lastIndexOf('@');
  return {
    user: account.slice(0, at),
    host: account.slice(at + 1),
    database: row?.['db'] ?? '',
    ignoresCase: Number(row?.['folding']) !== 0,
  };
}

export async function readClock(sql: MysqlClient): Promise<ClockReading> {
  const askedAt = Date.now();
  const [row] = await queryRows(sql, 'select cast(unix_timestamp(now(6)) * 1000 as char) as `now`');
  return { askedAt, answeredAt: Date.now(), there: Number(row?.['now']) };
}

/** `user at host` of a connection; null if it has ended or this user may not see it. */
export async function readConnectionUser(sql: MysqlClient, id: number): Promise<string | null> {
  const row = (await queryRows(sql, 'show processlist')).find(({ Id }) => Number(Id) === id);
  return row === undefined ? null : `${row['User'] ?? '?'} at ${row['Host'] ?? '?'}`;
}
