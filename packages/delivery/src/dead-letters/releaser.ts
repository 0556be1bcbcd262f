import type { DeadLetter, Position } from '@strandline/core';
import type { Committer } from '../engine/committer.js';
import type { SessionContext } from '../engine/session-context.js';
import { Condition, Tasks } from '../support/promises.js';
import { repairOf } from '../support/position.js';
import { UNKNOWN_KEY } from '../support/undeliverable.js';
import { emit } from '../telemetry/channels.js';
import type { CatchUp } from './catch-up.js';
import type { FollowerWriter } from './follower-writer.js';
import type { LoadedPages, PageEnd } from './loaded-pages.js';
import { PageBudget } from './page-budget.js';
import { KEYS_WHILE_PAUSED } from './release-queue.js';
import type { ReleasedKeys } from './released-keys.js';
import { PARKED, RELEASED, type StoredKey, type StoredKeys } from './stored-keys.js';
import type { DeadLetterTable } from './table.js';
import { needsRow, UndeliverableLetters } from './undeliverable-letters.js';

/** While at most this many keys are loaded, a short page is assumed to be a key's last one. */
const FEW_KEYS = 16;
/** Pages after which a key yields to queued ones. */
const PAGES_BEFORE_YIELD = 2;
/** Milliseconds for which the new events of a key that has nearly caught up stay in the window. */
const CATCH_UP = 1_000;

interface ReleaserParts {
  readonly keys: StoredKeys;
  readonly table: DeadLetterTable;
  readonly catchUp: CatchUp;
  readonly followers: FollowerWriter;
  readonly released: ReleasedKeys;
  readonly pages: LoadedPages;
  readonly committer: Committer;
  readonly stopping: AbortSignal;
}

/**
 * Why delivery of a key's dead letters ends. `yielded`: to queued keys. `waits`: for a hold, a backoff, the log or the
 * next session.
 */
type End = 'live' | 'parked' | 'yielded' | 'waits';

/**
 * Reads the dead letters of released keys, page by page and in order. New events of such a key queue behind them in the
 * table, and the key is live again once none are left.
 */
export class Releaser {
  readonly tasks = new Tasks();
  readonly #context: SessionContext;
  readonly #parts: ReleaserParts;
  readonly #budget: PageBudget;
  readonly #undeliverable: UndeliverableLetters;
  readonly #progress = new Condition();
  /** Released keys whose first dead letters are still being written by `#moveInto`. */
  readonly #receiving = new Set<string>();

