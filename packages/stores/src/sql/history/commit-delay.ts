import type { HistoryEntry } from '@strandline/core';
import { microsOf, timeOf } from './commit-time.js';

/*
 * A chunk's bytes have each entry's `recordedTimeOf`. The seconds from there to the commit are in the row's `key_hash`.
 * Entries with another delay begin a new chunk.
 *
 *     0            unknown: a release up to 0.6.0 wrote the chunk
 *     1            no delay, as for most entries of a binlog and all of other logs
 *     2, 3, …      committed 1, 2, … seconds later
 *     -1, -2, …    committed 1, 2, … seconds earlier, after SET TIMESTAMP
 */

export const OLD_TIME = 0;
const NO_DELAY = 1;
/** The column is a 32-bit integer. */
const LONGEST = 2 ** 31 - 2;

export function delayOf({ transaction: { commitTime, statementTime }, hasOldTime }: HistoryEntry): number {
  if (hasOldTime === true) return OLD_TIME;
  if (statementTime === undefined) return NO_DELAY;
  const seconds = Math.round((microsOf(commitTime) - microsOf(statementTime)) / 1_000_000) || 0;
  return seconds < 0 ? Math.max(seconds, -LONGEST) : Math.min(seconds, LONGEST) + NO_DELAY;
}

export function withDelay(entry: HistoryEntry, delay: number): HistoryEntry {
  if (delay === NO_DELAY || delay === OLD_TIME) return entry;
  const { commitTime: statementTime } = entry.transaction;
  const commitTime = timeOf(microsOf(statementTime) + (delay < 0 ? delay : delay - NO_DELAY) * 1_000_000);
  return { ...entry, transaction: { ...entry.transaction, commitTime, statementTime } };
}
