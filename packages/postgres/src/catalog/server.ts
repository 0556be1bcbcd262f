import type pg from 'pg';
import { codeOf, endClient, quoteName, SERVER_START } from '@strandline/sql';
import { connectError, isTransient } from '../connection/connect-errors.js';
import { type Connector } from '../connection/connection.js';
import { PostgresSourceError } from '../config/errors.js';
import { enableLogicalWal, grantReplication } from '../config/advice.js';
import { parseLsn, type Lsn } from '../position/lsn.js';
import { selectRow } from './query.js';
import { readService } from './service.js';

/** The server's version, role and main settings, as one SQL session sees them. */
export interface ServerState {
  /** server_version_num, such as 180004. */
  readonly version: number;
  /** Such as `18.4 (Debian 18.4-1)`. */
  readonly versionText: string;
  readonly inRecovery: boolean;
  /** See `SERVER_START`. */
  readonly startedAt: string;
  /** The server's clock, in Unix milliseconds. */
  readonly now: number;
  readonly database: string;
  /** The database's encoding, such as UTF8. */
  readonly encoding: string;
  /** The first schema on the search path. */
  readonly schema: string;
  /** The backend process of this session. */
  readonly pid: number;
  readonly walLevel: string;
  readonly maxSlots: number;
  readonly maxWalSenders: number;
  /** See `SLOT_WAL_LIMIT`. */
  readonly slotWalLimit: number | null;
  readonly synchronousStandbyNames: string;
}

/** The facts that only a replication session reports. */
export interface ReplicationFacts {
  /** Identifies the cluster. initdb assigns it, and standbys share it. */
  readonly systemIdentifier: string;
  /** Grows with each promotion. */
  readonly timeline: number;
  readonly walEnd: Lsn;
  /** Milliseconds after which the server disconnects a silent reader; 0 for never. */
  readonly walSenderTimeout: number;
}

/** A server that `inspectServer` has accepted. */
export interface ServerFacts extends ServerState, ReplicationFacts {
  /** The LSN at which its timeline began. 0 if it was never promoted, or does not tell. */
  readonly promotedAt: Lsn;
}

/** A server whose slot, publication and tables may not have been checked yet. */
export interface ConnectedServer {
  readonly sql: pg.Client;
  readonly server: ServerFacts;
}

/** pg_current_snapshot, logical messages and publish_via_partition_root are all available from version 14. */
export const OLDEST_VERSION = 140_000;

/** From version 19, a server with wal_level = replica raises the level by itself while it has a logical slot. */
export function canDecode({ version, walLevel }: Pick<ServerState, 'version' | 'walLevel'>): boolean {
  return walLevel === 'logical' || (walLevel === 'replica' && version >= 190_000);
}

/** An SQL expression for max_slot_wal_keep_size in bytes; null without a limit. */
export const SLOT_WAL_LIMIT = `(
  select bytes from pg_size_bytes(current_setting('max_slot_wal_keep_size', true)) bytes where bytes >= 0)`;

/** Needs no privilege. It also works on versions that are too old, so that callers can report the version. */
export function readServer(sql: pg.Client): Promise<ServerState> {
  return selectRow(
    sql,
    `select current_setting('server_version_num')::int as version, current_setting('server_version') as "versionText",
       pg_is_in_recovery() as "inRecovery", ${SERVER_START} as "startedAt",
       extract(epoch from clock_timestamp()) * 1000 as now,
       current_database() as database, getdatabaseencoding() as encoding,
       coalesce(current_schema(), 'public') as schema, pg_backend_pid() as pid,
       current_setting('wal_level') as "walLevel", current_setting('max_replication_slots')::int as "maxSlots",
       current_setting('max_wal_senders')::int as "maxWalSenders", ${SLOT_WAL_LIMIT} as "slotWalLimit",
       current_setting('synchronous_standby_names') as "synchronousStandbyNames"`,
  );
}

/** Reads the server's facts. Throws `PG_VERSION`, so that no later query fails on an older catalog. */
export async function readSupportedServer(
  { target }: Connector,
  sql: pg.Client,
): ReturnType<typeof readServer> {
  const server = await readServer(sql);
  if (server.version >= OLDEST_VERSION) return server;
  throw new PostgresSourceError(
    'PG_VERSION',
    `Postgres at ${target} is version ${server.versionText}.`,
    'Upgrade the server to PostgreSQL 14 or newer.',
  );
}

