import { RateRefusals, suspectDelay, type OutboxEvent } from '@strandline/core';

/**
 * Bounds memory when the `url` function keeps returning new origins. A forgotten origin gets one more request, and
 * answers 429 again.
 */
const MAX_ORIGINS = 10_000;

/** The origins that have answered 429 with `Retry-After`, and when each pause ends. */
export class OriginLimits {
  /** On the monotonic clock, oldest entry first. */
  readonly #until = new Map<string, number>();
  readonly #refusals = new RateRefusals();
  #requests = 0;

  /** False in the usual case, in which successes need not be reported. */
  get hasRefusals(): boolean {
    return !this.#refusals.isEmpty;
  }

  wasRefused(event: OutboxEvent): boolean {
    return this.#refusals.has(event);
  }

  /** Returns the number of a request that begins now. */
  begin(): number {
    return (this.#requests += 1);
  }

  /** @param heads the first event of each key of the request */
  succeeded(origin: string, heads: readonly OutboxEvent[], request: number): void {
    for (const head of heads) this.#refusals.succeeded(origin, head, request);
  }

  /** Pauses the origin, unless the limit is that of these events alone. Returns the milliseconds that they wait. */
  refused(origin: string, heads: readonly OutboxEvent[], delay: number): number {
    const blames = heads.flatMap((head) => this.#refusals.refused(origin, [head], this.#requests));
    if (blames.every((blame) => blame === 'alone')) return delay;
    this.#pause(origin, delay);
    return blames.every((blame) => blame === 'none') ? delay : delay + suspectDelay(0, delay);
  }

  /** Milliseconds; 0 when the event may be sent. One that was refused lets the origin's other keys go first. */
  waitOf(origin: string, head: OutboxEvent): number {
    const remaining = this.#remaining(origin);
    return remaining > 0 && this.wasRefused(head) ? remaining + suspectDelay(0, remaining) : remaining;
  }

  #pause(origin: string, milliseconds: number): void {
    const remaining = Math.max(milliseconds, this.#remaining(origin));
    this.#until.delete(origin);
    this.#until.set(origin, performance.now() + remaining);
    const [oldest] = this.#until.keys();
    if (this.#until.size > MAX_ORIGINS && oldest !== undefined) this.#until.delete(oldest);
  }

  #remaining(origin: string): number {
    const until = this.#until.get(origin);
    if (until === undefined) return 0;
    const remaining = until - performance.now();
    if (remaining <= 0) this.#until.delete(origin);
    return Math.max(0, remaining);
  }
}
