import { AsyncResource } from 'node:async_hooks';
import { postgresLiteral } from '@strandline/sql';
import type { Library } from './libraries/orm.js';
import { recognizeAll, type Recognized } from './libraries/recognize.js';
import { ignore } from '../common/database.js';
import { unwrapped } from '../common/driver-errors.js';
import { configError } from '../common/errors.js';
import { cellsOf, changedRowsOf, type Script } from '../common/sql.js';

/** Milliseconds after which a transaction that has not begun is taken to wait for a free connection. */
const SLOW_BEGIN = 250;
const ROLL_BACK = new Error('The inbox rolls this transaction back.');

/** An `Sql` that rejects with the driver's error. On Postgres, `values` stand for `$1::text` and so on. */
export type BoundSql = (text: string, ...values: readonly string[]) => Promise<string[][]>;

/** A transaction of the ORM, whose callback waits until `end` is called. */
export interface OrmTransaction<Tx> {
  readonly tx: Tx;
  readonly sql: BoundSql;
  /** Like `sql`, with another function in place of the library's `runSql`. */
  readonly sqlVia: (runSql: (tx: never, sql: string) => PromiseLike<unknown>) => BoundSql;
  /** Like `sql`, for a statement that changes rows. Returns their number, or NaN if the library does not tell it. */
  readonly count: (text: string) => Promise<number>;
  /** When the library will roll back by itself, on the monotonic clock. Known only after `observeStarts`. */
  readonly expiresAt: number | undefined;
  /** The async context of the callback, where some libraries keep the current transaction. */
  readonly scope: AsyncResource;
  /** Resolves when the ORM has ended the transaction and released its connection. Only a commit can reject. */
  readonly end: (how: 'commit' | 'rollback') => Promise<void>;
  /** The library's own outcome. With a timeout of its own, it can come before `end`. */
  readonly ended: Promise<unknown>;
  readonly hasEnded: () => boolean;
}

/** Turns a library's "run this in a transaction" into transactions that the inbox begins and ends itself. */
export class OrmTransactions<Tx> {
  readonly #library: Library<Tx>;
  readonly #beginning = new Set<{ readonly since: number }>();
  #open = 0;
  /** The most transactions that were open together. */
  peak = 0;
  /** After `observeStarts`: the latest transaction, which leads to the client that will begin the next one. */
  #latest: Recognized | undefined;

  constructor(library: Library<Tx>) {
    this.#library = library;
  }

  /** The transactions that wait for a connection. The library does not tell of other callers. */
  get waiting(): number {
    return this.waitingFor(SLOW_BEGIN);
  }

  /** The transactions that have not begun after so many milliseconds. */
  waitingFor(milliseconds: number): number {
    const before = performance.now() - milliseconds;
    return [...this.#beginning].filter(({ since }) => since < before).length;
  }

  /** From now on, a transaction knows its `expiresAt` if the library of this one has a timeout. */
  observeStarts(earlier: unknown): void {
    this.#latest = timedIn(earlier);
  }

  /** Rejects with the driver's error. */
  begin(): Promise<OrmTransaction<Tx>> {
    const request = { since: performance.now() };
    this.#beginning.add(request);
    let hasEnded = false;
    const stopObserving = this.#latest?.orm.observeStart?.(this.#latest.tx);
    return new Promise((resolve, reject) => {
      const work = (tx: Tx): Promise<void> =>
        new Promise((commit, rollBack) => {
          // Knex calls it even after BEGIN has failed, and a library that retries calls it twice.
          if (!this.#beginning.delete(request)) throw ROLL_BACK;
          this.#open += 1;
          this.peak = Math.max(this.peak, this.#open);
          const end = async (how: 'commit' | 'rollback'): Promise<void> => {
            if (how === 'commit') commit();
            else rollBack(ROLL_BACK);
            await (how === 'commit' ? ended : ended.catch(ignore));
          };
          const timed = this.#latest && timedIn(tx);
          this.#latest = timed ?? this.#latest;
          resolve({
            tx,
            sql: this.#sqlOn(tx),
            sqlVia: (runSql) => this.#sqlOn(tx, { runSql: (own, sql) => runSql(own as never, sql) }),
            count: async (text) => changedRowsOf(await send(this.#library, tx, text, [])),
            expiresAt: stopObserving?.(timed?.tx),
            scope: new AsyncResource('StrandlineInbox'),
            end,
            ended,
            hasEnded: () => hasEnded,
          });
        });
      const ended = Promise.resolve().then(() => this.#library.transaction(work));
      const finish = (error: unknown): void => {
        hasEnded = true;
        stopObserving?.();
        if (this.#beginning.delete(request)) reject(unwrapped(error));
        else this.#open -= 1;
      };
      ended.then(() => {
        finish(
          this.#beginning.has(request) &&
            configError("The adapter's transaction() did not call its argument."),
        );
      }, finish);
    });
  }

  /** Runs the statements in a transaction of their own. */
  readonly script: Script = async (...statements) => {
    let rows: string[][] = [];
    await this.within(async (sql) => {
      for (const statement of statements) rows = await sql(statement);
    });
    return rows;
  };

  /** Runs a query with the fewest round trips. The library may send it to a replica. */
  readonly query: BoundSql = (text, ...values) => {
    const { outside } = this.#library;
    return outside === undefined
      ? this.within((sql) => sql(text, ...values))
      : this.#sqlOn(outside)(text, ...values);
  };

  async within<T>(work: (sql: BoundSql, transaction: OrmTransaction<Tx>) => Promise<T>): Promise<T> {
    const transaction = await this.begin();
    try {
      const result = await work(transaction.sql, transaction);
      await transaction.end('commit');
      return result;
    } catch (error) {
      await transaction.end('rollback');
      throw unwrapped(error);
    }
  }

  #sqlOn(tx: Tx, library: Pick<Library<Tx>, 'runSql' | 'runBound'> = this.#library): BoundSql {
    return async (text, ...values) => cellsOf(await send(library, tx, text, values));
  }
}

async function send<Tx>(
  library: Pick<Library<Tx>, 'runSql' | 'runBound'>,
  tx: Tx,
  text: string,
  values: readonly string[],
): Promise<unknown> {
  const runBound = values.length === 0 ? undefined : library.runBound;
  const statement = runBound === undefined ? inlined(text, values) : text;
  try {
    return await (runBound?.(tx, text, values) ?? library.runSql(tx, statement));
  } catch (error) {
    throw unwrapped(error, statement);
  }
}

function timedIn(given: unknown): Recognized | undefined {
  return recognizeAll(given).find(
    ({ orm, tx }) => orm.observeStart !== undefined && orm.siteOf?.(tx) !== null,
  );
}

function inlined(text: string, values: readonly string[]): string {
  if (values.length === 0) return text;
  return text.replaceAll(/\$(\d)(?=::text)/g, (_, n: string) => postgresLiteral(values[Number(n) - 1] ?? ''));
}
