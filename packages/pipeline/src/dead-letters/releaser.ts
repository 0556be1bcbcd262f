import type { DeadLetter, Position } from '@strandline/core';
import type { Committer } from '../engine/committer.js';
import type { SessionContext } from '../engine/session-context.js';
import { precedesLog } from '../support/earlier-position.js';
import { Condition, Tasks } from '../support/promises.js';
import { emit } from '../telemetry/channels.js';
import type { CatchUp } from './catch-up.js';
import type { FollowerWriter } from './follower-writer.js';
import { HandledBuffer } from './handled-buffer.js';
import { PageBudget } from './page-budget.js';
import type { PageOutcome, Redelivery } from './redelivery.js';
import { ReleasedKeys, type ReleasedKey } from './released-keys.js';
import type { RetryRounds } from './retry-rounds.js';
import type { Schedule } from './schedule.js';
import type { DeadLetterTable } from './table.js';

interface ReleaserParts {
  readonly table: DeadLetterTable;
  readonly catchUp: CatchUp;
  readonly followers: FollowerWriter;
  readonly redelivery: Redelivery;
  readonly rounds: RetryRounds;
  readonly schedule: Schedule;
  readonly committer: Committer;
  readonly stopping: AbortSignal;
}

/** Why the work on a key ends. `yielded`: to queued keys. `stopped`: also for a hold, or to wait for the log. */
type End = Exclude<PageOutcome, 'done'> | 'live' | 'yielded';

/**
 * Works through the dead letters of released keys, page by page and in order. New events of such a key queue behind them in
 * the table, and the key is live again once none are left.
 */
export class Releaser {
  readonly tasks = new Tasks();
  readonly released: ReleasedKeys;
  readonly #context: SessionContext;
  readonly #parts: ReleaserParts;
  readonly #budget: PageBudget;
  readonly #active = new Set<string>();
  /**
   * The furthest position handled for each key. The key stays parked until the log has passed it; otherwise the log's copy
   * would run once more, after later events.
   */
  readonly #furthest = new Map<string, Position>();
  readonly #progress = new Condition();

  constructor(context: SessionContext, parts: ReleaserParts) {
    const { table, followers, stopping, catchUp, rounds } = parts;
    this.#context = context;
    this.#parts = parts;
    this.#budget = new PageBudget(context.config);
    this.released = new ReleasedKeys(context, {
      table,
      followers,
      stopping,
      active: this.#active,
      mustWait: (key) => catchUp.isAhead(key) || rounds.isInBackoff(key),
      listed: this.#fill,
    });
    stopping.addEventListener('abort', () => {
      this.#progress.notify();
    });
  }

  get keys(): readonly string[] {
    return [...this.#active];
  }

  /** Events were settled or saved. */
  recheck(): void {
    this.released.recheck();
    this.#progress.notify();
  }

  readonly #fill = (): void => {
    while (this.#active.size < this.#budget.keys && !this.#isStopping()) {
      const next = this.released.take();
      if (next === null) return;
      this.tasks.add(this.#release(next));
    }
  };

  readonly #isCrowded = (): boolean => this.released.size > 0;

  async #release({ key, settled }: ReleasedKey): Promise<void> {
    const { table, committer } = this.#parts;
    const handled = new HandledBuffer(table, this.#context.config.commitInterval);
    let end: End = 'stopped';
    this.#active.add(key);
    // The key's earlier live events must be saved first, or a crash would redeliver them after its dead letters.
    if (await this.#until(() => committer.savedSettled >= settled)) end = await this.#drain(key, handled);
    await handled.flush();
    this.#active.delete(key);
    if (end === 'yielded') this.released.requeue({ key, settled });
    else if (end !== 'stopped') this.released.invalidate(key);
    this.#context.advance();
    this.#fill();
  }

  async #drain(key: string, handled: HandledBuffer): Promise<End> {
    const { table, followers, redelivery } = this.#parts;
    const done = (letter: DeadLetter): void => {
      this.#passed(letter);
    };
    let count = 0;
    while (!this.#isStopping()) {
      const page = await table.call((store, fence) => store.read(fence, key, this.#budget.letters));
      if (page === null) break;
      if (page.length === 0) {
        if (this.#waitsForLog(key)) {
          // The next poll takes the key up again.
          followers.resume([key]);
          break;
        }
        if (await this.#unpark(key, count)) return 'live';
        continue;
      }
      this.#budget.read(page);
      this.#fill();
      if (count > 0 && this.#isCrowded()) return 'yielded';
      const end = await redelivery.run(page, { handled, done, isCrowded: this.#isCrowded });
      if (end !== 'done') return end;
      count += page.length;
      if (!(await handled.flush())) break;
      // The key may have been at its limit in the table.
      followers.resume([key]);
    }
    return 'stopped';
  }

  #passed({ event: { key, position } }: DeadLetter): void {
    if (precedesLog(position)) return;
    const before = this.#furthest.get(key);
    if (before === undefined || this.#context.stream.compare(position, before) > 0)
      this.#furthest.set(key, position);
  }

  /** Suspends the key's writes, and makes it live if the table confirms that no dead letter came in between. */
  async #unpark(key: string, handled: number): Promise<boolean> {
    const { executor, history, labels, log } = this.#context;
    const { table, followers, rounds, schedule } = this.#parts;
    executor.parked.suspend(key);
    if (!(await this.#until(() => !executor.parked.isStoring(key)))) return false;
    if ((await table.write((store, fence) => store.unpark(fence, key))) !== true) {
      followers.resume([key]);
      return false;
    }
    executor.parked.unpark(key);
    this.released.invalidate(key);
    this.#furthest.delete(key);
    followers.unparked(key);
    rounds.forget(key);
    schedule.succeeded(key);
    history.add(key, { what: 'live again' });
    emit('strandline:key:released', () => ({ ...labels, key }));
    log.info({ key, handled }, 'a parked key is live again: all its dead letters were handled');
    return true;
  }

  #waitsForLog(key: string): boolean {
    const furthest = this.#furthest.get(key);
    return furthest !== undefined && !this.#parts.catchUp.hasStored(key, furthest);
  }

  #isStopping(): boolean {
    return this.#parts.stopping.aborted;
  }

  /** False when the session stops first. */
  async #until(condition: () => boolean): Promise<boolean> {
    while (!condition() && !this.#isStopping()) await this.#progress.wait();
    return !this.#isStopping();
  }
}
