import type { PermitWaiter } from '@strandline/core';
import { MAX_TIMEOUT } from '../config/validation.js';
import type { Destination } from './destination.js';
import { PresumedLimits } from './presumed-limits.js';

/**
 * The dispatchers that wait to call the destination, one for each partition. They get one call
 * at a time in order of arrival, so that a partition with only poison keys cannot take every probe.
 */
export class CallQueue {
  readonly limits = new PresumedLimits();
  readonly #waiting = new Set<PermitWaiter>();
  /** The waiter being woken, which may pass the queue once. */
  #next: PermitWaiter | null = null;
  #serving = false;
  #timer: NodeJS.Timeout | undefined;
  #timerAt = Infinity;

  constructor(readonly destination: Destination) {}

  /** Whether a call may start now. If not, `waiter` is woken once by a later `serve`, which the caller must trigger. */
  allows(waiter: PermitWaiter): boolean {
    const isFirst = this.#waiting.size === 0 || this.#next === waiter;
    if (isFirst && this.#delay() <= 0) {
      this.#next = null;
      return true;
    }
    this.#waiting.add(waiter);
    return false;
  }

  /** Wakes waiters while calls may start, and sets a timer for the rest. A nested call from a waiter does nothing. */
  serve(): void {
    if (this.#waiting.size === 0 || this.#serving) return;
    this.#serving = true;
    try {
      for (const waiter of this.#waiting) {
        const delay = this.#delay();
        if (delay > 0) {
          this.#serveAfter(delay);
          break;
        }
        this.#waiting.delete(waiter);
        this.#next = waiter;
        waiter.wake();
      }
    } finally {
      this.#next = null;
      this.#serving = false;
    }
    if (this.#waiting.size === 0) this.#clearTimer();
  }

  leave(waiter: PermitWaiter): void {
    this.#waiting.delete(waiter);
    if (this.#waiting.size === 0) this.#clearTimer();
  }

  #delay(): number {
    if (!this.destination.isRestricted) return 0;
    const now = performance.now();
    return this.destination.readyAt(now) - now;
  }

  #serveAfter(delay: number): void {
    const at = performance.now() + delay;
    // Within the resolution of a timer, it is the same deadline.
    if (at > this.#timerAt - 1) return;
    this.#clearTimer();
    this.#timerAt = at;
    const fire = (): void => {
      this.#clearTimer();
      this.serve();
    };
    this.#timer = setTimeout(fire, Math.min(MAX_TIMEOUT, Math.ceil(delay)));
  }

  #clearTimer(): void {
    clearTimeout(this.#timer);
    this.#timerAt = Infinity;
  }
}
