import type { DeadLetter, Position } from '@strandline/core';
import type { Committer } from '../engine/committer.js';
import type { SessionContext } from '../engine/session-context.js';
import { Condition, Tasks } from '../support/promises.js';
import { emit } from '../telemetry/channels.js';
import type { CatchUp } from './catch-up.js';
import type { FollowerWriter } from './follower-writer.js';
import { HandledBuffer } from './handled-buffer.js';
import type { Redelivery } from './redelivery.js';
import type { Schedule } from './schedule.js';
import type { DeadLetterTable } from './table.js';

/** Dead letters read at a time. */
const PAGE = 100;
/** Released keys listed per poll, besides held ones. Far more than run at once, because some have to wait. */
const LISTED = 1_000;
/** Keys for which the end of their live events triggers an early poll. */
const AWAITED = 16;

interface ReleaserParts {
  readonly table: DeadLetterTable;
  readonly catchUp: CatchUp;
  readonly followers: FollowerWriter;
  readonly redelivery: Redelivery;
  readonly schedule: Schedule;
  readonly committer: Committer;
  readonly stopping: AbortSignal;
}

/**
 * Polls for released keys and redelivers their dead letters in order. New events of such a key queue behind them in the
 * table, and the key is live again once none are left. A dead letter that runs out of retries parks its key again.
 */
export class Releaser {
  readonly tasks = new Tasks();
  readonly #context: SessionContext;
  readonly #parts: ReleaserParts;
  readonly #releasing = new Set<string>();
  /** Keys being released by all partitions of this process. */
  readonly #running: { count: number };
  /**
   * The furthest position handled for each key. The key stays parked until the log has passed it; otherwise the log's copy
   * would run once more, after later events.
   */
  readonly #furthest = new Map<string, Position>();
  /** Keys for which the answer to the current poll may be out of date. */
  readonly #stale = new Set<string>();
  /** Released keys that still have live events. */
  readonly #awaited = new Set<string>();
  readonly #progress = new Condition();
  #timer: NodeJS.Timeout | undefined;
  #polling = false;
  #soon = false;

