/** Milliseconds of unused slots that can be made up for. Timers are late, and cannot fire once per call at high rates. */
const CATCH_UP = 20;

/** Spaces calls evenly. Slots are handed out in order of asking, so that several users share the rate fairly. */
export class RateLimiter {
  readonly #interval: number;
  #next = -Infinity;

  constructor(callsPerSecond: number) {
    this.#interval = 1_000 / callsPerSecond;
  }

  /** Takes the next slot, and returns the time from which it may be used. */
  reserve(now: number): number {
    const slot = Math.max(this.#next, now - CATCH_UP);
    this.#next = slot + this.#interval;
    return slot;
  }

  /** A slot was used at `now`. If that was long after its time, the next call must not follow at once. */
  used(now: number): void {
    this.#next = Math.max(this.#next, now - CATCH_UP + this.#interval);
  }
}
