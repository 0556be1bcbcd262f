import { isPermanent } from '../events/invalid-json.js';

/** When a failed event is retried. Times are in milliseconds. */
export interface RetryPolicy {
  /** The total number of handler calls, including the first. `Infinity` never gives up. Default 10. */
  readonly attempts: number;
  /** Give up once this much time has passed since the first failure, whatever `attempts` allows. */
  readonly maxElapsed: number;
  readonly initialDelay: number;
  readonly maxDelay: number;
  /** The growth of the backoff with each attempt, from 1 to 100. Default 2. */
  readonly factor: number;
  /**
   * `full` (default) draws the delay evenly between zero and the exponential ceiling, which spreads the retries of many
   * keys that failed together (AWS Architecture Blog, "Exponential Backoff And Jitter"); `none` takes the
   * ceiling itself.
   */
  readonly jitter: 'full' | 'none';
  /** Whether an error may be retried. If this function throws, it is. Default: every error except a `PermanentError`. */
  readonly retryable?: ((error: unknown) => boolean) | undefined;
}

/** How a failed call counts against the retry policy. */
export interface FailureCharge {
  readonly retryable: boolean;
  /** The attempts that the event has spent. */
  readonly attempts: number;
}

/** The delay after `earlier` other failures in a row. It grows from `first` to `longest`. */
export function backoff(first: number, longest: number, earlier: number, factor = 2): number {
  // The power overflows to Infinity after many failures, and a first delay of 0 times that is NaN: a time that is never due and that
  // no heap can order.
  return Math.min(longest, first * Math.min(Number.MAX_VALUE, factor ** earlier));
}

/** The ceiling of the delay before call number `attempt + 1`, in milliseconds. */
export function delayCeiling({ initialDelay, maxDelay, factor }: RetryPolicy, attempt: number): number {
  return backoff(initialDelay, maxDelay, attempt - 1, factor);
}

/**
 * The delay before the next call, or null to give up.
 * @param attempt attempts spent so far; 0 if all failures were excused
 * @param elapsed milliseconds since the first failure of this event
 * @param random a number in [0, 1)
 */
export function nextDelay(
  policy: RetryPolicy,
  attempt: number,
  elapsed: number,
  error: unknown,
  random: number,
): number | null {
  return isRetryable(policy, error) ? retryDelay(policy, attempt, elapsed, random) : null;
}

/** Like `nextDelay`, for an error that is known to be retryable. */
export function retryDelay(
  policy: RetryPolicy,
  attempt: number,
  elapsed: number,
  random: number,
): number | null {
  if (attempt >= policy.attempts || elapsed >= policy.maxElapsed) return null;
  const ceiling = delayCeiling(policy, attempt);
  return policy.jitter === 'full' ? ceiling * random : ceiling;
}

/** A question that can't be answered must not end the process: the event would be delivered again, and asked about again. */
export function isRetryable({ retryable }: RetryPolicy, error: unknown): boolean {
  try {
    return !isPermanent(error) && retryable?.(error) !== false;
  } catch {
    return true;
  }
}
