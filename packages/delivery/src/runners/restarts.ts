import { backoff } from '@strandline/core';

/** Milliseconds. A session that ends sooner has not shown that the set-up works. */
const SHORT_SESSION = 10_000;
/** A failover explains this many in a row: the source, the SQL store and the inbox each end some, as do a check and a repair. */
const TOLERATED = 8;
/** Milliseconds. */
const FIRST_DELAY = 100;
const LONGEST_DELAY = 2_000;

/**
 * Notices a runner that keeps starting over, as it does when an address is balanced over several servers. Each session opens
 * without an error, so nothing else would slow it down, and health would be good whenever one is open.
 */
export class Restarts {
  #inARow = 0;
  #beganAt = 0;

  /** The short sessions in a row; undefined if a failover explains them, or if the current one has lasted. */
  get count(): number | undefined {
    return this.#inARow > TOLERATED && this.#isShort() ? this.#inARow : undefined;
  }

  began(): void {
    this.#beganAt = performance.now();
  }

  /** @returns milliseconds to wait before the next session */
  ended(): number {
    this.#inARow = this.#isShort() ? this.#inARow + 1 : 0;
    this.#beganAt = performance.now();
    return this.#inARow > TOLERATED ? backoff(FIRST_DELAY, LONGEST_DELAY, this.#inARow - TOLERATED) : 0;
  }

  #isShort(): boolean {
    return performance.now() - this.#beganAt < SHORT_SESSION;
  }
}
