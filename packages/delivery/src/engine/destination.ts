import {
  CircuitBreaker,
  Ramp,
  wholeError,
  type FailingHead,
  type Group,
  type Logger,
  type RateLimiter,
  type ShortError,
} from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { errorFields } from '../support/error-fields.js';

/** Milliseconds between log lines about one outage or one run of rate-limited calls. */
const REMINDER_INTERVAL = 60_000;

/** The most refusals that are remembered. Any further ones are left to the slow schedule. */
const MAX_REFUSALS = 10_000;

/** Log messages, about the pipeline and about one group. */
const OF_PIPELINE = {
  opened:
    'circuit breaker opened: many keys fail and none succeeds; dispatch is paused until a probe succeeds',
  stillOpen: 'circuit breaker is still open: probes fail',
  closed: 'circuit breaker closed: a call succeeded, resuming',
  throttled: 'the destination is limiting the rate: all keys wait as long as it asks',
};
const OF_GROUP: typeof OF_PIPELINE = {
  opened: 'a group is failing: it waits until one of its probes succeeds; other groups continue',
  stillOpen: 'a group is still failing',
  closed: 'a failing group has succeeded, and resumes',
  throttled: "the destination is limiting a group's rate: that group waits as long as it asks",
};

/** Times are ISO 8601 UTC. */
export interface BreakerStatus {
  /** `recovering`: closed, with the concurrency still ramping up. */
  readonly state: 'closed' | 'open' | 'recovering' | 'off';
  /** When it last opened or closed; null if it has never opened. */
  readonly since: string | null;
  /** The earliest time of the next probe, while open. */
  readonly nextProbeAt: string | null;
  /** The latest error of the outage, while open or recovering. */
  readonly lastError: ShortError | null;
  readonly openings: number;
  /** Set while all keys wait because the destination has asked for it, as with a 429 and `Retry-After`. */
  readonly throttledUntil: string | null;
}

/**
 * The state of the service that a handler calls, and from it the time at which the next call may start. It combines the
 * circuit breaker, a pause that the service asked for, the ramp after either, and `rateLimit`. The partitions of a process
 * share one, and each group that is restrained has another. Times are on the monotonic clock.
 */
export class Destination {
  readonly #breaker: CircuitBreaker | null;
  readonly #ramp: Ramp;
  readonly #limiter: RateLimiter | undefined;
  readonly #log: Logger;
  readonly #messages: typeof OF_PIPELINE;
  readonly #fields: object;
  /** The limiter's slot for the next call. */
  #slot: number | null = null;
  #throttledUntil: number | null = null;
  #recovering = false;
  #since: number | null = null;
  #lastError: ShortError | null = null;
  #openings = 0;
  readonly #remindAt = { outage: -Infinity, throttle: -Infinity };
  /** Retries for the keys that were given up for a refusal since the last success. */
  #refunds: (() => void)[] = [];
  /** Numbers the calls when there is no breaker to do it. */
  #calls: number;

  constructor(
    { breaker, concurrency, rateLimiter }: Pick<PipelineConfig, 'breaker' | 'concurrency' | 'rateLimiter'>,
    log: Logger,
    group?: Group,
  ) {
    this.#calls = group?.calls ?? 0;
    this.#messages = group === undefined ? OF_PIPELINE : OF_GROUP;
    this.#fields = group === undefined ? {} : { eventGroup: group.name };
    this.#breaker = breaker && new CircuitBreaker(breaker, this.#calls);
    this.#ramp = new Ramp(concurrency);
    this.#limiter = rateLimiter;
    this.#log = log;
  }

  /** False when any call may start at once. That is the usual case, and it reads no clock. */
  get isRestricted(): boolean {
    return this.#limiter !== undefined || this.isOpen || this.#throttledUntil !== null || this.#ramp.isActive;
  }

  get isOpen(): boolean {
    return this.#breaker?.isOpen === true;
  }

  get isThrottled(): boolean {
    return this.#throttledUntil !== null && this.#throttledUntil > performance.now();
  }

  /** Milliseconds; 0 while closed. */
  get openFor(): number {
    const openedAt = this.#breaker?.openedAt ?? null;
    return openedAt === null ? 0 : Math.max(1, performance.now() - openedAt);
  }

