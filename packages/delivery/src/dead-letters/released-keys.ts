import type { Strand } from '@strandline/core';
import { MAX_TIMEOUT } from '../config/validation.js';
import type { SessionContext } from '../engine/session-context.js';
import type { FollowerWriter } from './follower-writer.js';
import { ReleaseQueue } from './release-queue.js';
import { RELEASED, type StoredKey, type StoredKeys } from './stored-keys.js';
import type { DeadLetterTable } from './table.js';

/** The most new keys that one poll lists. */
const MAX_LISTED_KEYS = 2_000;
/** With groups, every poll lists all released keys. Polls are spaced so that they list at most this many in each `parking.poll`. */
const KEYS_PER_POLL = 10_000;

interface ReleasedKeysParts {
  readonly keys: StoredKeys;
  readonly table: DeadLetterTable;
  readonly followers: FollowerWriter;
  readonly stopping: AbortSignal;
  /** Called when keys may have been queued. */
  readonly changed: () => void;
}

/** Learns from the table which keys were released, and queues those that may start. A queued key has no strand. */
export class ReleasedKeys {
  readonly queue: ReleaseQueue;
  readonly #context: SessionContext;
  readonly #parts: ReleasedKeysParts;
  /** Keys that are released as soon as they are parked. */
  readonly #refunded = new Set<string>();
  /** The table has more released keys than the last poll listed. */
  #truncated = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(context: SessionContext, parts: ReleasedKeysParts) {
    this.#context = context;
    this.#parts = parts;
    this.queue = new ReleaseQueue(context.executor.groups);
    parts.stopping.addEventListener('abort', () => {
      clearTimeout(this.#timer);
    });
  }

  get queued(): number {
    return this.queue.size;
  }

  start(): void {
    this.#pollAfter(this.#context.config.parking.poll);
  }

  /** Does nothing while a poll is under way. */
  pollNow(): void {
    if (this.#parts.keys.changes === null) this.#pollAfter(0);
  }

  /** @param maxKeys how many keys may be loaded at once */
  take(maxKeys: number): StoredKey | undefined {
    if (this.#truncated && this.queued < MAX_LISTED_KEYS / 2) this.#pollAfter(0);
    return this.queue.take(maxKeys, this.#context.gate.openFor > 0);
  }

  /** Releases a key. It is queued now or once nothing keeps it waiting. */
  release(key: string): void {
    // New events queue behind the dead letters. Live ones come first, however long they take.
    this.#context.executor.parked.divert(key);
    const stored = this.#parts.keys.set(key, RELEASED);
    stored.letters = Math.max(1, stored.letters);
    this.recheck(stored);
  }

  /** Queues a released key if it may start. */
  recheck(stored: StoredKey | undefined): void {
    const { holds, progress, strands } = this.#context.executor;
    if (stored?.state.is !== 'released' || this.#parts.keys.stopped.has(stored.key)) return;
    const { key, attempts } = stored;
    const live = strands.get(key);
    if (live !== undefined) live.isWatched = true;
    // As for a live key, a hold ends the backoff, so that its release retries the event at once.
    if (attempts !== null && attempts.dueAt > 0 && holds.has(key))
      stored.attempts = { ...attempts, dueAt: 0 };
    if (live !== undefined || !holds.mayRun(key) || (attempts?.dueAt ?? 0) > performance.now()) return;
    this.enqueue(stored, progress.settled);
  }

  /** @param lacksRoom see `ReleaseQueue.setAside` */
  enqueue(stored: StoredKey, settled: number, lacksRoom = false): void {
    this.#parts.keys.set(stored.key, { is: 'queued', settled });
    if (lacksRoom) this.queue.setAside(stored);
    else this.queue.push(stored);
  }

  recheckAll(): void {
    const { keys } = this.#parts;
    for (const key of this.#refunded) {
      const state = keys.get(key)?.state.is;
      if (state === 'parking' || state === 'delivering') continue;
      this.#refunded.delete(key);
      if (state === 'parked') this.release(key);
    }
    for (const stored of keys.in('released')) this.recheck(stored);
  }

  /** For a key that is about to be parked: releases it again if its error turns out to have been the start of an outage. */
  retryAfterOutage({ key, group }: Strand, error: unknown): void {
    this.#context.gate.refundAfterOutage(group, error, () => this.#refunded.add(key));
  }

  #pollAfter(delay: number): void {
    clearTimeout(this.#timer);
    if (delay === 0) this.#truncated = false;
    if (!this.#parts.stopping.aborted) this.#timer = setTimeout(() => void this.#poll(), delay);
  }

  async #poll(): Promise<void> {
    const { config, gate } = this.#context;
    const { followers, changed } = this.#parts;
    // An operator may have freed capacity in the table.
    followers.resumeFull();
    // The queued keys of one group may never end, and must not hide the released keys of the others.
    const hasGroups = config.groups !== undefined;
    if (this.queued < MAX_LISTED_KEYS || gate.openFor > 0 || hasGroups) await this.#list();
    const polls = hasGroups && !this.#truncated ? Math.max(1, this.queued / KEYS_PER_POLL) : 1;
    this.#pollAfter(Math.min(MAX_TIMEOUT, config.parking.poll * polls));
    this.recheckAll();
    changed();
  }

  async #list(): Promise<void> {
    const { keys, table } = this.#parts;
    // The table lists the keys that are known to be released as well.
    const limit = MAX_LISTED_KEYS + 2 * (keys.size - keys.in('parked').size);
    // The poll's result may be stale for keys whose state changes while it runs.
    const changes = (keys.changes = new Set<string>());
    this.#truncated = false;
    const listed = (await table.call((store, fence) => store.released(fence, limit))) ?? [];
    keys.changes = null;
    this.#truncated = listed.length >= limit;
    for (const key of listed)
      if (!changes.has(key) && (keys.get(key)?.state.is ?? 'parked') === 'parked') this.release(key);
  }
}
