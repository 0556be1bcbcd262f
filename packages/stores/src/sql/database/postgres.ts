import { unlessAborted, withDeadline } from '@strandline/core/timing';
import {
  fillMarks,
  lockTimeout,
  POSTGRES_INSTANCE,
  POSTGRES_RECOVERY_IF_KNOWN,
  postgresErrorKind,
  quoteName,
  setPostgresSession,
  watchSocket,
  type PostgresEndpoint,
  type PostgresLogin,
  type SessionSettings,
} from '@strandline/sql';
import type pg from 'pg';
import type { Dialect, Link, Row, SqlSession } from './dialect.js';
import { unavailable } from './errors.js';
import { insertInto, marks } from './insert.js';
import type { Timeouts } from './options.js';

export class Postgres implements Dialect {
  readonly name: string;
  readonly begin: string;
  /**
   * Unlike the timeline, the start time can be read on every managed service. After a clean start it is the whole text, which is
   * what earlier releases have stored.
   */
  readonly server = `concat_ws(' ', extract(epoch from pg_postmaster_start_time()), nullif(${POSTGRES_RECOVERY_IF_KNOWN}, '0/0'))`;
  readonly selectInstance = `select ${POSTGRES_INSTANCE} as instance`;
  readonly isPrimary = 'not pg_is_in_recovery()';
  readonly kind = 'postgres';
  readonly textType = 'text';
  readonly quoteName = quoteName;
  readonly errorKind = postgresErrorKind;
  mayBePooled = false;
  readonly #endpoint: PostgresEndpoint;
  readonly #session: SessionSettings;
  /** The server's timeouts, as assignments. */
  readonly #limits: readonly string[];

  constructor(endpoint: PostgresEndpoint, { connectTimeout, statementTimeout }: Timeouts) {
    const { application_name = 'strandline dead-letters', database = '' } = endpoint.options;
    this.#endpoint = endpoint;
    this.#session = { application_name, connectionTimeoutMillis: connectTimeout, keepAlive: true };
    this.name = `postgres://${endpoint.address}/${database}`;
    const limit = String(statementTimeout);
    this.#limits = [
      // If the client gave up first, it would have to close the session. A statement can wait for several locks in turn.
      `statement_timeout = ${String(Math.ceil(0.9 * statementTimeout))}`,
      `lock_timeout = ${String(lockTimeout(statementTimeout))}`,
      `idle_in_transaction_session_timeout = ${limit}`,
      // statement_timeout does not end a statement that is blocked sending its result.
      `tcp_user_timeout = ${String(3 * statementTimeout)}`,
    ];
    // A stored event counts as settled and its log may be released, so the commit must be synchronous. The timeouts
    // release the locks of a client that has vanished.
    this.begin = `begin isolation level read committed read write; ${this.#settings('local')}
      select set_config('synchronous_commit', case current_setting('synchronous_commit')
        when 'off' then 'on' else current_setting('synchronous_commit') end, true)`;
  }

  async link(signal: AbortSignal): Promise<Link> {
    const login = await this.#endpoint.open(this.#session, signal);
    const link = linkOf(login);
    // A session that may be pooled gets no settings, because they would pass to other clients.
    if (login.isRelayed) return { ...link, beginSingle: `begin; ${this.#settings('local')}` };
    try {
      const timeout = this.#session.connectionTimeoutMillis;
      return await withDeadline(timeout, unlessAborted(this.#setUp(login.client, link), signal), () =>
        unavailable(this.name, `no response within ${String(timeout)} ms`),
      );
    } catch (error) {
      void link.session.end();
      throw error;
    }
  }

  async #setUp(client: pg.Client, link: Link): Promise<Link> {
    await link.run(this.#settings('session'));
    await watchSocket(client, 'session');
    return link;
  }

  #settings(scope: 'local' | 'session'): string {
    return [setPostgresSession(scope), ...this.#limits.map((limit) => `set ${scope} ${limit};`)].join(' ');
  }

  insertNew(table: string, columns: readonly string[], rows: number): string {
    return `${insertInto(table, columns, rows)} on conflict do nothing`;
  }

  copyNothing(table: string): string {
    return `insert into ${table} overriding system value select * from ${table} where 1 = 0`;
  }

  /** The inner subquery hides the length of the list. Without statistics, a long one makes the planner read all keys of the pipeline. */
  keyHashIn(count: number): string {
    return `key_hash in (select unnest((select array[${marks(count)}]::bytea[])))`;
  }

  equals(column: string): string {
    return `${column} = ?`;
  }

  async checkDatabase(session: SqlSession): Promise<string | null> {
    const { rows } = await session.run("select current_setting('server_encoding') as encoding");
    const encoding = String(rows[0]?.['encoding']);
    return encoding === 'UTF8' ? null : `the encoding is ${encoding}, but UTF8 is required`;
  }
}

function linkOf({ client, session }: PostgresLogin): Link {
  return {
    session,
    async run(sql, values = []) {
      const text = fillMarks(sql, (index) => `$${String(index + 1)}`);
      // Without values, the text may hold several statements. pg then returns a list of results, which no caller reads.
      const result = await new Promise<pg.QueryResult<Row>>((resolve, reject) => {
        // pg's own promise would keep the values until V8's next full collection.
        client.query<Row>({ text, values: [...values] }, (error: Error | null | undefined, found) => {
          if (error) reject(error);
          else resolve(found);
        });
      });
      return { rows: result.rows, changed: result.rowCount ?? 0 };
    },
  };
}
