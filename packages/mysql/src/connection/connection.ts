import { createHash, randomInt, randomUUID } from 'node:crypto';
import { scanLease } from '@strandline/source-kit';
import {
  fillMarks,
  lockSeconds,
  mysqlLiteral,
  type MysqlClient,
  type MysqlClientSettings,
  type MysqlEndpoint,
} from '@strandline/sql';
import { connectError, isTransient } from './connect-errors.js';

/**
 * Values are read as the server's text. Date objects would lose microseconds and zero dates, and doubles would lose
 * digits. JSON is not parsed either.
 */
const LOSSLESS = {
  dateStrings: true,
  supportBigNumbers: true,
  bigNumberStrings: true,
  jsonStrings: true,
  decimalNumbers: false,
  timezone: 'Z',
} as const;

/** The server's default would end a session that waits in the pool, or beside the stream. */
export const NO_IDLE_LIMIT = 'wait_timeout = 31536000';
const SESSION_SETTINGS = `${NO_IDLE_LIMIT}, sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES'`;

/** The default for a table's lock is a year on MySQL. */
export function lockWaits(queryTimeout: number): string {
  const seconds = lockSeconds(queryTimeout);
  return `lock_wait_timeout = ${seconds}, innodb_lock_wait_timeout = ${seconds}`;
}

/** `scanLease`, as the server takes it. */
export function leaseSeconds(silenceTimeout: number): string {
  return String(Math.ceil(scanLease(silenceTimeout) / 1_000));
}

export interface Connector {
  /** `host:port`, without credentials. */
  readonly target: string;
  /** For a reader of the log that has opened. It checks the continuity of each new connection, and so may follow a failover. */
  readonly leaveView: () => void;
  /**
   * Borrows a session for queries, which the caller releases or destroys. While the connector serves an operation, all are with
   * one server. Rejects with a MysqlSourceError, or with the signal's reason once it aborts.
   */
  readonly connect: () => Promise<MysqlClient>;
  /** Call it once, when nothing can use the session any more. Never rejects. */
  readonly release: (sql: MysqlClient) => Promise<void>;
}

export interface Timeouts {
  /** Milliseconds to connect. */
  readonly connectTimeout: number;
  /** Milliseconds of silence from the server after which a connection counts as lost. */
  readonly silenceTimeout: number;
}

export function createConnector(
  endpoint: MysqlEndpoint,
  { connectTimeout, silenceTimeout }: Timeouts,
  signal: AbortSignal,
  operation?: AbortSignal,
): Connector {
  const { address: target, connections } = endpoint;
  const pool = connections.pool<MysqlClient>(`source ${String(connectTimeout)} ${String(silenceTimeout)}`);

  const settings: MysqlClientSettings = {
    options: { ...LOSSLESS, connectTimeout, enableKeepAlive: true },
    queryTimeout: silenceTimeout,
    signal,
    variables: [
      lockWaits(silenceTimeout),
      `net_write_timeout = ${leaseSeconds(silenceTimeout)}`,
      SESSION_SETTINGS,
    ],
    prepare: async (client) => {
      await client.loggedIn();
      // MariaDB lists the password's hash too. A server that is only compatible may refuse the statement.
      const grants = await queryRows(client, 'show grants', [], connectTimeout).catch((error: unknown) => {
        if (isTransient(error)) throw error;
        return randomUUID();
      });
      client.grants = createHash('sha256').update(JSON.stringify(grants)).digest('hex');
    },
  };

  return {
    target,
    leaveView: () => (operation = undefined),
    connect: async () => {
      signal.throwIfAborted();
      return pool
        .borrow(() => endpoint.open(settings), connections.viewOf(operation))
        .catch((cause: unknown) => {
          signal.throwIfAborted();
          throw connectError(cause, target);
        });
    },
    release: (sql) => pool.release(sql, sql.isReusable),
  };
}

/** Runs `work` on a borrowed session. */
export async function withSession<T>(
  connector: Connector,
  work: (sql: MysqlClient) => Promise<T>,
): Promise<T> {
  const sql = await connector.connect();
  try {
    return await work(sql);
  } finally {
    await connector.release(sql);
  }
}

export type Row = Record<string, string | null>;

/** Returns the rows of a query as records of text. `?` stands for a value. */
export async function queryRows(
  session: MysqlClient,
  sql: string,
  values: readonly (string | number)[] = [],
  timeout?: number,
): Promise<Row[]> {
  const rows = await session.query({ sql: withValues(sql, values) }, timeout);
  return rows as Row[];
}

/**
 * Returns the rows of a query as the bytes that the server sends, with null for NULL.
 *
 * @param timeout milliseconds, or Infinity for no limit; by default the client's
 */
export async function queryBytes(
  session: MysqlClient,
  sql: string,
  timeout?: number,
): Promise<(Buffer | null)[][]> {
  const rows = await session.query({ sql, typeCast: false, rowsAsArray: true }, timeout);
  // The driver's query can reach the old generation, and would keep every row alive until a full collection.
  return rows.splice(0) as (Buffer | null)[][];
}

/** These sessions set NO_BACKSLASH_ESCAPES. mysql2 escapes with backslashes until the server has reported that mode. */
function withValues(sql: string, values: readonly (string | number)[]): string {
  if (values.length === 0) return sql;
  return fillMarks(sql, (index) => {
    const value = values[index];
    return typeof value === 'number' ? String(value) : mysqlLiteral(value ?? '');
  });
}

/**
 * Derives a replica's server id from a name. It uses the upper half of the range, where real servers seldom have
 * theirs.
 */
export function derivedServerId(name: string): number {
  const hash = createHash('sha256').update(name).digest();
  return (hash.readUInt32BE(0) | 0x8000_0000) >>> 0;
}

/** A server id for a reader that runs beside the pipeline's owner. Two replicas with the same id disconnect each other. */
export function randomServerId(owner: number): number {
  const id = randomInt(0x8000_0000, 0x1_0000_0000);
  return id === owner ? randomServerId(owner) : id;
}
