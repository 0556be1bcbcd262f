import { setTimeout as delay } from 'node:timers/promises';
import type { Pool } from '@strandline/sql';
import { Connection } from './connection.js';
import type { Dialect, Link, Result, SqlSession, Value } from './dialect.js';
import type { Links } from './links.js';

/** Attempts at a transaction that the server rolls back for a deadlock or a serialization failure. */
const ATTEMPTS = 5;
/** Milliseconds. The delay before a retry is random, up to this value times the attempt number. */
const RETRY_DELAY = 20;

/** Runs transactions and single queries, one call at a time and in the order of the calls. */
export class Transactions {
  readonly #links: Links;
  readonly #pool: Pool<Link>;
  #last: Promise<unknown> = Promise.resolve();

  constructor(links: Links, pool = links.shared) {
    this.#links = links;
    this.#pool = pool;
  }

  get name(): string {
    return this.#links.dialect.name;
  }

  /** Also rejects with `LETTERS_UNAVAILABLE` if the outcome of the commit is unknown. */
  run<T>(work: (session: SqlSession) => Promise<T>): Promise<T> {
    return this.#inTurn((call) => call.withRetries(work));
  }

  /** Runs queries, each outside a transaction. A read-only server refuses to begin one with `run`. */
  read<T>(work: (session: SqlSession) => Promise<T>): Promise<T> {
    return this.#inTurn((call) => work({ run: (sql, values) => call.single(sql, values) }));
  }

  /** Runs one statement outside a transaction. */
  rows(sql: string, values: readonly Value[]): Promise<Result['rows']> {
    return this.read(async (session) => (await session.run(sql, values)).rows);
  }

  /** Closes the store's links, also for its other callers. */
  close(): Promise<void> {
    return this.#links.close();
  }

  #inTurn<T>(work: (call: Call) => Promise<T>): Promise<T> {
    const result = this.#last.then(async () => {
      const connection = new Connection(this.#links, this.#pool);
      try {
        return await work(new Call(connection, this.#links.dialect));
      } catch (error) {
        throw connection.explain(error);
      } finally {
        connection.release();
      }
    });
    this.#last = result.then(
      () => undefined,
      () => undefined,
    );
    return result;
  }
}

/** One call, on the connection that it has borrowed. */
class Call {
  readonly #connection: Connection;
  readonly #dialect: Dialect;

  constructor(connection: Connection, dialect: Dialect) {
    this.#connection = connection;
    this.#dialect = dialect;
  }

  async single(sql: string, values?: readonly Value[]): Promise<Result> {
    return (await this.#first((link) => this.#single(link, sql, values))).result;
  }

  async withRetries<T>(work: (session: SqlSession) => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.#attempt(work);
      } catch (error) {
        if (!this.#connection.isConflict(error) || attempt === ATTEMPTS) throw error;
        await delay(RETRY_DELAY * attempt * Math.random());
      }
    }
  }

  async #attempt<T>(work: (session: SqlSession) => Promise<T>): Promise<T> {
    const { link } = await this.#first((one) => this.#begin(one, this.#dialect.begin));
    return this.#commitAfter(link, work);
  }

  async #single(link: Link, sql: string, values?: readonly Value[]): Promise<Result> {
    const session = this.#connection.session(link);
    if (link.beginSingle === undefined) return session.run(sql, values);
    await this.#begin(link, link.beginSingle);
    return this.#commitAfter(link, () => session.run(sql, values));
  }

  /** `begin` may be several statements, so its failure can leave a transaction open. */
  async #begin(link: Link, begin: string): Promise<Result> {
    const session = this.#connection.session(link);
    try {
      return await session.run(begin);
    } catch (error) {
      await this.#rollBack(link, session);
      throw error;
    }
  }

  async #commitAfter<T>(link: Link, work: (session: SqlSession) => Promise<T>): Promise<T> {
    const session = this.#connection.session(link);
    try {
      const result = await work(session);
      await session.run('commit');
      return result;
    } catch (error) {
      await this.#rollBack(link, session);
      throw error;
    }
  }

  /** Runs the first statement of a call. If the connection has died while idle, retries it once on a new one. */
  async #first(statement: (link: Link) => Promise<Result>): Promise<{ link: Link; result: Result }> {
    const { link, isReused } = await this.#connection.link();
    try {
      return { link, result: await statement(link) };
    } catch (error) {
      if (!isReused || this.#connection.isOpen(link)) throw error;
    }
    const fresh = (await this.#connection.link()).link;
    return { link: fresh, result: await statement(fresh) };
  }

  /** If the rollback fails, the connection is dropped, which also ends the transaction. */
  async #rollBack(link: Link, session: SqlSession): Promise<void> {
    if (!this.#connection.isOpen(link)) return;
    await session.run('rollback').catch(() => {
      this.#connection.drop(link);
    });
  }
}
