const INITIAL_LIMIT = 2;
/** Milliseconds. Without growth over time, a few slow or hung calls would keep the limit low. */
const DOUBLES_EVERY = 1_000;

/**
 * Raises the number of concurrent calls gradually after a pause, like TCP's slow start: by one for each success, and
 * twofold each second. It ends when the limit reaches the full concurrency.
 */
export class Ramp {
  readonly #full: number;
  #limit: number;
  #doublesAt = 0;
  /** The calls that began during the ramp and have not ended. */
  readonly #calls = new Set<number>();

  constructor(concurrency: number) {
    this.#full = concurrency;
    this.#limit = concurrency;
  }

  /** As of the last `advance`. */
  get isActive(): boolean {
    return this.#limit < this.#full;
  }

  /** @param at when calls resume; it may be in the future */
  start(at: number): void {
    this.#limit = INITIAL_LIMIT;
    this.#doublesAt = at + DOUBLES_EVERY;
    this.#calls.clear();
  }

  advance(now: number): void {
    for (; this.isActive && this.#doublesAt <= now; this.#doublesAt += DOUBLES_EVERY) this.#limit *= 2;
  }

  /** When the next call may begin, unless one ends sooner. */
  get readyAt(): number {
    return this.isActive && this.#calls.size >= this.#limit ? this.#doublesAt : -Infinity;
  }

  began(call: number): void {
    if (this.isActive) this.#calls.add(call);
  }

  ended(call: number, succeeded: boolean): void {
    if (this.isActive && this.#calls.delete(call) && succeeded) this.#limit += 1;
  }
}
