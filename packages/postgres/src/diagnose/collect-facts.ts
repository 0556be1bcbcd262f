import { advise, strandline, type Asked, type DiagnosisRequest } from '@strandline/core';
import {
  DiagnosticQueries,
  DIAGNOSTIC_TIMEOUT,
  ifAnswered,
  tableNameOf,
  type OutboxTable,
  type StartOutcome,
} from '@strandline/source-kit';
import {
  endClient,
  postgresErrorKind,
  quoteName,
  quoteTable,
  readableTable,
  selectAtLogin,
  setPostgresSession,
} from '@strandline/sql';
import type pg from 'pg';
import { countWalSenders, readTransactions } from '../catalog/activity.js';
import { readConnectionLimit } from '../catalog/connection-limit.js';
import { readKeys } from '../catalog/keys.js';
import { readCurrentRole, readDatabasePrivileges, readTablePrivileges } from '../catalog/privileges.js';
import { readPublication, readPublicationsOf, readPublishedTables } from '../catalog/publication.js';
import { identifySystem, readServer, timelineEnd } from '../catalog/server.js';
import { readService } from '../catalog/service.js';
import { findMissingStandby, readSettings } from '../catalog/settings.js';
import { isLost, readSlot, readSlots } from '../catalog/slot.js';
import { readListedSlots, readStandbys } from '../catalog/standbys.js';
import { readVacuum } from '../catalog/statistics.js';
import { describeOutbox } from '../catalog/table.js';
import { connectError } from '../connection/connect-errors.js';
import { applicationNamePrefix } from '../connection/connection.js';
import { isPooled, NO_TRANSACTION_LIMIT, setForSession } from '../connection/session-settings.js';
import type { Lsn } from '../position/lsn.js';
import type {
  DiagnosedServer,
  OtherHost,
  PostgresFacts,
  PublicationState,
  SlotsState,
  StandbySlot,
  TableState,
} from './facts.js';
import { SESSION_TIMEOUTS } from './server.js';
import { readRemedy } from './statements.js';
import type { SessionRequest } from '../continuity/session-request.js';

const SETTINGS = [
  ...SESSION_TIMEOUTS,
  'default_transaction_read_only',
  'idle_replication_slot_timeout',
  'synchronized_standby_slots',
];

/** Reads from the catalog everything that the checks need. A query that fails affects only the facts that depend on it. */
export async function collectFacts(
  sql: pg.Client,
  request: SessionRequest,
  { offset, pipeline, repairsGaps = false }: DiagnosisRequest,
  dryStart: () => Promise<StartOutcome>,
): Promise<PostgresFacts> {
  const { connector, config, slot, publication: publicationName } = request;
  const server = await serverState(sql);
  // Set after the settings were read. The server's timeout leaves the session usable, and pg's would leave it busy.
  await setForSession(sql, { statement_timeout: String(DIAGNOSTIC_TIMEOUT) });
  const queries = new DiagnosticQueries((error) => explainFailure(error, server.role, connector.target));
  const { outbox } = config;
  const table = outbox === null ? null : await askTable(sql, outbox, queries, server.role);
  const known = table ?? { answer: 'missing' as const };
  const ofTable = <T>(read: (found: TableState | null) => Promise<T>): Promise<Asked<T>> =>
    ifAnswered(known, (found) => queries.ask(() => read(found === 'missing' ? null : found)));
  const facts = {
    config,
    offset,
    repairsGaps,
    server,
    service: await readService(sql),
    table,
    publicationName,
    slotName: slot,
    namePrefix: applicationNamePrefix(pipeline),
    address: connector.target,
    isPooled: isPooled(sql),
    replication: await tryReplication(request),
    publication: await ofTable((found) => publicationState(sql, publicationName, found)),
    publications: await ofTable(async (found) => (found === null ? [] : readPublicationsOf(sql, found.oid))),
    connectionLimit: await queries.ask(() => readConnectionLimit(sql)),
    slots: await queries.ask(() => slotsState(sql, slot)),
    transactions: await queries.ask(() => readTransactions(sql)),
    missingStandby: await queries.ask(() => findMissingStandby(sql)),
    standbys: await queries.ask(() => readStandbys(sql)),
    vacuum: await ofTable(async (found) => found && readVacuum(sql, found.oid)),
  };
  // These run last, so that the slots and WAL senders that they use are not counted above.
  const timeline = 'code' in facts.replication ? 1 : facts.replication.timeline;
  const [otherHosts, start] = await Promise.all([
    server.inRecovery ? [] : visitOtherHosts(sql, request, timeline),
    dryStart(),
  ]);
  return { ...facts, otherHosts, start, isBalanced: await config.connection.connections.isBalanced() };
}

async function serverState(sql: pg.Client): Promise<DiagnosedServer> {
  const askedAt = Date.now();
  const server = await readServer(sql);
  const clock = { askedAt, answeredAt: Date.now(), there: server.now };
  const { name, isSuperuser, seesActivity } = await readCurrentRole(sql);
  const { mayCreate, owner: databaseOwner } = await readDatabasePrivileges(sql);
  const settings = await readSettings(sql, SETTINGS);
  const { host, port } = sql;
  return {
    ...server,
    host,
    port,
    role: quoteName(name),
    roleName: name,
    databaseOwner,
    isSuperuser,
    seesActivity,
    mayCreate,
    settings,
    clock,
  };
}

