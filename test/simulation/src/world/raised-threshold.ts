/** The figures of the manual: the factor of each reopening, and the successes or milliseconds that end it. */
const FACTOR = 10;
const SUCCESSES = 10;
const QUIET = 10_000;

/**
 * The most keys that may have to fail before the circuit breaker of one process opens. It follows the manual, and sees only the
 * handler's calls: the breaker may have opened when enough keys have failed with no success in between, and the next success
 * may then have closed it.
 */
export class RaisedThreshold {
  readonly #configured: number;
  #keys: number;
  /** The keys that have failed since the last success. */
  readonly #failing = new Set<string>();
  /** When a new key last failed, or the breaker may have closed. */
  #since = 0;
  /** The successes in a row of calls that began after that. */
  #successes = 0;

  /** @param configured the option `breaker.keys` */
  constructor(configured: number) {
    this.#configured = configured;
    this.#keys = configured;
  }

  at(now: number): number {
    const mayBeOpen = this.#failing.size >= this.#configured;
    return !mayBeOpen && now - this.#since > QUIET ? this.#configured : this.#keys;
  }

  /** A call has thrown, reported a failure or timed out. */
  failed(keys: Iterable<string>, now: number): void {
    this.#keys = this.at(now);
    const { size } = this.#failing;
    for (const key of keys) this.#failing.add(key);
    if (this.#failing.size > size) this.#since = now;
    this.#successes = 0;
  }

  succeeded(began: number, now: number): void {
    this.#keys = this.at(now);
    if (this.#failing.size >= this.#configured) [this.#keys, this.#since] = [this.#keys * FACTOR, now];
    else if (began > this.#since) this.#successes += 1;
    if (this.#successes >= SUCCESSES) this.#keys = this.#configured;
    this.#failing.clear();
  }
}