  constructor(context: SessionContext, parts: ReleaserParts) {
    this.#context = context;
    this.#parts = parts;
    this.#running = context.shared?.releases ?? { count: 0 };
    parts.stopping.addEventListener('abort', () => {
      clearTimeout(this.#timer);
      this.#progress.notify();
    });
  }

  get keys(): readonly string[] {
    return [...this.#releasing];
  }

  start(): void {
    clearTimeout(this.#timer);
    if (this.#isStopping()) return;
    this.#timer = setTimeout(() => void this.#tick(), this.#soon ? 0 : this.#context.config.parking.poll);
  }

  /** The key is no longer released, whatever a poll in progress answers. */
  invalidate(key: string): void {
    this.#stale.add(key);
  }

  /** Events were settled or saved. */
  recheck(): void {
    for (const key of this.#awaited) {
      if (this.#context.executor.strands.has(key)) continue;
      this.#awaited.delete(key);
      this.#soon = true;
      if (!this.#polling) this.start();
    }
    this.#progress.notify();
  }

  async #tick(): Promise<void> {
    this.#polling = true;
    this.#soon = false;
    await this.#poll();
    this.#polling = false;
    this.start();
  }

  async #poll(): Promise<void> {
    const { holds } = this.#context.executor;
    const { table, followers } = this.#parts;
    // An operator may have freed capacity in the table.
    followers.resume(followers.fullKeys.filter((key) => !this.#releasing.has(key)));
    if (this.#isAtLimit() || holds.paused) return;
    this.#stale.clear();
    const keys = (await table.call((store, fence) => store.released(fence, LISTED + holds.size))) ?? [];
    this.#awaited.clear();
    // Keys that only wait for the log come last: on an idle log they would starve the others.
    const waiting = new Set(keys.filter((key) => this.#waitsForLog(key)));
    for (const key of [...keys.filter((one) => !waiting.has(one)), ...waiting]) {
      if (this.#isStopping() || this.#isAtLimit()) return;
      this.#tryRelease(key);
    }
  }

  #tryRelease(key: string): void {
    const { holds, parked, strands } = this.#context.executor;
    if (this.#releasing.has(key) || this.#stale.has(key)) return;
    if (this.#parts.catchUp.isAhead(key) || !holds.mayRun(key)) return;
    // New events queue behind the dead letters. Live ones come first, however long they take.
    parked.divert(key);
    if (!strands.has(key)) this.tasks.add(this.#release(key));
    else if (this.#awaited.size < AWAITED) this.#awaited.add(key);
  }

  async #release(key: string): Promise<void> {
    const { executor, config } = this.#context;
    const { table, committer } = this.#parts;
    const { settled } = executor.progress;
    const handled = new HandledBuffer(table, config.commitInterval);
    this.#releasing.add(key);
    this.#running.count += 1;
    try {
      // The key's earlier live events must be saved first, or a crash would redeliver them after its dead letters.
      if (await this.#until(() => committer.savedSettled >= settled)) await this.#redeliverAll(key, handled);
    } finally {
      await handled.flush();
      this.#releasing.delete(key);
      this.#running.count -= 1;
      this.#context.advance();
    }
  }

  async #redeliverAll(key: string, handled: HandledBuffer): Promise<void> {
    const { table, followers } = this.#parts;
    let count = 0;
    while (!this.#isStopping()) {
      const page = await table.call((store, fence) => store.read(fence, key, PAGE));
      if (page === null) return;
      for (const letter of page) if (!(await this.#redeliver(letter, handled))) return;
      count += page.length;
      if (!(await handled.flush())) return;
      if (page.length > 0) continue;
      if (this.#waitsForLog(key)) {
        // The next poll takes the key up again.
        followers.resume([key]);
        return;
      }
      if (await this.#unpark(key, count)) return;
    }
  }

  /** False when the key is parked again or must stop. */
  async #redeliver(letter: DeadLetter, handled: HandledBuffer): Promise<boolean> {
    const { counters, stream, log } = this.#context;
    const { redelivery, schedule, table } = this.#parts;
    const { key, position, id } = letter.event;
    const failure = await redelivery.run(letter);
    if (failure === null) {
      counters.lettersHandled += 1;
      handled.add(letter);
      const before = this.#furthest.get(key);
      if (before === undefined || stream.compare(position, before) > 0) this.#furthest.set(key, position);
      return true;
    }
    if (failure === 'stopped' || !(await handled.flush())) return false;
    const retryAt = schedule.failed(key);
    await table.write((store, fence) => store.failed(fence, letter, failure, retryAt));
    log.error(
      { key, position, id, attempt: failure.attempts, retryAt },
      'a released letter failed for good: its key is parked again, at the same place',
    );
    return false;
  }

  /** Suspends the key's writes, and makes it live if the table confirms that no dead letter came in between. */
  async #unpark(key: string, handled: number): Promise<boolean> {
    const { executor, history, labels, log } = this.#context;
    const { table, followers, schedule } = this.#parts;
    executor.parked.suspend(key);
    if (!(await this.#until(() => !executor.parked.isStoring(key)))) return false;
    if ((await table.write((store, fence) => store.unpark(fence, key))) !== true) {
      followers.resume([key]);
      return false;
    }
    executor.parked.unpark(key);
    this.invalidate(key);
    this.#furthest.delete(key);
    followers.unparked(key);
    schedule.succeeded(key);
    history.add(key, { what: 'live again' });
    emit('strandline:key:released', () => ({ ...labels, key }));
    log.info({ key, handled }, 'a parked key is live again: all its letters are handled');
    return true;
  }

  #waitsForLog(key: string): boolean {
    const furthest = this.#furthest.get(key);
    return furthest !== undefined && !this.#parts.catchUp.hasStored(key, furthest);
  }

  #isAtLimit(): boolean {
    return this.#running.count >= this.#context.config.parking.concurrency;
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