/** Without usage on its schema the table cannot be looked up, but the catalog still shows who can grant that. */
async function askTable(
  sql: pg.Client,
  outbox: OutboxTable,
  queries: DiagnosticQueries,
  role: string,
): Promise<Asked<TableState | 'missing'>> {
  const table = await queries.ask(() => tableState(sql, outbox));
  const { schema, name } = tableNameOf(outbox);
  if ('answer' in table || schema === null) return table;
  const asked = await queries.ask(() => readTablePrivileges(sql, [{ schema, name }]));
  const hidden = 'answer' in asked ? asked.answer.filter((one) => one.exists && !one.mayUseSchema) : [];
  return hidden.length === 0 ? table : { ...table, remedy: readRemedy(hidden, role) };
}

async function tableState(sql: pg.Client, outbox: OutboxTable): Promise<TableState | 'missing'> {
  const table = await describeOutbox(sql, outbox);
  if (table === null) return 'missing';
  const keys = (await readKeys(sql, [table.oid])).get(table.oid);
  const [privileges] = await readTablePrivileges(sql, [table.qualified]);
  if (keys === undefined || privileges === undefined) return 'missing';
  return { ...privileges, ...keys, ...table, columns: table.columns.filter(({ isDropped }) => !isDropped) };
}

async function publicationState(
  sql: pg.Client,
  name: string,
  table: TableState | null,
): Promise<PublicationState | null> {
  const publication = await readPublication(sql, name);
  if (publication === null) return null;
  const entry = table && (await readPublishedTables(sql, name, [table.name])).get(table.name);
  return { ...publication, entry: entry ?? null };
}

async function slotsState(sql: pg.Client, slot: string): Promise<SlotsState> {
  const slots = await readSlots(sql);
  const ours = slots.find(({ name }) => name === slot) ?? null;
  return { used: slots.length, senders: await countWalSenders(sql), ours };
}

/** Opens a replication session with the stream's own options, and streams nothing. */
async function tryReplication({ connector, config }: SessionRequest): Promise<PostgresFacts['replication']> {
  const { application_name, options } = connector.replicationConfig;
  const limits = { connectionTimeoutMillis: config.connectTimeout, query_timeout: DIAGNOSTIC_TIMEOUT };
  const settings = { application_name, options, replication: 'database', ...limits };
  let client: pg.Client | undefined;
  try {
    ({ client } = await config.connection.open(settings));
    await selectAtLogin(client, NO_TRANSACTION_LIMIT);
    return await identifySystem(client);
  } catch (cause) {
    const { code, message, remedy } = connectError(cause, connector.target);
    return { code, problem: message.slice(0, message.length - remedy.length).trim(), remedy };
  } finally {
    if (client !== undefined) await endClient(client);
  }
}

/** Finds the pipeline's slot on each standby that the URL lists. `primary` is a session with the current primary. */
async function visitOtherHosts(
  primary: pg.Client,
  { config: { connection }, connector, slot }: SessionRequest,
  timeline: number,
): Promise<readonly OtherHost[]> {
  const hosts = connection.hosts.filter(
    ({ address }) => address !== `${primary.host}:${String(primary.port)}`,
  );
  if (hosts.length === 0) return [];
  const fork = timeline > 1 ? await timelineEnd(connector, timeline, timeline - 1).catch(() => null) : null;
  const settings = {
    application_name: connector.applicationName,
    connectionTimeoutMillis: DIAGNOSTIC_TIMEOUT,
    query_timeout: DIAGNOSTIC_TIMEOUT,
  };
  const found = hosts.map(async (host): Promise<OtherHost[]> => {
    const { address } = host;
    let sql: pg.Client | undefined;
    try {
      sql = await host.connect(settings);
      await sql.query(`begin; ${setPostgresSession('local')}`);
      if (!(await readServer(sql)).inRecovery) return [];
      return [
        { address, slot: { answer: await standbySlot(sql, slot, fork) }, listed: await readListedSlots(sql) },
      ];
    } catch (error) {
      const remedy = advise`Run ${strandline('doctor')} again when ${address} accepts this connection, or remove it from the URL.`;
      return [{ address, slot: { unasked: `${address}: ${(error as Error).message}`, ...remedy } }];
    } finally {
      if (sql !== undefined) await endClient(sql);
    }
  });
  return (await Promise.all(found)).flat();
}

/** @param fork the LSN of the last promotion */
async function standbySlot(standby: pg.Client, name: string, fork: Lsn | null): Promise<StandbySlot | null> {
  const slot = await readSlot(standby, name);
  if (slot?.isInThisDatabase !== true) return null;
  const isSyncOn =
    (await readSettings(standby, ['sync_replication_slots'])).get('sync_replication_slots') === 'on';
  // A failover slot that is not a copy can only have been created on a primary. Before version 17 the sign is a slot
  // that has not advanced since the last promotion.
  const isAbandoned = slot.failover === true || (fork !== null && slot.confirmed <= fork);
  return {
    state: slot.synced ? 'synced' : isAbandoned ? 'abandoned' : 'unsynced',
    isReady: !slot.temporary && !isLost(slot) && (!slot.synced || isSyncOn),
    retainedBytes: Math.max(slot.retainedBytes ?? 0, 0),
  };
}

/** Every role may read the catalog by default. If that was revoked, the server's error names the object to grant. */
export function explainFailure(
  error: unknown,
  role: string,
  target: string,
): { unasked: string; remedy: string } {
  const { message } = error instanceof Error ? error : new Error(String(error));
  if (postgresErrorKind(error) === 'privilege') {
    const [, kind = 'function', name] =
      /permission denied for (table|view|function|schema) (.+)/s.exec(message) ?? [];
    const privilege =
      kind === 'function' ? 'execute on function' : kind === 'schema' ? 'usage on schema' : 'select on';
    const object = name === undefined ? '…' : readableTable({ schema: null, name }, quoteTable);
    return { unasked: message, remedy: `grant ${privilege} ${object} to ${role}; -- as a superuser` };
  }
  return { unasked: message, remedy: connectError(error, target).remedy };
}
