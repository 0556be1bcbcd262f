import type { Strand } from '@strandline/core';

/** Heads that the first key may lose before another key takes over. */
const FIRST_HEADS = 4;

/**
 * With `onFailure: 'skip'`, a healthy event may wait behind a bad one of its own key, where no probe can reach it. So while
 * the circuit breaker is open, one key at a time keeps spending attempts. Its head is skipped, and its next event shows
 * whether the destination works. A real outage thus costs the events that one key would lose, not those of all keys.
 */
export class SkipTrial {
  key: string | null = null;
  /** Heads that the key may still lose. Each key gets twice as many as the last, to get past runs of any length. */
  #headsLeft = 0;
  #heads = FIRST_HEADS;

  /**
   * A probe has failed. Returns true if it spends an attempt.
   *
   * @param hasSuccessor skipping the head would let another event through
   */
  failed({ key, attempt }: Strand, hasSuccessor: boolean): boolean {
    if (key === this.key) {
      if (attempt === 1) this.#headsLeft -= 1;
      if (this.#headsLeft <= 0 || !hasSuccessor) this.key = null;
    } else if (this.key === null && hasSuccessor) {
      this.key = key;
      this.#headsLeft = this.#heads;
      this.#heads *= 2;
    }
    return key === this.key;
  }

  /** The breaker is closed. */
  reset(): void {
    this.key = null;
    this.#heads = FIRST_HEADS;
  }
}
