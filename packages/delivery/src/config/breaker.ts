import { delayCeiling, type BreakerPolicy, type Duration, type RetryPolicy } from '@strandline/core';
import { duration } from '@strandline/core/schemas';
import { z } from 'zod';
import { MAX_TIMEOUT } from './validation.js';

export interface BreakerOptions {
  /** The breaker opens when this many keys have failed with no success in between: 2 to 10,000. Default 10. */
  readonly keys?: number;
  /** The longest time between probes. Default 1 s, or `retry.maxDelay` if that is less. */
  readonly maxProbeDelay?: Duration;
  /**
   * The time after which an open breaker gives up, and the retry policy applies until a call succeeds. It may be `Infinity`.
   * Default 12 hours. `retry.maxElapsed`, or fewer than 10 `retry.attempts`, shortens it to the time that those retries would
   * take.
   */
  readonly maxOpen?: Duration;
}

export interface BreakerConfig {
  /** Null when the breaker is off. */
  readonly breaker: BreakerPolicy | null;
  /** `retry.attempts` is below its default. That is a hard limit, so calls during an outage or under a rate limit count too. */
  readonly countsEveryCall: boolean;
}

export const DEFAULT_ATTEMPTS = 10;
const DEFAULT_KEYS = 10;
// Milliseconds.
const SHORTEST_PROBE_DELAY = 10;
const INITIAL_PROBE_DELAY = 50;
const MAX_PROBE_DELAY = 1_000;
const MAX_OPEN = 12 * 3_600_000;
/** A retry limit that is reached sooner than this leaves no time for a useful pause. */
const SHORTEST_OPEN = 1_000;

export const breakerSchema = z.union(
  [
    z.boolean(),
    z.strictObject({
      keys: z.number().int().min(2).max(10_000).optional(),
      maxProbeDelay: duration(z.number().min(SHORTEST_PROBE_DELAY).max(MAX_TIMEOUT)).optional(),
      maxOpen: duration(z.union([z.number().min(SHORTEST_OPEN), z.literal(Infinity)])).optional(),
    }),
  ],
  'must be true, false or { keys, maxProbeDelay, maxOpen }',
);

/** Handler calls per second. The least is one a day, and no limit is undefined. */
export const rateLimitSchema = z
  .preprocess(
    (rate) => (rate === Infinity ? undefined : rate),
    z
      .number('must be a number of handler calls per second')
      .min(1 / 86_400)
      .optional(),
  )
  .optional();

export function breakerConfig(given: z.output<typeof breakerSchema>, retry: RetryPolicy): BreakerConfig {
  const countsEveryCall = retry.attempts < DEFAULT_ATTEMPTS;
  const options = typeof given === 'boolean' ? {} : given;
  const retryTime = Math.min(retry.maxElapsed, countsEveryCall ? backoffTime(retry) : Infinity);
  if (given === false || retryTime < SHORTEST_OPEN) return { breaker: null, countsEveryCall };
  const maxProbeDelay = options.maxProbeDelay ?? probeDelay(retry.maxDelay, MAX_PROBE_DELAY);
  const breaker = {
    keys: options.keys ?? DEFAULT_KEYS,
    initialProbeDelay: probeDelay(retry.initialDelay, Math.min(INITIAL_PROBE_DELAY, maxProbeDelay)),
    maxProbeDelay,
    maxOpen: Math.min(options.maxOpen ?? MAX_OPEN, retryTime),
  };
  return { breaker, countsEveryCall };
}

/** Short retry delays shorten the probe delays too. */
function probeDelay(retryDelay: number, longest: number): number {
  return Math.max(SHORTEST_PROBE_DELAY, Math.min(retryDelay, longest));
}

/** The longest time that an event spends in backoff before its attempts are used up. */
function backoffTime(retry: RetryPolicy): number {
  let time = 0;
  for (let attempt = 1; attempt < retry.attempts; attempt += 1) time += delayCeiling(retry, attempt);
  return time;
}
