import type { SessionContext } from '../engine/session-context.js';
import type { FollowerWriter } from './follower-writer.js';
import type { DeadLetterTable } from './table.js';

/** Keys listed per poll, besides those that could not start at the previous one. */
const LISTED = 1_000;
/** Keys for which the end of their live events triggers an early poll. */
const AWAITED = 16;

export interface ReleasedKey {
  readonly key: string;
  /** The count of settled events at a time when the key had no live ones left. */
  readonly settled: number;
}

interface ReleasedKeysParts {
  readonly table: DeadLetterTable;
  readonly followers: FollowerWriter;
  readonly stopping: AbortSignal;
  /** Keys that are being redelivered. */
  readonly active: ReadonlySet<string>;
  readonly mustWait: (key: string) => boolean;
  /** Called after each poll. */
  readonly listed: () => void;
}

/** Polls the table for released keys, and queues those that may start. A queued key is parked and has no live events. */
export class ReleasedKeys {
  readonly #context: SessionContext;
  readonly #parts: ReleasedKeysParts;
  readonly #queue = new Map<string, ReleasedKey>();
  /** Keys for which the answer to the current poll may be out of date. */
  readonly #stale = new Set<string>();
  /** Released keys that still have live events. */
  readonly #awaited = new Set<string>();
  /** Keys of the last poll that could not start. */
  #blocked = 0;
  /** The table has more released keys than the last poll listed. */
  #truncated = false;
  #timer: NodeJS.Timeout | undefined;
  #polling = false;
  #soon = false;

  constructor(context: SessionContext, parts: ReleasedKeysParts) {
    this.#context = context;
    this.#parts = parts;
    parts.stopping.addEventListener('abort', () => {
      clearTimeout(this.#timer);
    });
  }

  get size(): number {
    return this.#queue.size;
  }

  start(): void {
    clearTimeout(this.#timer);
    if (this.#parts.stopping.aborted) return;
    this.#timer = setTimeout(() => void this.#tick(), this.#soon ? 0 : this.#context.config.parking.poll);
  }

  take(): ReleasedKey | null {
    const [first] = this.#queue.values();
    if (first === undefined) return null;
    this.#queue.delete(first.key);
    return first;
  }

  /** Puts a key that was taken at the end of the queue. */
  requeue(released: ReleasedKey): void {
    this.#queue.set(released.key, released);
  }

  /** The key is no longer released, whatever a poll in progress answers. */
  invalidate(key: string): void {
    this.#queue.delete(key);
    if (this.#polling) this.#stale.add(key);
    if (this.#truncated && this.#queue.size === 0) this.#pollSoon();
  }

  /** Events were settled. */
  recheck(): void {
    if (this.#awaited.size === 0) return;
    for (const key of this.#awaited) {
      if (this.#context.executor.strands.has(key)) continue;
      this.#awaited.delete(key);
      this.#pollSoon();
    }
  }

  #pollSoon(): void {
    if (this.#soon) return;
    this.#soon = true;
    if (!this.#polling) this.start();
  }

  async #tick(): Promise<void> {
    this.#polling = true;
    this.#soon = false;
    await this.#poll();
    this.#polling = false;
    this.#stale.clear();
    this.#parts.listed();
    this.start();
  }

  async #poll(): Promise<void> {
    const { holds } = this.#context.executor;
    const { table, followers, active } = this.#parts;
    // An operator may have freed capacity in the table.
    followers.resume(followers.fullKeys.filter((key) => !active.has(key)));
    if (this.#queue.size >= LISTED || holds.paused) return;
    const limit = LISTED + Math.max(holds.size, this.#blocked);
    const keys = (await table.call((store, fence) => store.released(fence, limit))) ?? [];
    this.#awaited.clear();
    this.#blocked = 0;
    this.#truncated = keys.length >= limit;
    for (const key of [...keys, ...followers.refusedKeys]) {
      if (active.has(key) || this.#stale.has(key)) continue;
      if (!this.#enqueue(key)) this.#blocked += 1;
    }
  }

  #enqueue(key: string): boolean {
    const { holds, parked, progress, strands } = this.#context.executor;
    if (this.#parts.mustWait(key) || !holds.mayRun(key)) return false;
    // New events queue behind the dead letters. Live ones come first, however long they take.
    parked.divert(key);
    if (strands.has(key)) {
      if (this.#awaited.size < AWAITED) this.#awaited.add(key);
      return false;
    }
    if (!this.#queue.has(key)) this.requeue({ key, settled: progress.settled });
    return true;
  }
}