/** Reads the server's facts. Throws unless it can stream logical replication to this role. */
export async function inspectServer(connector: Connector, sql: pg.Client): Promise<ServerFacts> {
  const server = await readSupportedServer(connector, sql);
  const { target } = connector;
  if (server.inRecovery) {
    throw new PostgresSourceError(
      'PG_READ_ONLY',
      `Postgres at ${target} is a standby in recovery.`,
      'Connect to the primary: a standby can neither create a publication nor show when a transaction becomes visible.',
      // In a failover the address may point at the new primary before it is promoted.
      { transient: true },
    );
  }
  if (!canDecode(server)) {
    throw new PostgresSourceError(
      'PG_WAL_LEVEL',
      `Postgres at ${target} has wal_level = ${server.walLevel}.`,
      enableLogicalWal(await readService(sql)),
    );
  }
  // The timeline of a primary cannot change while it runs, but the end of its log does.
  let walEnd: Lsn | undefined;
  const read = async (): ReturnType<typeof inspectReplication> => {
    const found = await inspectReplication(connector, sql, server);
    ({ walEnd } = found);
    return found;
  };
  const facts = await connector.connections.once('timeline', server.startedAt, read);
  walEnd ??=
    parseLsn((await selectRow<{ lsn: string }>(sql, 'select pg_current_wal_flush_lsn() as lsn')).lsn) ?? 0n;
  return { ...server, ...facts, walEnd };
}

/** Opening this session also proves that the role may replicate. */
async function inspectReplication(
  connector: Connector,
  sql: pg.Client,
  { startedAt }: ServerState,
): Promise<Omit<ServerFacts, keyof ServerState>> {
  const { target } = connector;
  const client = await connector.replication(startedAt).catch(async (error: unknown) => {
    if (!(error instanceof PostgresSourceError) || error.code !== 'PG_PRIVILEGE') throw error;
    throw connectError(error.cause, target, await replicationRemedy(sql));
  });
  try {
    const facts = await identifySystem(client);
    const ends = await readTimelineEnds(client, facts.timeline).catch((error: unknown) => {
      if (isTransient(error)) throw error;
    });
    return { ...facts, promotedAt: [...(ends?.values() ?? [])].at(-1) ?? 0n };
  } catch (cause) {
    throw connectError(cause, target);
  } finally {
    await endClient(client);
  }
}

/** How to give the session's role the replication privilege on this server. */
export async function replicationRemedy(sql: pg.Client): Promise<string> {
  const { name } = await selectRow<{ name: string }>(sql, 'select current_user as name');
  return grantReplication(await readService(sql), quoteName(name));
}

/** @param client a replication session */
export async function identifySystem(client: pg.Client): Promise<ReplicationFacts> {
  const { rows } = await client.query<Record<string, string>>('IDENTIFY_SYSTEM');
  const timeout = await client.query<Record<string, string>>('SHOW wal_sender_timeout');
  const system = rows[0] ?? {};
  return {
    systemIdentifier: system['systemid'] ?? '',
    timeline: Number(system['timeline']),
    walEnd: parseLsn(system['xlogpos'] ?? '') ?? 0n,
    walSenderTimeout: parseDuration(timeout.rows[0]?.['wal_sender_timeout'] ?? '0'),
  };
}

const UNIT_MILLIS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

/** Milliseconds of a setting as SHOW prints it: `1min`, `2500ms`, `0`. */
function parseDuration(text: string): number {
  const match = /^(\d+)([a-z]*)$/.exec(text);
  return match === null ? 0 : Number(match[1]) * (UNIT_MILLIS[match[2] ?? ''] ?? 1);
}

/** The LSN at which the history of timeline `current` left `timeline`; null if `timeline` is not an ancestor. */
export async function timelineEnd(
  connector: Connector,
  current: number,
  timeline: number,
): Promise<Lsn | null> {
  const client = await connector.replication();
  try {
    return (await readTimelineEnds(client, current)).get(timeline) ?? null;
  } catch (cause) {
    if (codeOf(cause) === '58P01') return null;
    throw connectError(cause, connector.target);
  } finally {
    await endClient(client);
  }
}

/** Where each ancestor of a timeline ended, the oldest first. */
async function readTimelineEnds(client: pg.Client, timeline: number): Promise<Map<number, Lsn>> {
  const ends = new Map<number, Lsn>();
  if (timeline === 1) return ends;
  const { rows } = await client.query<{ content: string | Buffer }>(`TIMELINE_HISTORY ${String(timeline)}`);
  // One line per ancestor: its number, where it ended, and a reason.
  for (const line of String(rows[0]?.content ?? '').split('\n')) {
    const [number, text = ''] = line.trim().split(/\s+/);
    const end = parseLsn(text);
    if (end !== null) ends.set(Number(number), end);
  }
  return ends;
}
