import type { Socket } from 'node:net';
import { invariant } from '@strandline/core';
import {
  endClient,
  POSTGRES_FORMATS,
  postgresLiteral,
  type Connections,
  type PostgresEndpoint,
  type PostgresLogin,
  type SessionSettings,
  View,
} from '@strandline/sql';
import pg from 'pg';
import { loginError } from './connect-errors.js';
import { leaseSettings, renewLease } from './lease.js';
import {
  connectToApplication,
  isPooled,
  makeReusable,
  withSettings,
  type Settings,
} from './session-settings.js';

/** Limits that a role or database may have set would end the snapshot, or the session that exports it. */
const NO_LIMITS = {
  statement_timeout: '0',
  // Slot creation waits for the transactions that are open, in whatever database.
  lock_timeout: '0',
  idle_in_transaction_session_timeout: '0',
};

const STARTUP = { ...POSTGRES_FORMATS, ...NO_LIMITS };

/** The longest application_name that the server keeps (NAMEDATALEN - 1). */
const NAME_LIMIT = 63;

/** The longest delay that setTimeout accepts. */
const LONGEST_TIMEOUT = 2_147_483_647;

/** A startup parameter that pg supports but its types omit. */
const REPLICATION = { replication: 'database' };

export interface Connector {
  /** `host:port/database`, without credentials. */
  readonly target: string;
  /** The login's role, as it stands in a statement. */
  readonly role: string;
  /** The name of these sessions in pg_stat_activity: `strandline/<pipeline>/<instance>`. */
  readonly applicationName: string;
  readonly connections: Connections;
  /** For a reader of the log that has opened. It checks the continuity of each new connection, and so may follow a failover. */
  leaveView(): void;
  /**
   * Borrows an SQL session, which the caller releases or ends. While the connector serves an operation, all are with one server.
   * Rejects with a PostgresSourceError.
   */
  sql(): Promise<pg.Client>;
  /** Call it once, when nothing can use the session any more. Never rejects. */
  release(sql: pg.Client): Promise<void>;
  /** Runs a short query on whichever server, taking turns with other pipelines. */
  poll<T>(query: (sql: pg.Client) => Promise<T>, signal: AbortSignal): Promise<T>;
  /** Opens a session for replication commands and simple queries. Rejects with a PostgresSourceError, also if it is not with `server`. */
  replication(server?: string): Promise<pg.Client>;
  /**
   * The config for one streaming client, with the host and TLS mode of this connector's latest session. Open a
   * session first, and read this again for each client.
   */
  readonly replicationConfig: pg.ClientConfig;
}

/** The `application_name` prefix that all sessions of a pipeline share, in any process. */
export function applicationNamePrefix(pipeline: string): string {
  return `strandline/${pipeline}`.slice(0, NAME_LIMIT - 9) + '/';
}

/** Each session from a pool, and the pipeline under whose name it appears in pg_stat_activity. */
const logins = new WeakMap<pg.Client, PostgresLogin>();
const pipelines = new WeakMap<pg.Client, string>();

const UNKNOWN_ROLE = '<user>';

function roleText(name: string): string {
  return /^[a-z_][a-z_\d]*$/.test(name) ? name : pg.escapeIdentifier(name);
}

/** The role that has logged in. */
export async function readLoginUser(sql: pg.Client): Promise<string> {
  return (await sql.query<{ name: string }>('select session_user as name')).rows[0]?.name ?? '';
}

export function createConnector(
  endpoint: PostgresEndpoint,
  options: {
    readonly pipeline: string;
    readonly instance: string;
    readonly connectTimeout: number;
    /** Milliseconds that a query may take, unless it is marked with `withoutTimeout`. */
    readonly answerTimeout: number;
  },
  operation?: AbortSignal,
): Connector {
  const applicationName = (applicationNamePrefix(options.pipeline) + options.instance).slice(0, NAME_LIMIT);
  const optionsOf = (settings: Settings): string =>
    [
      endpoint.options.options,
      ...Object.entries(settings).map(([name, value]) => `-c ${name}=${String(value)}`),
    ]
      .filter(Boolean)
      .join(' ');
  const leased = { ...STARTUP, ...leaseSettings(options.answerTimeout) };
  const clientConfig: SessionSettings = {
    application_name: applicationName,
    options: optionsOf(leased),
    connectionTimeoutMillis: options.connectTimeout,
    keepAlive: true,
    keepAliveInitialDelayMillis: 10_000,
  };
  const withQueryTimeout = { ...clientConfig, query_timeout: options.answerTimeout };
  const { database = '', user = '' } = new pg.Client(endpoint.options);
  const target = `${endpoint.address}/${database}`;
  // A gateway may take a suffix off such a login, so only a session can tell its role.
  let role = /[.@]/.test(user) ? null : roleText(user);
  let resolved: (() => pg.ClientConfig) | undefined;

  const { connections } = endpoint;
  const pool = connections.pool<PostgresLogin>(
    `source ${String(options.connectTimeout)} ${String(options.answerTimeout)}`,
  );
  const view = (): View | undefined => connections.viewOf(operation);

  const explain = (cause: unknown): never => {
    throw loginError(cause, { target, role: role ?? UNKNOWN_ROLE });
  };
  const open = async (session: SessionSettings, signal?: AbortSignal): Promise<PostgresLogin> => {
    const login = await connectToApplication(endpoint, session, leased, signal);
    // Any command would end the snapshot that a replication session exports.
    if (!('replication' in session)) renewLease(login.client, options.answerTimeout);
    logins.set(login.client, login);
    pipelines.set(login.client, options.pipeline);
    return login;
  };
  const borrow = async (): Promise<pg.Client> => {
    const { client, config } = await pool.borrow(() => open(withQueryTimeout), view());
    resolved = config;
    role ??= await readLoginUser(client).then(roleText, () => null);
    if (pipelines.get(client) === options.pipeline || isPooled(client)) return client;
    pipelines.set(client, options.pipeline);
    return client.query(`set application_name = ${postgresLiteral(applicationName)}`).then(
      () => client,
      () => endClient(client).then(borrow),
    );
  };
  const release = async (client: pg.Client): Promise<void> => {
    const login = logins.get(client);
    invariant(login !== undefined, 'A session was released that no connector had opened.');
    await pool.release(login, await makeReusable(client));
  };
  const replication = async (server?: string): Promise<pg.Client> => {
    const { client, session } = await open({ ...withQueryTimeout, ...REPLICATION });
    (server === undefined ? view() : new View(server))?.admit(session);
    return client;
  };

  return {
    target,
    get role() {
      return role ?? UNKNOWN_ROLE;
    },
    applicationName,
    get replicationConfig() {
      invariant(resolved !== undefined, 'A stream was started before a session had chosen its host.');
      return {
        ...resolved(),
        ...REPLICATION,
        application_name: applicationName,
        // The stream is one statement that never ends.
        query_timeout: 0,
        // It has no lease, because its socket is paused on purpose.
        options: [walSenderTimeout(options.answerTimeout), optionsOf(STARTUP)].join(' '),
      };
    },
    connections,
    leaveView: () => (operation = undefined),
    sql: () => borrow().catch(explain),
    release,
    async poll(query, signal) {
      const { client } = await pool.take((login) => open(withQueryTimeout, login).catch(explain), signal);
      try {
        return await query(client);
      } finally {
        await release(client);
      }
    },
    replication: (server) => replication(server).catch(explain),
  };
}