  constructor(context: SessionContext, parts: ReleaserParts) {
    this.#context = context;
    this.#parts = parts;
    this.#budget = new PageBudget(context.config);
    const { config, log } = context;
    const write = parts.table.write.bind(parts.table);
    this.#undeliverable = new UndeliverableLetters({
      config,
      log,
      signal: parts.stopping,
      replacedAmong: async (events) => (await context.ids?.replacedAmong(events)) ?? [],
      write,
      into: (key, store) => this.#moveInto(key, store),
    });
    parts.stopping.addEventListener('abort', () => {
      this.#progress.notify();
    });
  }

  /** Events were settled or saved, or keys were queued. */
  recheck(): void {
    this.#progress.notify();
    this.#fill();
  }

  #fill(): void {
    const { keys, released } = this.#parts;
    released.queue.readmit(({ pageBytes }) => !this.#budget.mustWait(pageBytes));
    if (released.queued === 0 || this.#isStopping()) return;
    const maxKeys = Math.min(this.#budget.keys, this.#context.gate.isPaused ? KEYS_WHILE_PAUSED : Infinity);
    while (keys.in('delivering').size < maxKeys) {
      const stored = released.take(maxKeys);
      if (stored?.state.is !== 'queued') return;
      const { settled } = stored.state;
      keys.set(stored.key, { is: 'delivering' });
      this.tasks.add(this.#release(stored, settled));
    }
  }

  async #release(stored: StoredKey, settled: number): Promise<void> {
    const { keys, committer, followers, released } = this.#parts;
    const { key } = stored;
    // The key's earlier live events must be saved first, or a crash would redeliver them after its dead letters.
    committer.expedite(settled);
    const end = (await this.#until(() => committer.savedSettled >= settled && !this.#receiving.has(key)))
      ? await this.#deliver(stored)
      : 'waits';
    this.#budget.free(key);
    released.queue.ended(stored);
    if (end === 'parked') stored.isOverflow = false;
    if (end !== 'live') {
      keys.set(key, end === 'parked' ? PARKED : RELEASED);
      followers.resume(key);
    }
    if (end === 'yielded') released.enqueue(stored, settled, this.#budget.mustWait(stored.pageBytes));
    this.#context.advance();
  }

  async #deliver(stored: StoredKey): Promise<End> {
    const { keys, followers, released } = this.#parts;
    const { key } = stored;
    if (key === UNKNOWN_KEY && (await this.#undeliverable.resolveUnknownKey()) === null) return 'waits';
    for (let count = 0; !this.#isStopping() && this.#context.executor.holds.mayRun(key); count += 1) {
      if (keys.stopped.has(key)) break;
      if (count >= PAGES_BEFORE_YIELD && released.queue.isAwaited(stored)) return 'yielded';
      const limit = this.#budget.letters(keys.in('delivering').size + released.queued);
      const page = await this.#read(stored, limit);
      if (page === 'changed') continue;
      if (typeof page === 'string') return page;
      // A store cuts the pages of many keys short. A wrong guess costs one write, because `unpark` checks the table.
      const areFew =
        keys.in('delivering').size + released.queued <= FEW_KEYS ||
        (released.queued > 0 && !released.queue.isAwaited(stored));
      const seemsLast = page.length === 0 || (page.length < limit && (stored.handled === 0 || areFew));
      const end = page.length === 0 ? 'done' : await this.#run(stored, page, seemsLast);
      if (end !== 'done') return end === 'parked' ? end : 'waits';
      if (page.length === 0 && this.#waitsForLog(stored)) break;
      if (seemsLast && !this.#waitsForLog(stored) && (await this.#unpark(stored))) return 'live';
      // The key's writes were suspended, or it had reached its limit of dead letters.
      followers.resume(key);
    }
    return 'waits';
  }

  /** The key's next page. Without room for that, the key queues again. `changed`: some of its dead letters have left the key. */
  async #read(
    stored: StoredKey,
    limit: number,
  ): Promise<readonly DeadLetter[] | 'changed' | 'yielded' | 'waits'> {
    const { key } = stored;
    this.#budget.free(key);
    const room = { isGranted: true };
    const hasRoom = (bytes: number): boolean => {
      stored.pageBytes = bytes;
      return (room.isGranted = this.#budget.reserve(key, bytes));
    };
    const read = await this.#parts.table.call((store, fence) => store.read(fence, key, limit, hasRoom));
    if (read === null) return 'waits';
    if (!room.isGranted) return 'yielded';
    const resolved = read.some(needsRow) ? await this.#undeliverable.resolve(read) : { rest: read, count: 0 };
    if (resolved === null) return 'waits';
    if (resolved.rest.length < resolved.count) return 'changed';
    // A store need not ask, and corrected rows have other sizes.
    return hasRoom(resolved.rest.reduce((sum, { event }) => sum + event.bytes, 0))
      ? resolved.rest
      : 'yielded';
  }

  /** If its new events kept entering the table, a busy key would never find that empty. So they wait during its last page. */
  async #run(stored: StoredKey, page: readonly DeadLetter[], seemsLast: boolean): Promise<PageEnd> {
    const { pages, followers, released } = this.#parts;
    const resume = (): void => {
      followers.resume(stored.key);
    };
    const timer = seemsLast && !released.queue.isAwaited(stored) ? setTimeout(resume, CATCH_UP) : undefined;
    if (timer !== undefined) this.#context.executor.parked.suspend(stored.key);
    this.#fill();
    const end = await pages.run(stored, page);
    clearTimeout(timer);
    return end;
  }

  /** Suspends the key's writes, and makes it live if the table confirms that no dead letter came in between. */
  async #unpark(stored: StoredKey): Promise<boolean> {
    const { executor, happenings, labels, log } = this.#context;
    const { keys, table, followers } = this.#parts;
    const { key } = stored;
    executor.parked.suspend(key);
    if (!(await this.#until(() => !executor.parked.isStoring(key)))) return false;
    if ((await table.write((store, fence) => store.unpark(fence, key))) !== true) return false;
    executor.parked.unpark(key);
    keys.delete(stored);
    followers.unparked(key);
    happenings.add(key, { what: 'live again' });
    emit('strandline:key:released', () => ({ ...labels, key }));
    log.info(
      { key, handled: stored.handled },
      'a parked key is live again: all its dead letters were handled',
    );
    return true;
  }

  /**
   * Moves corrected rows to a key. If it is live, they become its first dead letters, and after a crash it counts as parked from
   * their position (see `CatchUp`). Their own position may precede events of the key that are live now, which would then be stored
   * behind newer ones. So they take the position that the log has reached, and the key's later events are diverted from there.
   */
  async #moveInto<T>(key: string, store: (position: Position | null) => Promise<T>): Promise<T | null> {
    const { keys, catchUp, committer, released } = this.#parts;
    const [{ strands, parked }, { stream }] = [this.#context.executor, this.#context];
    const isLive = (): boolean => keys.get(key) === undefined;
    // The rows that a repair has yet to read can be older events of the key.
    if (!(await this.#until(() => repairOf(catchUp.position) === null))) return null;
    // So can those that wait in the window to be stored behind its dead letters.
    const read = catchUp.position;
    const areStored = (): boolean => {
      const oldest = parked.get(key)?.oldest?.position;
      return oldest === undefined || stream.compare(oldest, read) > 0;
    };
    if (!(await this.#until(areStored))) return null;
    // An event at that very position would be diverted after a crash, so it must not be one that can come again.
    while (isLive() && catchUp.endsWith(key) && (strands.has(key) || committer.unsaved > 0)) {
      if (this.#isStopping()) return null;
      await this.#progress.wait();
    }
    if (!isLive()) return store(null);
    this.#receiving.add(key);
    released.release(key);
    try {
      return await store(catchUp.position);
    } finally {
      this.#receiving.delete(key);
      this.recheck();
    }
  }

  #waitsForLog({ key, furthest }: StoredKey): boolean {
    return furthest !== null && !this.#parts.catchUp.hasStored(key, furthest);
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
