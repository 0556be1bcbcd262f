import { errnoOf } from '@strandline/sql';
import type { PoolConnection, ResultSetHeader } from 'mysql2/promise';
import { NO_SAVEPOINT } from '../statements/mysql-send.js';

/** Flags of the protocol. */
const SERVER_STATUS_IN_TRANS = 1;
const CLIENT_MULTI_STATEMENTS = 0x1_0000;
/** Statements that leave the transaction open if they succeed. The triggers and functions that they run cannot commit. */
const PLAIN = /^\s*(?:INSERT|UPDATE|DELETE|REPLACE|SELECT|WITH)\s/i;
/** The usual statements that commit. Others, such as a procedure's, are only detected afterwards. */
const COMMITS = /^\s*(?:COMMIT|BEGIN|START|TRUNCATE|ALTER|RENAME|LOCK|(?:CREATE|DROP)(?!\s+TEMPORARY))\b/i;

/** By the wrapper that each has modified. */
const savepoints = new WeakMap<object, MysqlSavepoint>();

type Send = (statement: unknown, values?: unknown) => Promise<unknown>;

/** `reported-open` rests on the reported status alone, which a proxy may have guessed. */
export type TransactionState = 'open' | 'reported-open' | 'ended';

/**
 * Detects an effect that ends its transaction, by a savepoint that can then no longer be released.
 *
 * Setting and releasing it are two round trips, and most effects need neither: a transaction survives plain statements
 * that succeed. So the savepoint is set only once the effect does something else. That is any other statement, a
 * statement that fails, one that is sent before the previous one has ended, and any use of the driver's connection.
 *
 * If the statement before the savepoint has not succeeded, it may have ended the transaction. Nothing has begun another
 * by then, so the status in the reply to SAVEPOINT says whether it did.
 *
 * The marks of `mysql-marks.ts` are needed in the same cases, and are sent right behind the savepoint.
 *
 *     off ──begin──► watching ──the effect does something else──► set
 *     watching or set ──release or cancel──► off
 */
export class MysqlSavepoint {
  /** How often the wrapper has been used, for a statement or otherwise. */
  uses = 0;
  /** The transaction has the records of several events. A commit would fail them all, so it is refused where it can be seen coming. */
  isShared = false;
  /** Set once that has happened, because the effect may swallow the error. */
  refusal: Error | null = null;
  readonly #tx: PoolConnection;
  readonly #allowsSeveralStatements: boolean;
  #isWatching = false;
  /** The transaction's state when the savepoint was set. Null while there is no savepoint. */
  #stateAtSavepoint: Promise<TransactionState> | null = null;
  /** The effect's statements that were sent while watching and have not ended. */
  #running = 0;
  /** Whether one of those has failed. */
  #hasFailed = false;
  /** True while the wrapper's own `query` or `execute` is on the stack. */
  #isSending = false;
  #marks: () => readonly string[] = () => [];

  static of(tx: object): MysqlSavepoint | undefined {
    return savepoints.get(tx);
  }

  /** @param tx the wrapper that the pool has created for this checkout. It is modified. */
  constructor(tx: PoolConnection) {
    const { connection } = tx;
    const { clientFlags = CLIENT_MULTI_STATEMENTS } = tx.config as { clientFlags?: number };
    savepoints.set(tx, this);
    this.#tx = tx;
    this.#allowsSeveralStatements = (clientFlags & CLIENT_MULTI_STATEMENTS) !== 0;
    Object.assign(tx, {
      query: this.#watched(tx.query.bind(tx) as Send),
      execute: this.#watched(tx.execute.bind(tx) as Send),
    });
    for (const name of ['beginTransaction', 'commit'] as const) {
      const call = tx[name].bind(tx);
      tx[name] = () => (this.isShared ? this.#refuse() : call());
    }
    // Every other member of the wrapper goes through this property.
    Object.defineProperty(tx, 'connection', {
      get: () => {
        this.uses += 1;
        if (!this.#isSending) this.#set();
        return connection;
      },
    });
  }

  /**
   * The records are inserted, and the effect is next.
   * @param marks returns the statements that insert their marks
   */
  begin(marks: () => readonly string[]): void {
    this.#marks = marks;
    this.isShared = false;
    this.refusal = null;
    this.#isWatching = true;
    this.#hasFailed = false;
    if (this.#allowsSeveralStatements) this.#set();
  }

  /** @returns the state of the transaction that was open at `begin` */
  async release(): Promise<TransactionState> {
    // A statement that the effect has not awaited can still fail.
    if (this.#running > 0) this.#set();
    const atSavepoint = this.#stateAtSavepoint;
    this.cancel();
    if (atSavepoint === null) return 'open';
    const state = await atSavepoint;
    try {
      await this.#tx.query('RELEASE SAVEPOINT strandline_inbox');
      return state;
    } catch (error) {
      if (errnoOf(error) === NO_SAVEPOINT) return 'ended';
      throw error;
    }
  }

  cancel(): void {
    this.#isWatching = false;
    this.#stateAtSavepoint = null;
  }

  #watched(send: Send): Send {
    return (statement, values) => {
      if (this.isShared && matches(COMMITS, statement)) return this.#refuse();
      if (this.#isWatching && (this.#running > 0 || !matches(PLAIN, statement))) this.#set();
      let result: Promise<unknown>;
      this.#isSending = true;
      try {
        result = send(statement, values);
      } finally {
        this.#isSending = false;
      }
      if (!this.#isWatching) return result;
      this.#running += 1;
      return result.then(this.#succeeded, this.#failed);
    };
  }

  #refuse(): Promise<never> {
    return Promise.reject((this.refusal ??= new Error('An effect must not commit a shared transaction.')));
  }

  readonly #succeeded = (result: unknown): unknown => {
    this.#running -= 1;
    return result;
  };

  readonly #failed = (error: unknown): never => {
    this.#running -= 1;
    this.#hasFailed = true;
    this.#set();
    throw error;
  };

  /** The driver sends statements in order, so nothing has to wait for this one. */
  #set(): void {
    if (!this.#isWatching) return;
    this.#isWatching = false;
    const state = this.#tx
      .query<ResultSetHeader>('SAVEPOINT strandline_inbox')
      .then(([{ serverStatus }]): TransactionState => {
        if (this.#running === 0 && !this.#hasFailed) return 'open';
        return (serverStatus & SERVER_STATUS_IN_TRANS) === 0 ? 'ended' : 'reported-open';
      });
    const marked = this.#marks().map((statement) => this.#tx.query(statement));
    this.#stateAtSavepoint = Promise.all([state, ...marked]).then(() => state);
    // `release` reports the error, unless the effect fails first.
    this.#stateAtSavepoint.catch(() => undefined);
  }
}

function matches(pattern: RegExp, statement: unknown): boolean {
  const sql = typeof statement === 'string' ? statement : (statement as { sql?: unknown } | null)?.sql;
  return typeof sql === 'string' && pattern.test(sql);
}
