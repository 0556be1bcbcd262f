import { PAGE_BYTES, rowBytes } from '@strandline/core';
import { withDeadline, within } from '@strandline/core/timing';
import type { Connection, ConnectionOptions, Query, QueryOptions, QueryResult } from 'mysql2';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import type { DriverSession } from '../owner/session.js';
import { MYSQL_SERVER, reachedMysql } from './mysql-server.js';
import { mysqlSession } from './session-settings.js';

/** See `MysqlEndpoint`, which opens the clients. */
interface Endpoint {
  connect<T>(open: (options: ConnectionOptions) => Promise<T>): Promise<T>;
  negotiate(connection: Connection): void;
  withCurrentSecrets(earlier: ConnectionOptions): ConnectionOptions;
  track(kill: Promise<void>): void;
}

export interface MysqlClientSettings {
  /** Driver options that override the endpoint's. */
  readonly options: ConnectionOptions;
  /** Milliseconds that a query may take unless it has its own timeout; Infinity for no limit. */
  readonly queryTimeout: number;
  /** Cancels the attempt to connect. It has no effect on a client that is already open. */
  readonly signal?: AbortSignal;
  /** Assignments of session variables, beyond those that every session has. */
  readonly variables?: readonly string[];
  /** Completes the set-up. It is called before the login has finished, so that its timeouts can cover the login. */
  readonly prepare?: (client: MysqlClient) => Promise<void>;
}

const DRIVER_DEFAULTS = {
  // mysql2 allocates half a megabyte for its default cache of prepared statements, and none is prepared.
  maxPreparedStatements: 16,
  // Without TLS, MySQL needs the password encrypted with its public key until it has cached the login, as after each restart.
  allowPublicKeyRetrieval: true,
} satisfies ConnectionOptions;

/** Milliseconds allowed for killing an abandoned statement. */
const KILL_TIMEOUT = 2_000;
/** The characters by which a statement is recognized in the process list. */
const KILL_PREFIX = 64;
/** Statements that leave something behind in their session. */
const STATEFUL = /^(set|lock|prepare|select get_lock)\b/;

/**
 * One connection to MySQL or MariaDB. Queries have a timeout, because a connection can die silently at any time, and a
 * proxy accepts connections even when it has no server.
 */
export class MysqlClient {
  readonly #connection: Connection;
  /** Rejects the pending calls. mysql2 never calls their callbacks once the connection is destroyed. */
  readonly #pending = new Set<(error: Error) => void>();
  /** The statements without a result, oldest first. The server runs one at a time. */
  readonly #sent = new Set<{ readonly sql: string }>();
  /** Null until the session is set up, so that a failed attempt to connect leads to no further one. */
  #endpoint: Endpoint | null = null;
  readonly #listeners = new Set<(error: unknown) => void>();
  #hasState = false;
  /** `end` was called. The socket stays open until the server has answered. */
  #isEnding = false;
  #isInTransaction = false;
  /** Set by `connect`. */
  session!: DriverSession;
  /** See `Connected`. */
  grants: string | undefined;

