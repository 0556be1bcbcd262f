import type { Permits, PermitWaiter } from './permits.js';

/** A concurrency limit shared with other executors, and the waiter to wake when a permit is free. */
export interface SharedPermits {
  readonly permits: Permits;
  readonly waiter: PermitWaiter;
}

/** Counts handler calls against the concurrency. A call takes one slot, however many keys it carries. */
export class CallSlots {
  limit: number;
  /** Calls for live events that have not timed out. */
  running = 0;
  readonly #shared: SharedPermits | undefined;
  #stuck = 0;
  #lent = 0;

  constructor(limit: number, shared: SharedPermits | undefined) {
    this.limit = limit;
    this.#shared = shared;
  }

  /** Whether this executor's own limit allows another call. */
  get hasFree(): boolean {
    return this.running + this.#lent < this.limit;
  }

  /** Takes a free slot. False when no shared permit is free; the executor then joins the queue for one. */
  acquire(): boolean {
    if (this.#shared?.permits.acquire(this.#shared.waiter) === false) return false;
    this.running += 1;
    return true;
  }

  release(wasStuck: boolean): void {
    if (wasStuck) {
      this.#stuck -= 1;
      this.#shared?.permits.endStuck();
    } else {
      this.running -= 1;
      this.#shared?.permits.release();
    }
  }

  /** Frees the slot of a timed-out call. False when as many calls are stuck as may run. */
  markStuck(): boolean {
    if (this.#stuck >= this.limit || this.#shared?.permits.markStuck() === false) return false;
    this.running -= 1;
    this.#stuck += 1;
    return true;
  }

  lend(waiter: PermitWaiter): boolean {
    if (!this.hasFree || this.#shared?.permits.acquire(waiter) === false) return false;
    this.#lent += 1;
    return true;
  }

  reclaim(): void {
    this.#lent -= 1;
    this.#shared?.permits.release();
  }
}
