import {
  advise,
  asSentence,
  COPY,
  gapRemedy,
  joined,
  question,
  resetting,
  strandline,
  type GapWays,
  type Remedy,
} from '@strandline/core';

const SNAPSHOT =
  "start once with start: 'snapshot', which delivers every row that is still in the table, including those already handled.";

/** The steps for any gap that neither the binlog nor a repair can fill. */
export const REREAD = advise`run ${strandline('offsets', 'reset')}, and ${SNAPSHOT}`;

export const RESNAPSHOT = asSentence(REREAD);

/** For a gap in the log: the repair, or else the snapshot. */
export function recover(ways: Omit<GapWays, 'reread' | 'firstRead'> = {}): Remedy {
  return gapRemedy({ ...ways, reread: REREAD, firstRead: { remedy: SNAPSHOT } });
}

/** For a gap that would recur unless its cause is corrected first. */
export function recoverAfter(correction: string): Remedy {
  return recover({ around: (steps) => joined([correction, advise`Then ${steps}`]) });
}

/** Galera numbers the GTIDs of its own domain alike on all nodes, and a node's local transactions must stay out of it. */
export const SHARE_GTIDS =
  'To let any node continue a position, start all nodes with wsrep_gtid_mode = ON, log_slave_updates = ON, the same wsrep_gtid_domain_id, and a gtid_domain_id of their own.';

export const LOG_OTHER_NODES = 'Start every Galera node with log_slave_updates = ON.';

/** The command that moves the offset to a position, `earliest` or `now`. */
export function setOffset(position: string): Remedy {
  return strandline('offsets', 'set', position);
}

/** The steps for a lost offset. */
export const DELIVER_BINLOG = advise`run ${setOffset('earliest')}, which delivers everything in the binlog again.`;

export function afterLostOffset(pipeline: string): Remedy {
  return question(
    'Is the offset lost, or in another Redis or directory?',
    ['it is in another one', 'go back to that one.'],
    ['it is lost, and the binlog has every unhandled event', DELIVER_BINLOG],
    ['it is lost, and the binlog was purged or a start snapshot had not finished', SNAPSHOT],
    [COPY, resetting(pipeline)],
  );
}

/** A sentence to append to the description of a gap. */
export function completeUpTo(position = ''): string {
  return position === '' ? '' : ` The last position known to be complete is '${position}'.`;
}

/** For a doubt that a comparison with the table has not settled. */
export const REPAIR_ROWS = advise`If the pipeline has a history, run ${strandline('verify', '--repair')} to deliver any rows that are missing.`;
