import { advise, givingUp, strandline, type Remedy } from '@strandline/core';
import type { Doubt } from '../history/notes.js';
import type { OpenGap } from '../coverage/gaps.js';
import type { LogGap } from './report.js';
import type { RowCheck } from './row-check.js';

/**
 * The facts that a comparison has found, from which this file derives its doubts and risks. A _doubt_ is a reason why
 * events may be lost even after a repair. A _risk_ is a harm that the repair itself may do, such as delivering a row
 * out of order, and needs an operator's confirmation.
 */
export interface Findings {
  readonly gap: LogGap | null;
  /** The gap ends in a log that can be continued, although it is another server's. */
  readonly isKept: boolean;
  readonly gaps: readonly OpenGap[];
  /** Rows of a gap may be among those that count as older than the history. */
  readonly isBaselineUnsure: boolean;
  /**
   * The comparison of the recorded rows' contents. Null if it was not made, as when there is no gap and no commit was
   * lost.
   */
  readonly check: RowCheck | null;
  /**
   * There are signs that rows get deleted. They lead to a doubt only if none of the recorded rows is still in the
   * table.
   */
  readonly looksEmptied: boolean;
  readonly isRetyped: boolean;
  readonly isRenamed: boolean;
  /** The pipeline has not finished its `startFrom` events, and a repair would replace the rest of them. */
  readonly abandonsStart: boolean;
  /** There is a gap, and the table has rows that no repair can find. */
  readonly hasRowsWithoutId: boolean;
  /** There is a gap, and the source reads logical messages too. */
  readonly hasMessages: boolean;
  /** The id of a missing row that may be older than delivered events of its key. */
  readonly late: string | null;
  /** The id of a missing row that may be newer than events of its key that wait in the log. */
  readonly early: string | null;
  /** The number of missing rows that differ from their records. */
  readonly changed: number;
  /** The log does not continue the offset, and the SQL store has gone back in time, with the history. */
  readonly hasGoneBack: boolean;
  /** Why new rows may have the idempotency keys of lost events, although no record shows that. */
  readonly lostIds: Doubt | null;
  /** The address from which the offset was last saved, if the log does not continue it and the config has another. */
  readonly savedFrom: string | null;
  /** Why whole tables may be missing from the scan. */
  readonly hidden: string | null;
}

export const CHANGED_IDS: Doubt = {
  code: 'changed-ids',
  problem:
    'The type of the id column or the name of a table has changed, so the rows that existed then cannot be matched with the history.',
};

const RENUMBER = advise`If some are still unhandled, give them and all later unhandled rows new ids in the same order, and run ${strandline('verify', '--repair', '--accept')}.`;

/**
 * The doubt for rows that may be new although their ids are recorded. A repair leaves them out, because it cannot tell
 * them from the old rows, which it would repeat.
 */
export function unsureRows(example: string): Doubt {
  return {
    code: 'reused-ids',
    problem:
      `Ids may have been reused, and rows such as ${example} cannot be told from the earlier events that had their ids. They count as delivered, so a repair leaves them out. ` +
      RENUMBER.remedy,
  };
}

/** The operator's answer that the changed rows are the recorded events. With their number, it covers no row that changes later. */
export function acceptingChanged(rows: number): Remedy {
  return givingUp(
    advise`run ${strandline('verify', '--accept-changed', String(rows))} first.`,
    'any new event among them',
  );
}

/** Why the rows of the table may not be all the events of a gap. */
export function gapDoubts({
  gaps,
  isBaselineUnsure,
  check,
  looksEmptied,
  isRetyped,
  hasRowsWithoutId,
  hasMessages,
  lostIds,
}: Findings): readonly Doubt[] {
  const doubts: Doubt[] = lostIds === null ? [] : [lostIds];
  const deletes = check !== null && (check.counts.deleted > 0 || check.mayHaveAgedOut);
  const keepsNone = check?.counts.kept === 0 && (looksEmptied || check.reused.size > 0);
  if (!isRetyped && (deletes || keepsNone)) {
    const evidence = deletes
      ? 'rows get deleted from the outbox'
      : 'nothing shows that the outbox keeps its rows';
    doubts.push({
      code: 'deleted-rows',
      problem: `Part of the log was never read, and ${evidence}. Events whose rows were deleted are lost, and cannot be listed.`,
    });
  }
  if (check !== null && check.unsure !== null) doubts.push(unsureRows(check.unsure));
  if (isBaselineUnsure || gaps.some(({ isHidden }) => isHidden)) {
    doubts.push({
      code: 'unrecorded',
      problem:
        'Part of the log was never read, and its rows cannot be told from those that are older than the history.',
    });
  }
  if (check?.lacksRepeats === true) {
    doubts.push({
      code: 'unrecorded',
      problem:
        'The offset had gone back to events whose history has expired, and the log was lost before all of them were repeated. Keys may have ended on an old event.',
    });
  }
  if (hasMessages) {
    doubts.push({
      code: 'unrecorded',
      problem: 'Part of the log was never read. Any logical messages in it are lost, and cannot be listed.',
    });
  }
  if (hasRowsWithoutId) {
    doubts.push({
      code: 'missing-ids',
      problem:
        'Part of the log was never read, and the outbox has rows without an id, which a repair cannot deliver. Give them ids, or delete them.',
    });
  }
  return doubts;
}

export function risksOf(
  {
    gap,
    isKept,
    late,
    early,
    changed,
    isRetyped,
    isRenamed,
    hidden,
    abandonsStart,
    check,
    hasGoneBack,
    lostIds,
    savedFrom,
  }: Findings,
  missing: number,
): readonly string[] {
  const risks: readonly (string | false)[] = [
    gap?.kind === 'unusable' &&
      (isKept
        ? `It moves the pipeline to this database for good (${gap.code}), and continues from the slot that is there.`
        : `It gives up the unread log (${gap.code}) from the gap on. Events there whose rows were deleted will be lost.`),
    savedFrom !== null &&
      `It takes the offset from another server (${savedFrom}). If that one is the primary now, do not repair here, but correct the URL.`,
    hasGoneBack &&
      'A failover or restore has lost commits, so it may deliver rows that were delivered before.',
    lostIds !== null && `It may deliver new rows under used idempotency keys. ${lostIds.problem}`,
    abandonsStart &&
      'It gives up the rest of the startFrom history, and with it the commit order and the events whose rows are gone. To keep both, clear the projection and start the pipeline under a new name instead.',
    hidden !== null && (gap !== null || missing > 0) && `It may leave out whole tables. ${hidden}`,
    late !== null && `It may deliver rows after newer events of their keys, such as row ${late}.`,
    early !== null &&
      `It may deliver rows out of order with events of their keys that wait in the log, such as row ${early}.`,
    typeof check?.unsure === 'string' &&
      missing > 0 &&
      `It may deliver rows before earlier ones of their keys, which it leaves out. ${unsureRows(check.unsure).problem}`,
    changed > 0 &&
      `It delivers the rows that differ from their records (${String(changed)}) as new events, with new idempotency keys. That is right if their ids were reused. If they are the recorded events, and were only updated or reformatted, ${acceptingChanged(changed).remedy}`,
    (isRetyped || isRenamed) &&
      missing > 0 &&
      'The type of the id column or the name of a table has changed, so it delivers earlier rows again under new idempotency keys.',
  ];
  return risks.filter((risk) => risk !== false);
}
