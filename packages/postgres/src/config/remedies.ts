import {
  advise,
  asSentence,
  gapRemedy,
  givingUp,
  strandline,
  type GapWays,
  type Remedy,
} from '@strandline/core';

// The ways to continue after a gap. Every error about one prints the same commands, and tests run them.

const RESET = strandline('offsets', 'reset');
const SNAPSHOT = advise`run ${RESET}, and start with start: 'snapshot', which delivers every row that is still in the table, including those already handled.`;

export function dropStatement(slot: string): string {
  return `\`select pg_drop_replication_slot('${slot}');\``;
}

/**
 * Reads the table again. It cannot bring back rows that were deleted.
 *
 * @param slot null if the server does not have it
 */
export function reread(slot: string | null): Remedy {
  return slot === null
    ? SNAPSHOT
    : givingUp(
        advise`drop the slot with ${dropStatement(slot)}, ${SNAPSHOT}`,
        'the unread events whose rows have been deleted',
      );
}

/** For a start snapshot that cannot go on. A repair, or resuming at the slot, would skip the rest of it. */
export function snapshotRemedy(slot: string | null): Remedy {
  return asSentence(reread(slot));
}

/** The repair, or else the snapshot. */
export function recover(slot: string | null, ways: Omit<GapWays, 'reread'> = {}): Remedy {
  const drop = slot === null ? '' : `drop the slot with ${dropStatement(slot)}, `;
  const withoutTable = givingUp(advise`${drop}run ${RESET}, and start the pipeline.`, 'the unread messages');
  return gapRemedy({ ...ways, reread: reread(slot), withoutTable });
}

/** Continues from the slot. The reset discards completed ranges, which could cover new rows in a different history. */
export const RESUME_AT_SLOT = advise`run ${RESET} and then ${strandline('offsets', 'set', 'earliest')}, which delivers everything that the slot holds, and can repeat events.`;

/** A gap in a reader's range does not affect the pipeline's offset, so this remedy does not reset it. */
export const READ_LATER = advise`The log cannot be read across this point. Read from a later position, or from now. A rebuild needs every event, so for that, first run ${strandline('verify', '--repair')}.`;
