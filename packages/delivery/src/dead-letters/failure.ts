import {
  causesOf,
  cut,
  isUndeliverable,
  shortError,
  readThrown,
  splitCauses,
  timedBy,
  withAttempt,
  withCauses,
  withoutBoundValues,
  type Failure,
  type DeadLetterError,
  type NewDeadLetter,
  type Strand,
} from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { slowRetryDelay } from '../config/parking.js';
import { parkedError } from '../support/undeliverable.js';
import { mayRecover } from '../engine/refusals.js';
import type { StoredKey } from './stored-keys.js';

/** Stored errors are truncated, because the errors of some libraries contain whole documents. */
const MAX_MESSAGE_LENGTH = 4_096;
const MAX_STACK_LENGTH = 16_384;

export function deadLetterError(thrown: unknown): DeadLetterError {
  const { isError, name, message, code } = readThrown(thrown);
  const text = isError || name === 'Error' ? message : textOf(thrown);
  return splitCauses({
    name: isError ? name : 'Error',
    message: withCauses(cut(text, MAX_MESSAGE_LENGTH), thrown),
    code,
    stack: cut(stacks(thrown, text).join('\ncaused by '), MAX_STACK_LENGTH),
  });
}

/** A thrown value that is not an error is stored as its string form, which the handler controls. */
function textOf(thrown: unknown): string {
  try {
    return withoutBoundValues(String(thrown));
  } catch {
    return `(a value of type ${typeof thrown} that cannot be printed)`;
  }
}

function stacks(thrown: unknown, text: string): string[] {
  const errors = [thrown, ...causesOf(thrown)].map(readThrown).filter(({ isError }) => isError);
  const all = errors.map(({ stack, name, message }) => stack ?? `${name}: ${message}`);
  return all.length === 0 ? [`Error: ${text}`] : all;
}

/** The stored form of a head's failures, with monotonic times converted to wall-clock times. */
export function failureOf(strand: Strand, error: unknown): Failure {
  const now = Date.now() - performance.now();
  const at = (time: number): string => new Date(now + time).toISOString();
  return {
    error: deadLetterError(error),
    attempts: strand.attempt,
    firstFailedAt: at(strand.firstFailedAt),
    lastFailedAt: at(strand.lastFailedAt),
    history: timedBy(strand.failureHistory, at),
  };
}

/** However an undeliverable event comes to be stored, its dead letter must say that it is not fit for a handler. */
export function markedIfUndeliverable(letter: NewDeadLetter): NewDeadLetter {
  const { event } = letter;
  if (!isUndeliverable(event)) return letter;
  const error = parkedError(event);
  const now = new Date().toISOString();
  const history = withAttempt([], 1, now, shortError(error));
  const failure = {
    error: deadLetterError(error),
    attempts: 1,
    firstFailedAt: now,
    lastFailedAt: now,
    history,
  };
  return { event, reason: 'undeliverable', failure };
}

/** Null for a head that has not failed. */
export function lastFailureOf(strand: Strand): Failure | null {
  return Number.isNaN(strand.firstFailedAt) ? null : failureOf(strand, strand.lastError);
}

/** The failure of a dead letter, continued by the attempts since its release. */
export function joinFailures(earlier: Failure | null, later: Failure): Failure {
  if (earlier === null) return later;
  const { attempts, firstFailedAt } = earlier;
  let { history } = earlier;
  for (const entry of later.history) {
    history = withAttempt(history, attempts + entry.first, entry.firstFailedAt, entry.error);
    history = withAttempt(history, attempts + entry.last, entry.lastFailedAt, entry.error);
  }
  return { ...later, attempts: attempts + later.attempts, firstFailedAt, history };
}

/**
 * Counts a round in which the key has run out of retries. Returns the time of its release in ISO 8601, or null if it waits
 * for an operator. That time is stored and survives a restart; only the doubling of the delay starts again.
 */
export function scheduleRetry(
  { parking: { schedule }, retry }: PipelineConfig,
  stored: StoredKey,
  error: unknown,
): string | null {
  const isRecoverable = mayRecover(retry, error);
  stored.isPoison ||= isRecoverable;
  if (schedule === null || !isRecoverable) return null;
  stored.failedRounds += 1;
  return new Date(Date.now() + slowRetryDelay(schedule, stored.failedRounds - 1)).toISOString();
}
