import { advise, strandline, type Asked, type DiagnosisRequest, type Remedy } from '@strandline/core';
import { DiagnosticQueries, DIAGNOSTIC_TIMEOUT, type StartOutcome } from '@strandline/source-kit';
import { errnoOf, MYSQL_TIME_LIMITS, mysqlAccount, type MysqlClient } from '@strandline/sql';
import { PURGE_VARIABLES, readBinlogStatus } from '../catalog/binlog.js';
import { isPartitioned } from '../catalog/definitions.js';
import { readOwnGrants } from '../catalog/privileges.js';
import { readReplicaIds, readReplication, receivesWrites } from '../catalog/replication.js';
import {
  factsOf,
  readClock,
  readConnectionUser,
  readLogin,
  readVariables,
  SERVER_VARIABLES,
} from '../catalog/server.js';
import { readRdsRetention, readService } from '../catalog/service.js';
import {
  anchorOf,
  findSourceTables,
  ownerServerId,
  tablesOf,
  type SourceTables,
} from '../catalog/source-tables.js';
import { countPrepared, ER_XAER_RMERR } from '../catalog/undecided-xa.js';
import { asGrantor, keepHours } from '../config/advice.js';
import type { MysqlConfig } from '../config/config.js';
import type { Connector } from '../connection/connection.js';
import { lockHolder, lockName } from '../connection/lock.js';
import {
  columnsProblem,
  refusalOf,
  type LockOwner,
  type MysqlFacts,
  type Refusal,
  type ServerState,
} from './facts.js';

export interface Diagnosis extends Pick<
  DiagnosisRequest,
  'pipeline' | 'offset' | 'lag' | 'readsTable' | 'prunes' | 'repairsGaps'
> {
  readonly config: MysqlConfig;
  readonly connector: Connector;
}

const GLOBAL = [...SERVER_VARIABLES, ...PURGE_VARIABLES, 'max_binlog_total_size'];

const SESSION = ['wait_timeout', 'net_write_timeout', ...MYSQL_TIME_LIMITS, 'max_user_connections'];

const NO_TABLE: Refusal = {
  code: 'MYSQL_TABLE_MISSING',
  problem: 'No table matches outboxes.',
  remedy: 'Create one.',
};

/** Reads the facts from the catalog. A query that fails or times out affects only the checks that need its result. */
export async function collectFacts(
  sql: MysqlClient,
  { config, connector, pipeline, offset, lag }: Diagnosis,
  dryStart: () => Promise<StartOutcome>,
): Promise<{ facts: MysqlFacts; tables: SourceTables | null }> {
  const server = await serverState(sql, config.connection.settings.options.host ?? 'localhost');
  const queries = new DiagnosticQueries((error) => explainFailure(error, server));
  const service = await readService(sql, server.host);
  const attempt = await queries.ask(() => findSourceTables(sql, config).catch(refusalOf));
  const found = 'answer' in attempt ? attempt.answer : attempt;
  const tables = 'outboxes' in found ? found : null;
  // The checks of a single table apply to the first one.
  const [first] = tables === null ? [] : tablesOf(tables, config);
  const partitioned = await queries.ask(async () => first !== undefined && isPartitioned(sql, first.table));
  const tableState = (): MysqlFacts['table'] => {
    if (!('outboxes' in found)) return found;
    if (first === undefined) return NO_TABLE;
    const serverId = ownerServerId(config, server, found, pipeline);
    return {
      answer: {
        ...first.table,
        columns: columnsProblem(first, config),
        serverId,
        columnTypes: first.table.columns,
        isPartitioned: 'answer' in partitioned && partitioned.answer,
      },
    };
  };
  const owner = async (): Promise<Asked<LockOwner | null>> => {
    if ('code' in found) return { answer: null };
    return 'outboxes' in found
      ? queries.ask(() => lockOwner(sql, lockName(anchorOf(found).label, pipeline)))
      : found;
  };
  // Without an offset, `firstStart` needs the same privileges as `start`.
  const start = offset === null ? (config.start ?? config.firstStart ?? null) : config.start;
  const facts: MysqlFacts = {
    config: { ...config, start, outbox: first?.outbox ?? config.outbox },
    offset,
    lag,
    service,
    server,
    table: tableState(),
    owner: await owner(),
    grants: await queries.ask(() => readOwnGrants(sql, server)),
    log: await queries.ask(() => readBinlogStatus(sql, server)),
    replication: await queries.ask(() => readReplication(sql, server, config.outboxes.length === 0)),
    receivesWrites: await queries.ask(() => receivesWrites(sql, server)),
    address: connector.target,
    replicas: await queries.ask(() => readReplicaIds(sql).catch(() => null)),
    prepared: await queries.ask(() => countPrepared(sql)),
    keptHours:
      keepHours(service, 0) === null ? { answer: null } : await queries.ask(() => readRdsRetention(sql)),
    start: await dryStart(),
    isBalanced: await config.connection.connections.isBalanced(),
  };
  return { facts, tables };
}

async function serverState(sql: MysqlClient, host: string): Promise<ServerState> {
  const clock = await readClock(sql);
  const login = await readLogin(sql);
  const variables = await readVariables(sql, GLOBAL);
  const session = await readVariables(sql, SESSION, 'session');
  const facts = factsOf(variables);
  // The server cancels a slow query itself, so that the session remains usable for the next one.
  await sql.run(
    facts.flavour === 'mariadb'
      ? `set session max_statement_time = ${String(DIAGNOSTIC_TIMEOUT / 1_000)}`
      : `set session max_execution_time = ${String(DIAGNOSTIC_TIMEOUT)}`,
  );
  return { ...facts, host, variables, session, clock, user: mysqlAccount(`${login.user}@${login.host}`) };
}

async function lockOwner(sql: MysqlClient, lock: string): Promise<LockOwner | null> {
  const connection = await lockHolder(sql, lock);
  return connection === null ? null : { connection, user: await readConnectionUser(sql, connection) };
}

/**
 * ER_SPECIFIC_ACCESS_DENIED_ERROR and others name the missing privilege: `you need (at least one of) the …
 * privilege(s)`.
 */
const NEEDED = /the (.+?) privilege\(s\) for this operation/;

const TABLE_DENIED = /command denied to user .* for table [`']?([^`'\s]+?)[`']?\.?[`']?([^`'\s]*)[`']?$/;

/** The reason and remedy to report for a query that failed. */
export function explainFailure(error: unknown, { user }: ServerState): Remedy & { readonly unasked: string } {
  const { message } = error instanceof Error ? error : new Error(String(error));
  if (errnoOf(error) === ER_XAER_RMERR)
    return { unasked: message, remedy: asGrantor(`grant xa_recover_admin on *.* to ${user};`) };
  const privilege = NEEDED.exec(message)?.[1]
    ?.split(/, | or /)
    .at(-1);
  if (privilege !== undefined)
    return { unasked: message, remedy: asGrantor(`grant ${privilege.toLowerCase()} on *.* to ${user};`) };
  if (TABLE_DENIED.test(message))
    return { unasked: message, remedy: asGrantor(`grant select on mysql.rds_configuration to ${user};`) };
  return {
    unasked: message,
    ...advise`Check the server's load and the network, and run ${strandline('doctor')} again.`,
  };
}
