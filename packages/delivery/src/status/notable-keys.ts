import { isKnownOutage, wholeError } from '@strandline/core';
import type { FailingKey } from '../dead-letters/dead-letter-queue.js';
import { canonicalKey } from '../support/short-key.js';
import { TopN } from '../support/top-n.js';
import type { InstanceDetails } from './instance-details.js';

/** The most keys in each list of a report. */
export const LISTED_KEYS = 10;
/**
 * Strands are iterated in order of creation and exist only while they have events, so slow, hot and failing keys are
 * among the first. Scanning this many takes about a millisecond.
 */
export const MAX_SCANNED = 10_000;

interface NotableKeys extends Pick<InstanceDetails, 'failing' | 'retrying' | 'deferred' | 'hot'> {
  /** There are more than `MAX_SCANNED` keys. */
  readonly partial: boolean;
}

/** What the session knows about a failing key, beyond its strand. */
export interface FailureNotes {
  /** When a halted key is retried, on the monotonic clock; NaN if it waits for an operator. */
  retryAt(key: string): number;
  failsAlone(key: string): boolean;
  isThrottled(group: FailingKey['group']): boolean;
}

/**
 * The longest-failing keys, some deferred ones, and the keys with the most events.
 * @param now on the monotonic clock
 */
export function notableKeys(strands: Iterable<FailingKey>, now: number, notes?: FailureNotes): NotableKeys {
  const failing = new TopN<FailingKey>(LISTED_KEYS);
  const hot = new TopN<FailingKey>(LISTED_KEYS);
  const deferred: NonNullable<InstanceDetails['deferred']> = [];
  const until = (time: number): number => seconds(Math.max(0, time - now));
  let retrying = 0;
  let scanned = 0;
  let partial = false;
  for (const strand of strands) {
    if (scanned === MAX_SCANNED) {
      partial = true;
      break;
    }
    scanned += 1;
    // The outage of a group is one problem, and not that of each of its keys.
    const groupWaits = (strand.group?.probe ?? null) !== null || notes?.isThrottled(strand.group) === true;
    const isExplained = groupWaits && strand.state !== 'halted' && strand.state !== 'held';
    if (isExplained && notes?.failsAlone(strand.key) !== true) continue;
    if (!Number.isNaN(strand.firstFailedAt)) {
      failing.offer(strand, -strand.firstFailedAt);
      if (strand.state !== 'halted' && strand.state !== 'held') retrying += 1;
    } else if (strand.state === 'backoff' && deferred.length < LISTED_KEYS)
      deferred.push({ key: canonicalKey(strand.key), nextTryIn: until(strand.dueAt) });
    if (strand.length > 1) hot.offer(strand, strand.length);
  }
  const nextTryIn = ({ key, state, dueAt }: FailingKey): number | null => {
    if (state === 'backoff') return until(dueAt);
    const retryAt = state === 'halted' ? (notes?.retryAt(key) ?? NaN) : NaN;
    return Number.isNaN(retryAt) ? null : until(retryAt);
  };
  return {
    failing: failing.items.map((strand, _, listed) => ({
      key: canonicalKey(strand.key),
      state: strand.state,
      events: strand.length,
      attempt: strand.attempt,
      age: seconds(now - strand.firstFailedAt),
      nextTryIn: nextTryIn(strand),
      error: wholeError(strand.lastError, listed.length),
      ...(notes?.failsAlone(strand.key) === true && { alone: true as const }),
      ...(isKnownOutage(strand.lastError) && { outage: true as const }),
    })),
    retrying,
    deferred,
    hot: hot.items.map(({ key, length }) => ({ key: canonicalKey(key), events: length })),
    partial,
  };
}

/** Rounded to one decimal. */
export function seconds(milliseconds: number): number {
  return Math.round(milliseconds / 100) / 10;
}