  /** When the next call may start. `urgent` passes the breaker, but no rate limit. */
  readyAt(now: number, urgent = false): number {
    const breaker = this.#breaker;
    if (breaker?.expire(now) === true) this.#expired();
    if (this.#throttledUntil !== null && this.#throttledUntil <= now) this.#throttledUntil = null;
    this.#ramp.advance(now);
    if (this.#limiter !== undefined) this.#slot ??= this.#limiter.reserve(now);
    const probeAt = urgent ? now : (breaker?.nextProbeAt ?? now);
    return Math.max(
      this.isOpen ? probeAt : this.#ramp.readyAt,
      this.#throttledUntil ?? now,
      this.#slot ?? now,
    );
  }

  /** Returns the number by which the call's outcome is reported. */
  begin(): number {
    const call = this.#breaker?.begin() ?? (this.#calls += 1);
    if (!this.isRestricted) return call;
    const now = performance.now();
    this.#slot = null;
    this.#limiter?.used(now);
    if (this.isOpen) this.#breaker?.probed(now);
    else this.#ramp.began(call);
    return call;
  }

  succeeded(call: number, head: FailingHead | undefined): void {
    const { openFor } = this;
    this.#ramp.ended(call, true);
    this.#breaker?.succeeded(call, head);
    if (this.isOpen) return;
    const refunds = this.#refunds;
    if (refunds.length > 0) this.#refunds = [];
    if (openFor === 0) return;
    for (const retry of refunds) retry();
    this.#since = Date.now();
    this.#recovering = true;
    this.#ramp.start(Math.max(performance.now(), this.#throttledUntil ?? -Infinity));
    this.#log.info({ ...this.#fields, openFor: Math.round(openFor) }, this.#messages.closed);
  }

  /** Returns true if the failure is put down to an outage. */
  failed(call: number, key: string, head: FailingHead, error: unknown, mayOpen = true): boolean {
    const wasOpen = this.isOpen;
    const excused = this.#breaker?.failed(call, key, head, performance.now(), mayOpen) ?? false;
    if (!this.isOpen) return excused;
    this.#lastError = wholeError(error);
    if (!wasOpen) {
      this.#openings += 1;
      this.#since = Date.now();
      this.#remindAt.outage = performance.now() + REMINDER_INTERVAL;
      this.#log.warn({ ...this.#fields, key, err: errorFields(error) }, this.#messages.opened);
    } else if (this.#isReminderDue('outage')) {
      const fields = { ...this.#fields, key, err: errorFields(error), openFor: Math.round(this.openFor) };
      this.#log.warn(fields, this.#messages.stillOpen);
    }
    return excused;
  }

  isSuspect(head: FailingHead): boolean {
    return this.#breaker?.isSuspect(head) === true;
  }

  ended(call: number): void {
    this.#ramp.ended(call, false);
  }

  /** The call is no evidence of the destination's state. */
  withdrawn(call: number): void {
    this.ended(call);
    this.#breaker?.ignore(call, false);
  }

  /** The handler has ignored the call's events, so it has not called the destination. */
  ignored(call: number): void {
    this.ended(call);
    this.#breaker?.ignore(call, true);
  }

  /** Calls `retry` if the next success closes the breaker. */
  afterOutage(retry: () => void): void {
    if (this.#breaker !== null && this.#refunds.length < MAX_REFUSALS) this.#refunds.push(retry);
  }

  /** Starts no call for `delay` milliseconds, then ramps up. */
  throttle(delay: number): void {
    this.#throttledUntil = Math.max(this.#throttledUntil ?? -Infinity, performance.now() + delay);
    this.#recovering = false;
    this.#ramp.start(this.#throttledUntil);
    if (this.#isReminderDue('throttle')) this.#log.warn({ ...this.#fields, delay }, this.#messages.throttled);
  }

  status(): BreakerStatus {
    const now = performance.now();
    const iso = (time: number): string => new Date(Date.now() + Math.max(0, time - now)).toISOString();
    this.#ramp.advance(now);
    const state = this.#state();
    return {
      state,
      since: this.#since === null ? null : new Date(this.#since).toISOString(),
      nextProbeAt: this.#breaker?.isOpen === true ? iso(this.#breaker.nextProbeAt) : null,
      lastError: state === 'open' || state === 'recovering' ? this.#lastError : null,
      openings: this.#openings,
      throttledUntil: this.isThrottled ? iso(this.#throttledUntil ?? now) : null,
    };
  }

  #state(): BreakerStatus['state'] {
    if (this.#breaker === null) return 'off';
    if (this.#breaker.isOpen) return 'open';
    return this.#recovering && this.#ramp.isActive ? 'recovering' : 'closed';
  }

  #expired(): void {
    this.#since = Date.now();
    this.#recovering = false;
    this.#log.warn(
      this.#fields,
      'circuit breaker closed at its time limit (breaker.maxOpen, retry.attempts or retry.maxElapsed): the retry policy applies until a call succeeds',
    );
  }

  #isReminderDue(about: 'outage' | 'throttle'): boolean {
    const now = performance.now();
    if (now < this.#remindAt[about]) return false;
    this.#remindAt[about] = now + REMINDER_INTERVAL;
    return true;
  }
}
