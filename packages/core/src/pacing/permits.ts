import { invariant } from '../errors/errors.js';

export interface PermitWaiter {
  /** A permit is free: acquire it now, if it is still needed. */
  wake(): void;
}

/**
 * A concurrency limit shared by several executors. While permits are scarce, each waiter gets one at a time in order of
 * arrival, so a busy executor cannot starve the others.
 */
export class Permits {
  readonly #size: number;
  readonly #waiting = new Set<PermitWaiter>();
  #taken = 0;
  #stuck = 0;
  /** The waiter being woken, which may pass the queue once. */
  #next: PermitWaiter | null = null;
  #serving = false;

  constructor(size: number) {
    invariant(size >= 1, 'the permit limit must be at least 1');
    this.#size = size;
  }

  get taken(): number {
    return this.#taken;
  }

  /** False when no permit is free or others are waiting; `waiter` is then woken once. */
  acquire(waiter: PermitWaiter): boolean {
    if (this.#taken < this.#size && (this.#waiting.size === 0 || this.#next === waiter)) {
      this.#next = null;
      this.#taken += 1;
      return true;
    }
    this.#waiting.add(waiter);
    return false;
  }

  /** Frees a permit. `serve` hands it on. */
  release(): void {
    this.#taken -= 1;
  }

  /** Frees the permit of a timed-out call. False when as many calls are stuck as there are permits. */
  markStuck(): boolean {
    if (this.#stuck >= this.#size) return false;
    this.#stuck += 1;
    this.#taken -= 1;
    return true;
  }

  endStuck(): void {
    this.#stuck -= 1;
  }

  /** Wakes waiters while permits are free. A nested call from a waiter does nothing. */
  serve(): void {
    if (this.#waiting.size === 0 || this.#serving) return;
    this.#serving = true;
    try {
      while (this.#taken < this.#size) {
        const [first] = this.#waiting;
        if (first === undefined) break;
        this.#waiting.delete(first);
        this.#next = first;
        first.wake();
      }
    } finally {
      this.#next = null;
      this.#serving = false;
    }
  }
}
