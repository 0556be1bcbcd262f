import { PostgresSourceError } from '../config/errors.js';
import { formatLsn, type Lsn } from '../position/lsn.js';

const REMEDY =
  'Released WAL cannot be recovered. To replay such a range in future, raise history.retention, ' +
  "or retain WAL with the source's option retention: " +
  '{ age, bytes }. To deliver the rows that are still in the table, use a new pipeline ' +
  "with start: 'snapshot'.";

/** @param from a position or a time */
export function historyGone(slot: string, reachesBackTo: Lsn, from: string): Error {
  return new PostgresSourceError(
    'PG_HISTORY_GONE',
    `Cannot read the log from ${from}: the replication slot ${slot} reaches back to ${formatLsn(reachesBackTo)} only.`,
    REMEDY,
  );
}

export function noHistory(slot: string, from: string): Error {
  return new PostgresSourceError(
    'PG_HISTORY_GONE',
    `Cannot read the log from ${from}: the replication slot ${slot} does not exist.`,
    'Start the pipeline, which creates the slot or says how to repair the gap. The log can be read from that point on.',
  );
}

export function onlyInSnapshot(from: string): Error {
  return new PostgresSourceError(
    'PG_HISTORY_GONE',
    `The position ${from} is in the start snapshot, which was read from the table and is not in the log.`,
    "Read from earliest instead. To deliver the rows that are still in the table, use a new pipeline with start: 'snapshot'.",
  );
}

/** Positions only grow within one reader, so it cannot go back to the fork. */
export function passedFork(position: string, fork: Lsn): Error {
  return new PostgresSourceError(
    'PG_TIMELINE',
    `A failover discarded the log after ${formatLsn(fork)}, and the reader had reached ${position}. That part held no events.`,
    'Run the command again.',
    { position },
  );
}
