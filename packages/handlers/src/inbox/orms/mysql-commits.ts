import { setTimeout as delay } from 'node:timers/promises';
import { withDeadline } from '@strandline/core/timing';
import { errnoOf } from '@strandline/sql';
import { ignore, SIDE_TIMEOUT, sideTimedOut, type Found, type InboxRecords } from '../common/database.js';
import { InboxEndedError, ormCommitError, rolledBackError, uncommittedError } from '../common/errors.js';
import { NO_SAVEPOINT } from '../statements/mysql-send.js';
import type { Ending } from './libraries/site.js';
import { HeldEnding } from './held-ending.js';
import { MysqlSession, type MysqlOrm } from './mysql-session.js';
import type { OrmTransaction } from './transactions.js';

/*
 * The sessions of an ORM that may write after the inbox's callback has ended, as MikroORM does when it flushes. Restoring
 * `autocommit` commits, so doing that within the callback would keep the record although the flush then fails.
 *
 * Both sessions follow one rule: the deletion of the mark commits together with the ORM's last write.
 */

/** Milliseconds between the looks at a mark whose transaction may be between its two commits. */
const MARK_DELAYS = [20, 80, 300, 600];

/** Lets the ORM write, holds its COMMIT, and commits then. Everything is one transaction, guarded to its end. */
export class HeldSession extends MysqlSession {
  readonly #ending: HeldEnding;
  /** How the adapter or the effect has ended the transaction while the effect was running. */
  #endedBy: Ending | null = null;

  constructor(transaction: OrmTransaction<unknown>, table: string, orm: MysqlOrm) {
    super(transaction, table, orm);
    this.#ending = new HeldEnding(transaction, orm.findConnection, (ending) =>
      orm.mayEndUnasked || ending === 'release' ? this.#closeBefore(ending) : null,
    );
  }

  protected override send(text: string): Promise<string[][]> {
    return this.#ending.sql(text);
  }

  /**
   * The server would close the connection too, but the pool could pass it on before the driver has noticed. The second statement
   * makes it notice. An adapter may queue both behind the call that is waiting, hence the deadline.
   */
  async #closeBefore(ending: Ending): Promise<void> {
    this.#endedBy ??= ending;
    const closed = Promise.allSettled([this.disconnect(), this.sql('DO 0')]);
    await withDeadline(SIDE_TIMEOUT, closed, sideTimedOut).catch(ignore);
  }

  override async beforeCommit(): Promise<void> {
    if (this.#endedBy === 'commit') throw new InboxEndedError();
    // The adapter's own error, such as its timeout, names the cause.
    if (this.transaction.hasEnded()) await this.transaction.ended;
    if (this.#endedBy !== null) throw uncommittedError();
    if (this.isGuarding) await this.#reachCommit();
    await super.beforeCommit();
  }

  /** If the ORM does not get there, its error is passed on like one of the effect. */
  async #reachCommit(): Promise<void> {
    if ((await this.#ending.finishWork()) === 'commit') return;
    await this.beforeRollback().catch(() => this.disconnect());
    this.#ending.pass();
    await this.transaction.ended.catch((error: unknown) => {
      // After a deadlock in a nested transaction, TypeORM tries to release that savepoint instead of committing.
      throw errnoOf(error) === NO_SAVEPOINT ? rolledBackError(error) : error;
    });
    throw uncommittedError();
  }

  override async beforeRollback(): Promise<boolean> {
    return this.#endedBy === null ? super.beforeRollback() : this.#endedBy === 'commit';
  }

  async beforeEnd(how: 'commit' | 'rollback'): Promise<void> {
    // That COMMIT must fail, or the ORM would call the application's after-commit hooks.
    if (how === 'rollback' && this.#ending.held === 'commit') await this.disconnect();
    this.#ending.pass();
  }
}

/**
 * For an adapter whose COMMIT cannot be held. The effect commits with its record and its mark. A second transaction deletes the
 * mark, and is left to the adapter. If that one fails, or the process dies in between, every later attempt finds the mark.
 */
export class TwoStepSession extends MysqlSession {
  /** A second delivery waits only for the first commit of the first one, and then sees a mark that is about to go. */
  protected override async insert(records: InboxRecords, also?: InboxRecords): Promise<Found> {
    for (const milliseconds of MARK_DELAYS) {
      try {
        return await super.insert(records, also);
      } catch (error) {
        if (!(error instanceof InboxEndedError)) throw error;
        await delay(milliseconds);
      }
    }
    return super.insert(records, also);
  }

  override async beforeCommit(): Promise<void> {
    if (this.transaction.hasEnded()) await this.transaction.ended;
    if (!this.isGuarding) return super.beforeCommit();
    await this.commitWithMarks();
    try {
      await this.sql('START TRANSACTION');
      await this.deleteMarks();
      await super.beforeCommit();
      await this.transaction.end('commit');
    } catch (error) {
      await this.beforeRollback().catch(() => this.disconnect());
      await this.transaction.end('rollback');
      await this.#refuseRemainingMarks(error);
      throw ormCommitError(error);
    }
    // An adapter that has swallowed a deadlock reports success.
    return this.#refuseRemainingMarks();
  }

  /** It rolls back, because an adapter may write something at every commit. */
  async #refuseRemainingMarks(cause?: unknown): Promise<void> {
    const other = await this.orm.begin();
    try {
      await this.refuseMarked(other.sql, cause);
    } finally {
      await other.end('rollback');
    }
  }
}