  private constructor(
    connection: Connection,
    /** The driver options of this connection, including its TLS mode and credentials. */
    readonly options: ConnectionOptions,
    readonly queryTimeout: number,
  ) {
    this.#connection = connection;
    // An idle connection that breaks emits an error. Its user sees the next query fail.
    connection.on('error', this.#ended);
    connection.on('end', () => {
      this.#ended(new Error('Connection lost: the server ended it'));
    });
  }

  /** Loads the driver and connects. Rejects with a `ConnectionError`, the driver's error or the signal's reason. */
  static async connect(endpoint: Endpoint, settings: MysqlClientSettings): Promise<MysqlClient> {
    const { signal, queryTimeout, variables = [], prepare = () => Promise.resolve() } = settings;
    const { default: driver } = await import('mysql2');
    return endpoint.connect(async (current) => {
      signal?.throwIfAborted();
      const options = { ...DRIVER_DEFAULTS, ...current, ...settings.options, charset: 'utf8mb4' };
      const client = new MysqlClient(driver.createConnection(options), options, queryTimeout);
      endpoint.negotiate(client.#connection);
      const abort = (): void => {
        client.destroy();
      };
      signal?.addEventListener('abort', abort, { once: true });
      try {
        // The driver sends statements in order, so the timeouts of the later ones cover these.
        const settled = mysqlSession(...variables).map((sql) => client.run(sql, Infinity));
        await Promise.all([...settled, prepare(client).then(() => client.#describe())]);
        client.#endpoint = endpoint;
        client.#hasState = false;
        return client;
      } catch (error) {
        client.destroy();
        signal?.throwIfAborted();
        throw error;
      } finally {
        signal?.removeEventListener('abort', abort);
      }
    });
  }

  /** Resolves when the server has accepted the login. */
  loggedIn(): Promise<void> {
    return this.#call((done) => {
      this.#connection.connect(done);
    });
  }

  /** For a library that sends queries of its own. */
  get driverConnection(): Connection {
    return this.#connection;
  }

  /** For a library that logs in by itself, with this connection's TLS mode. Pass its new connection to `negotiate`. */
  get loginOptions(): ConnectionOptions {
    return this.#endpoint?.withCurrentSecrets(this.options) ?? this.options;
  }

  /** Lets such a connection decide on TLS as this one did, by what its server offers. */
  negotiate(connection: Connection): void {
    this.#endpoint?.negotiate(connection);
  }

  /** Bytes received from the server so far. */
  get received(): number {
    return this.#socket.bytesRead;
  }

  /** Calls the listener when the connection ends for any reason other than `destroy`. */
  onEnd(listener: (error: unknown) => void): void {
    this.#listeners.add(listener);
  }

  /** Whether it is idle, and as it was after the login, so that another user can have it. */
  get isReusable(): boolean {
    if (this.#isEnding) return false;
    return this.#sent.size === 0 && this.#listeners.size === 0 && !this.#hasState && !this.#isInTransaction;
  }

  /** Puts values in place of the `?` marks. It escapes for the SQL mode that the server has last reported. */
  format(sql: string, values: readonly (string | number | Buffer | null)[]): string {
    return this.#connection.format(sql, [...values]);
  }

  /** Runs a statement and discards its result. */
  async run(sql: string, timeout?: number): Promise<void> {
    await this.query({ sql }, timeout);
  }

  /** Returns the rows of a query; none for a statement without a result set. */
  async query(options: QueryOptions, timeout?: number): Promise<unknown[]> {
    return (await this.execute(options, timeout)).rows;
  }

  /**
   * Returns the rows of a statement, and the number of rows that it changed. A timeout destroys the connection, because
   * the server may still be running the statement.
   *
   * @param timeout milliseconds; Infinity for no limit
   */
  async execute(
    options: QueryOptions,
    timeout = this.queryTimeout,
  ): Promise<{ readonly rows: unknown[]; readonly changed: number }> {
    const query = { values: null, ...options };
    this.#hasState ||= STATEFUL.test(query.sql);
    this.#isInTransaction ||= query.sql.startsWith('start transaction');
    this.#sent.add(query);
    const pending = this.#call<QueryResult>((done) => {
      // Without null, mysql2 searches the whole text for placeholders.
      this.#connection.query(query, (error, result) => {
        this.#sent.delete(query);
        done(error, result);
      });
    });
    const result = await this.inTime(pending, timeout);
    if (query.sql === 'commit' || query.sql === 'rollback') this.#isInTransaction = false;
    return Array.isArray(result) ? { rows: result, changed: 0 } : { rows: [], changed: result.affectedRows };
  }

  /** Applies a query's timeout. mysql2's own timer outlives a destroyed connection, and keeps the process alive until it fires. */
  inTime<T>(query: Promise<T>, timeout = this.queryTimeout): Promise<T> {
    return withDeadline(timeout, query, () => {
      const error = new Error(`Connection lost: no answer within ${String(timeout)} ms`);
      this.destroy(error);
      return error;
    });
  }

