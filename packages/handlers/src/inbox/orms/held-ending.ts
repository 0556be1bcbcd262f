import { withDeadline } from '@strandline/core/timing';
import { ignore, SIDE_TIMEOUT, sideTimedOut } from '../common/database.js';
import type { Sql } from '../common/sql.js';
import type { FindConnection } from './libraries/mysql2.js';
import type { Ending } from './libraries/site.js';
import { watchEnding } from './endings.js';
import type { OrmTransaction } from './transactions.js';

/**
 * Makes an ORM's COMMIT or ROLLBACK wait, so that the inbox can run statements behind the ORM's last write.
 *
 *     working ──finishWork──► finishing, in which a COMMIT or ROLLBACK is held ──pass──► passing
 *     working ──pass──► passing
 */
export class HeldEnding {
  /** The call that is waiting. */
  held: Ending | null = null;
  #state: 'working' | 'finishing' | 'passing' = 'working';
  #onHeld: () => void = ignore;
  #onPass: () => void = ignore;
  readonly #passed = new Promise<void>((resolve) => {
    this.#onPass = resolve;
  });
  /** As in `EndingWatch`. */
  readonly sql: Sql;
  readonly #transaction: OrmTransaction<unknown>;
  readonly #unwatch: () => void;

  /** @param onUnasked runs before an ending while the callback is still working, and before a release without an ending */
  constructor(
    transaction: OrmTransaction<unknown>,
    find: FindConnection,
    onUnasked: (ending: Ending) => Promise<void> | null,
  ) {
    this.#transaction = transaction;
    const listener = (ending: Ending): Promise<void> | null => {
      if (this.#state === 'working' || ending === 'release') return onUnasked(ending);
      if (this.#state === 'passing') {
        this.#unwatch();
        return null;
      }
      this.held ??= ending;
      this.#onHeld();
      return this.#passed;
    };
    ({ sql: this.sql, stop: this.#unwatch } = watchEnding(transaction, listener, find));
    transaction.ended.then(this.#unwatch, this.#unwatch);
  }

  /**
   * Ends the ORM's callback, and waits while the ORM writes what it has kept for its commit.
   * @returns null if the transaction has ended unseen
   */
  async finishWork(): Promise<Ending | null> {
    this.#state = 'finishing';
    await new Promise<void>((resolve) => {
      this.#onHeld = resolve;
      void this.#transaction.end('commit').catch(ignore).then(resolve);
    });
    return this.held;
  }

  pass(): void {
    this.#state = 'passing';
    // The connection's next user must not meet this listener.
    if (this.held !== null) this.#unwatch();
    this.held = null;
    this.#onPass();
  }
}

/**
 * Commits a transaction of no importance, and tells whether its COMMIT could be held.
 * @param isOpen asks the server. An adapter may refuse that by now, or queue it behind the COMMIT.
 */
export async function canHoldCommit(
  transaction: OrmTransaction<unknown>,
  find: FindConnection,
  isOpen: (sql: Sql) => Promise<boolean>,
): Promise<boolean> {
  const ending = new HeldEnding(transaction, find, () => null);
  const canHold =
    (await ending.finishWork()) === 'commit' &&
    (await withDeadline(SIDE_TIMEOUT, isOpen(ending.sql), sideTimedOut).catch(() => false));
  ending.pass();
  return canHold;
}
