import { mayPass } from '@strandline/sql';
import { transactionOver } from '../common/database.js';
import { errorKind, isFromServer } from '../common/driver-errors.js';
import type { OrmDialect } from './dialect.js';
import type { Gate, Library } from './libraries/orm.js';
import type { OrmTransactions } from './transactions.js';

/** Milliseconds after which a trial without a result is repeated. That doubles each time. */
const RETRY_AFTER = 1_000;

const CLOSED: Gate = {
  check() {
    throw transactionOver();
  },
  track: (operation) => operation,
};

/**
 * Finds out whether a chain on this client would have the results of separate transactions. Events do not wait for that, and no
 * outcome is logged, because only the speed depends on it.
 */
export class ChainTrial<Tx> {
  #hasPassed = false;
  #dueAt: number;
  #delay = RETRY_AFTER;
  readonly #library: Library<Tx>;
  readonly #transactions: OrmTransactions<Tx>;

  constructor(library: Library<Tx>, transactions: OrmTransactions<Tx>) {
    this.#library = library;
    this.#transactions = transactions;
    this.#dueAt = library.lacksHooks === undefined ? Infinity : 0;
  }

  /** Starts the trial if it is due. It can need two connections, so it waits until the pool has shown that it has them. */
  hasPassed(dialect: OrmDialect): boolean {
    if (this.#transactions.peak >= 2 && this.#dueAt !== Infinity && performance.now() >= this.#dueAt) {
      this.#dueAt = Infinity;
      this.#run(dialect).then(
        (hasPassed) => (this.#hasPassed = hasPassed),
        (error: unknown) => {
          if (isFromServer(error) && !mayPass(errorKind(error))) return;
          this.#dueAt = performance.now() + this.#delay;
          this.#delay *= 2;
        },
      );
    }
    return this.#hasPassed;
  }

  async #run(dialect: OrmDialect): Promise<boolean> {
    const library = this.#library;
    if (library.lacksHooks?.() !== true) return false;
    return this.#transactions.within(async (_, trial) => {
      if (!(await dialect.tryChain(trial, this.#transactions.script))) return false;
      const view = library.fence?.(trial.tx, CLOSED) ?? null;
      if (view === null) return false;
      // A late query that passed the fence would run in the next event's transaction.
      const [{ status }] = await Promise.allSettled([
        Promise.try(() => library.runSql(view, 'SELECT 1 AS late')),
      ]);
      return status === 'rejected';
    });
  }
}