  /**
   * Yields the rows of a query as bytes, in pages of at most `size` rows and `PAGE_BYTES`. The socket is paused until the caller
   * asks for the next page. There is no timeout, and a caller that stops early must destroy the client.
   */
  async *pages(sql: string, size: number): AsyncGenerator<(Buffer | null)[][]> {
    let page: (Buffer | null)[][] = [];
    let bytes = 0;
    // A stream of single rows, as mysql2 offers it, costs more than parsing them.
    const read = this.#connection.resume.bind(this.#connection);
    const rows = new Readable({ objectMode: true, highWaterMark: 1, read });
    const fail = (error: Error): void => {
      rows.destroy(error);
    };
    // mysql2 reports a broken connection on the connection, not on the stream of rows.
    this.#connection.on('error', fail);
    this.#pending.add(fail);
    const query = { sql };
    this.#sent.add(query);
    try {
      // A closed connection returns no query, and has already emitted its error.
      (this.#connection.query({ sql, values: null, typeCast: false, rowsAsArray: true }) as Query | undefined)
        ?.on('error', fail)
        .on('end', () => rows.push(null))
        .on('result', (result) => {
          const row = result as unknown as (Buffer | null)[];
          bytes += rowBytes(row);
          if (page.length >= size || (page.length > 0 && bytes > PAGE_BYTES)) {
            if (!rows.push(page)) this.#connection.pause();
            [page, bytes] = [[], rowBytes(row)];
          }
          page.push(row);
        });
      yield* rows;
      // The driver's query can reach the old generation, and would keep these rows alive until a full collection.
      if (page.length > 0) yield page.splice(0);
    } finally {
      this.#connection.off('error', fail);
      this.#pending.delete(fail);
      this.#sent.delete(query);
    }
  }

  /**
   * Sends COM_QUIT, waits at most a second for the server to close the connection, and destroys it. MariaDB logs a warning for each
   * connection that ends without it. A running statement is not waited for.
   */
  async end(): Promise<void> {
    this.#isEnding = true;
    if (!this.#socket.destroyed && this.#sent.size === 0) {
      const closed = new Promise((resolve) => this.#socket.once('close', resolve));
      this.#connection.end(() => undefined);
      await within(1_000, closed);
    }
    this.destroy();
  }

  /** Closes the socket at once, rejects the pending calls with `reason`, and ends their statement on the server. */
  destroy(reason = new Error('Connection closed')): void {
    const [running] = this.#sent;
    this.#sent.clear();
    // On MariaDB, a killed commit would no longer wait for a semi-synchronous replica.
    if (running !== undefined && running.sql !== 'commit')
      this.#endpoint?.track(this.#kill(this.#endpoint, running.sql));
    this.#connection.destroy();
    // mysql2 only half-closes the socket. On a dead network it would stay open and keep the process alive.
    this.#socket.destroy();
    for (const reject of this.#pending) reject(reason);
    this.#pending.clear();
  }

  /**
   * The address may lead to another server by now, and a proxy has ids of its own. So the session is killed only if it runs
   * this very statement. A user needs no privilege for its own sessions.
   */
  async #kill(endpoint: Endpoint, sql: string): Promise<void> {
    const id = String(this.#connection.threadId);
    // The process list has only the three-byte characters.
    const prefix = Buffer.from(/^[\t\n -~]*/.exec(sql.trim().slice(0, KILL_PREFIX))?.[0] ?? '').toString(
      'hex',
    );
    const find = `select 1 from information_schema.processlist where id = ${id} and instr(cast(info as binary), x'${prefix}') = 1`;
    const killer = await MysqlClient.connect(endpoint, {
      options: { connectTimeout: KILL_TIMEOUT },
      queryTimeout: Infinity,
      signal: AbortSignal.timeout(KILL_TIMEOUT),
      prepare: async (client) => {
        if ((await client.query({ sql: find })).length > 0) await client.run(`kill ${id}`);
      },
    });
    await killer.end();
  }

  async #describe(): Promise<void> {
    this.session = {
      ...reachedMysql(await this.query(MYSQL_SERVER, this.options.connectTimeout)),
      socket: this.#socket,
      end: () => this.end(),
      fail: (reason) => {
        this.destroy(reason);
        this.#ended(reason);
      },
    };
  }

  readonly #ended = (error: unknown): void => {
    this.#socket.destroy();
    for (const listener of this.#listeners) listener(error);
  };

  get #socket(): Socket {
    return (this.#connection as unknown as { readonly stream: Socket }).stream;
  }

  #call<T = void>(start: (done: (error: Error | null, result?: T) => void) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#pending.add(reject);
      start((error, result) => {
        this.#pending.delete(reject);
        if (error) reject(error);
        else resolve(result as T);
      });
    });
  }
}
