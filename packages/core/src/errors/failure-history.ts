import { isSameError, type ShortError } from './short-error.js';

/** Entries that a history keeps of its beginning and of its end: how it began to fail, and what it fails with now. */
const FIRST = 3;
const LAST = 7;

/** Consecutive attempts that failed with the same `ShortError`. */
export interface FailedAttempts<Time = string> {
  /** The number of the first of these attempts, counted from 1. */
  readonly first: number;
  readonly last: number;
  /** When it failed: ISO 8601 UTC by default. */
  readonly firstFailedAt: Time;
  readonly lastFailedAt: Time;
  readonly error: ShortError;
}

/**
 * The errors of one event's attempts, oldest first. Beyond ten entries, the middle ones are dropped, which
 * shows as a gap in the attempt numbers.
 */
export type FailureHistory<Time = string> = readonly FailedAttempts<Time>[];

/** The history with one more attempt: a part of the last entry when the error is the same. */
export function withAttempt<Time>(
  history: FailureHistory<Time>,
  attempt: number,
  failedAt: Time,
  error: ShortError,
): FailureHistory<Time> {
  const last = history.at(-1);
  if (last !== undefined && isSameError(last.error, error))
    return [...history.slice(0, -1), { ...last, last: attempt, lastFailedAt: failedAt }];
  const one = { first: attempt, last: attempt, firstFailedAt: failedAt, lastFailedAt: failedAt, error };
  return [...withRoom(history), one];
}

/** The entries, so that one more may come: one of the middle is left out when there are as many as there may be. */
export function withRoom<T>(entries: readonly T[]): readonly T[] {
  return entries.length < FIRST + LAST ? entries : [...entries.slice(0, FIRST), ...entries.slice(1 - LAST)];
}

/** The same history on another clock. */
export function timedBy<From, To>(
  history: FailureHistory<From>,
  timed: (time: From) => To,
): FailureHistory<To> {
  return history.map(({ firstFailedAt, lastFailedAt, ...rest }) => ({
    ...rest,
    firstFailedAt: timed(firstFailedAt),
    lastFailedAt: timed(lastFailedAt),
  }));
}