/** Runs `work` on a borrowed SQL session. */
export async function withSession<T>(connector: Connector, work: (sql: pg.Client) => Promise<T>): Promise<T> {
  const sql = await connector.sql();
  try {
    return await work(sql);
  } finally {
    await connector.release(sql);
  }
}

/**
 * Exempts a statement from the query timeout, because it sorts a table or waits for other transactions. All other
 * statements keep the timeout, since a connection can die silently at any time.
 */
export function withoutTimeout(text: string): pg.QueryConfig {
  // pg accepts a timeout for each query, although its types omit it. 0 would select the session's timeout.
  return { text, query_timeout: LONGEST_TIMEOUT } as pg.QueryConfig;
}

type Row = Readonly<Record<string, string | null>>;

/** Keeps the server's text of each value, as the log has it. A cast to text differs for booleans and char(n). */
const RAW_TEXT = { getTypeParser: () => (value: unknown) => value };

/** Returns the rows of a query as records of unparsed text. */
export async function queryRows(
  sql: pg.Client,
  text: string,
  values: readonly unknown[] = [],
): Promise<Row[]> {
  return (await sql.query<Row>({ text, values: [...values], types: RAW_TEXT })).rows;
}

/** Returns the rows of a query as arrays of unparsed text. */
export async function textRows(sql: pg.Client, query: pg.QueryConfig): Promise<(string | null)[][]> {
  const { rows } = await sql.query<(string | null)[]>({ ...query, rowMode: 'array', types: RAW_TEXT });
  // The driver's result can reach the old generation, and would keep every row alive until a full collection.
  return rows.splice(0);
}

/**
 * Like `textRows`, for rows of any size: it gives each to `pick` as it arrives, and holds only the results that are not null.
 * `count` includes the others. The socket cannot be paused instead, because the stream's heartbeat shares the session of a snapshot.
 */
export function pickRows<T>(
  sql: pg.Client,
  statement: pg.QueryConfig,
  pick: (cells: (string | null)[]) => T | null,
): Promise<{ rows: T[]; count: number }> {
  return withSettings(
    sql,
    statement,
    (config, send) =>
      new Promise((resolve, reject) => {
        const rows: T[] = [];
        let count = 0;
        const options = { ...config, rowMode: 'array', types: RAW_TEXT };
        const query = new pg.Query<(string | null)[]>(options, (error) => {
          if (error) reject(error);
          else resolve({ rows, count });
        });
        query.on('row', (cells, result) => {
          // With a callback or a timeout, pg also collects the rows.
          result?.rows.pop();
          count += 1;
          try {
            const row = pick(cells);
            if (row !== null) rows.push(row);
          } catch (error) {
            reject(error instanceof Error ? error : new Error(String(error)));
          }
        });
        // The constructor drops `query_timeout`.
        send(Object.assign(query, config));
      }),
  );
}

/**
 * The server waits twice as long for a silent reader as the reader waits for a silent server, so that the reader
 * notices a loss first. The user's own `options` come later, and override this.
 */
function walSenderTimeout(silence: number): string {
  return `-c wal_sender_timeout=${String(2 * silence)}`;
}

/** The parts of pg's connection that its public types omit: the socket, and replies in copy mode. */
interface RawConnection {
  readonly stream: Socket;
  /** The server has begun to stream (CopyBothResponse). */
  once(event: 'replicationStart', listener: () => void): void;
  sendCopyFromChunk(chunk: Buffer): void;
}

export function rawConnection(client: pg.Client): RawConnection {
  return (client as unknown as { connection: RawConnection }).connection;
}

/**
 * The backend's process id, as in `pg_stat_activity`. The id in the handshake is only a cancel key, which a proxy
 * replaces with its own. This is a simple query, so it also works on a replication session before it streams.
 */
export async function readBackendPid(client: pg.Client): Promise<number> {
  const [row] = await textRows(client, { text: 'select pg_backend_pid()' });
  return Number(row?.[0]);
}

export function socketOf(client: pg.Client): Socket {
  return rawConnection(client).stream;
}
