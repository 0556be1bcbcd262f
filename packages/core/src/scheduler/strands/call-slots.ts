import type { Permits, PermitWaiter } from '../../pacing/permits.js';
import type { Lane } from './strand.js';

/** A concurrency limit shared with other executors, and the waiter to wake when a permit is free. */
export interface SharedPermits {
  readonly permits: Permits;
  readonly waiter: PermitWaiter;
}

export interface CallLimit {
  /** How many handler calls may run at once. */
  readonly concurrency: number;
  readonly shared?: SharedPermits | undefined;
}

/** Stored events leave one slot in this many free, so that a live event need not wait for their calls to end. */
const RESERVED = 8;

/** The calls under one limit. */
class Pool {
  running = 0;
  stuck = 0;
  readonly limit: number;
  readonly shared: SharedPermits | undefined;

  constructor({ concurrency, shared }: CallLimit) {
    this.limit = concurrency;
    this.shared = shared;
  }
}

/**
 * Counts handler calls against the concurrency. A call takes one slot, however many keys it carries. When both lanes have
 * work, the one with fewer running calls goes first, so that neither can starve the other.
 */
export class CallSlots {
  /** Only one call may run at a time. */
  isExclusive = false;
  #liveCalls = 0;
  #storedCalls = 0;
  #last: Lane = 'stored';
  readonly #live: Pool;
  readonly #stored: Pool;
  readonly #mostStored: number;

  /** @param stored a separate limit for stored events */
  constructor(limit: CallLimit, stored: CallLimit | undefined) {
    this.#live = new Pool(limit);
    this.#stored = stored === undefined ? this.#live : new Pool(stored);
    this.#mostStored = stored?.concurrency ?? limit.concurrency - Math.floor(limit.concurrency / RESERVED);
  }

  /** Calls that have not timed out. */
  get running(): number {
    return this.#liveCalls + this.#storedCalls;
  }

  /** Whether this executor's own limits allow another call. */
  hasFree(lane: Lane): boolean {
    if (this.isExclusive) return this.running === 0;
    if (lane === 'live') return this.#live.running < this.#live.limit;
    return this.#stored.running < this.#stored.limit && this.#storedCalls < this.#mostStored;
  }

  /** Takes a slot for one of the lanes that have work, and returns that lane. Null when none may start a call. */
  acquireNext(live: boolean, stored: boolean): Lane | null {
    const lead = this.#liveCalls - this.#storedCalls;
    const storedFirst = stored && (lead > 0 || (lead === 0 && this.#last === 'live'));
    if (storedFirst && this.acquire('stored')) return 'stored';
    if (live && this.acquire('live')) return 'live';
    return stored && !storedFirst && this.acquire('stored') ? 'stored' : null;
  }

  /** Takes a slot if one is free. When no shared permit is, the executor joins the queue for one. */
  acquire(lane: Lane): boolean {
    const pool = this.#poolOf(lane);
    if (!this.hasFree(lane) || pool.shared?.permits.acquire(pool.shared.waiter) === false) return false;
    this.#last = lane;
    this.#count(lane, 1);
    return true;
  }

  release(lane: Lane, wasStuck: boolean): void {
    const pool = this.#poolOf(lane);
    if (wasStuck) {
      pool.stuck -= 1;
      pool.shared?.permits.endStuck();
    } else {
      this.#count(lane, -1);
      pool.shared?.permits.release();
    }
  }

  /** Frees the slot of a timed-out call. False when as many calls are stuck as may run. */
  markStuck(lane: Lane): boolean {
    const pool = this.#poolOf(lane);
    const limit = this.isExclusive ? 1 : pool.limit;
    if (pool.stuck >= limit || pool.shared?.permits.markStuck() === false) return false;
    this.#count(lane, -1);
    pool.stuck += 1;
    return true;
  }

  #poolOf(lane: Lane): Pool {
    return lane === 'live' ? this.#live : this.#stored;
  }

  #count(lane: Lane, change: 1 | -1): void {
    this.#poolOf(lane).running += change;
    if (lane === 'live') this.#liveCalls += change;
    else this.#storedCalls += change;
  }
}
