import { setTimeout as sleep } from 'node:timers/promises';
import { mysqlErrorKind, type MysqlClient } from '@strandline/sql';
import { queryBytes, queryRows, withSession, type Connector } from './connection.js';

/** The process list state of a session that is blocked sending its result, in MySQL and in MariaDB. */
const SENDING = new Set(['Sending to client', 'Writing to net']);
/** Consecutive checks that must find the query finished. One is not enough, because the result may be in transit. */
const IDLE_CHECKS = 2;
const PAGE_ROWS = 1_000;

/**
 * Runs queries without a timeout, since they may have to sort a table, and still detects a connection that dies
 * silently. After each `silenceTimeout` without data, a second session checks that the server is still running the
 * query. If it is not, the connection is lost.
 */
export class LongQueries {
  readonly #connector: Connector;
  readonly #session: MysqlClient;
  readonly #silenceTimeout: number;
  #connectionId: number | undefined;

  constructor(connector: Connector, session: MysqlClient, silenceTimeout: number) {
    this.#connector = connector;
    this.#session = session;
    this.#silenceTimeout = silenceTimeout;
  }

  /** Returns the rows as the bytes that the server sends. If the connection is lost, destroys it and rejects. */
  async bytes(sql: string): Promise<(Buffer | null)[][]> {
    await this.#identify();
    return whileLocked(() => this.#unlessLost(queryBytes(this.#session, sql, Infinity)));
  }

  /** Like `bytes`, but in pages, for a result of any size. A caller that stops early must destroy the client. */
  async *pages(sql: string): AsyncGenerator<(Buffer | null)[][]> {
    await this.#identify();
    const { pages, first } = await whileLocked(async () => {
      const started = this.#session.pages(sql, PAGE_ROWS);
      return { pages: started, first: await this.#unlessLost(started.next()) };
    });
    for (let next = first; next.done !== true; next = await this.#unlessLost(pages.next())) yield next.value;
  }

  /** Asks the server for the session's id. Behind a proxy, the id in the handshake is the proxy's own. */
  async #identify(): Promise<void> {
    this.#connectionId ??= Number(
      (await queryRows(this.#session, 'select connection_id() as id'))[0]?.['id'],
    );
  }

  async #unlessLost<T>(result: Promise<T>): Promise<T> {
    const finished = new AbortController();
    const lost = this.#untilLost(finished.signal);
    lost.catch(() => undefined);
    try {
      return await Promise.race([result, lost]);
    } finally {
      // The default reason is an exception, whose stack would be captured for every page.
      finished.abort('finished');
    }
  }

  async #untilLost(finished: AbortSignal): Promise<never> {
    let received = this.#session.received;
    let quietSince = performance.now();
    for (let idleChecks = 0; idleChecks < IDLE_CHECKS;) {
      await sleep(this.#silenceTimeout / 4, undefined, { signal: finished });
      if (this.#session.received !== received) {
        received = this.#session.received;
        quietSince = performance.now();
        idleChecks = 0;
      } else if (performance.now() - quietSince >= this.#silenceTimeout) {
        const isRunning = await this.#isRunning();
        idleChecks = isRunning ? 0 : idleChecks + 1;
        if (isRunning) quietSince = performance.now();
      }
    }
    this.#session.destroy();
    throw new Error('Connection lost: the server finished the query, but its result did not arrive');
  }

  async #isRunning(): Promise<boolean> {
    try {
      const sessions = await withSession(this.#connector, (sql) => queryRows(sql, 'show processlist'));
      const ours = sessions.find((session) => Number(session['Id']) === this.#connectionId);
      return ours?.['Command'] === 'Query' && !SENDING.has(ours['State'] ?? '');
    } catch (error) {
      // The server is unreachable for new connections too.
      this.#session.destroy();
      throw error;
    }
  }
}

/** A long query also outlasts a lock. The session's limit on each wait ends only the statement, and not its transaction. */
async function whileLocked<T>(query: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await query();
    } catch (error) {
      if (mysqlErrorKind(error) !== 'locked') throw error;
    }
  }
}
