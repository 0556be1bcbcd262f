import type { Offset, OffsetChange, Position } from '@strandline/core';
import { RepairPlan } from '../repair/plan.js';
import { parseRepairPosition, repairPosition, type RepairPosition } from '../support/repair-position.js';
import { pipelineError } from '../support/errors.js';
import { Comparison, deadLetterPages } from './comparison.js';
import type { VerifyContext } from './context.js';
import type { RepairOptions, VerifyReport } from './report.js';

export interface PlannedRepair {
  readonly found: VerifyReport;
  /** Where the saved offset is now; null if there is nothing to deliver. */
  readonly at: RepairPosition | null;
  /** An unfinished repair was found, and nothing was planned. */
  readonly continued: boolean;
}

/**
 * Stores the list of missing rows and moves the offset to its start, or finds an unfinished repair. The offset changes last,
 * atomically: after a crash before that, the gap is found again.
 *
 * @param mustNotRun throws while a process runs the pipeline
 */
export async function planRepair(
  context: VerifyContext,
  { onMissing, review = refuseUnusable }: RepairOptions,
  mustNotRun: () => Promise<void>,
): Promise<PlannedRepair> {
  let comparison = new Comparison(context);
  try {
    const { report: found, log } = await comparison.run(onMissing);
    const unfinished = log.gap === null ? parseRepairPosition(log.offset.watermark) : null;
    if (unfinished !== null) return { found, at: unfinished, continued: true };
    if (log.gap === null && found.missing === found.undeliverable)
      return { found, at: null, continued: false };
    await mustNotRun();
    await review(found);
    // The review may have taken long.
    await mustNotRun();
    let { resume } = log;
    if (resume === null) {
      resume = { ...(await context.recovery.restart()), completed: [] };
      // Rows that committed since the first comparison are not in the new log either.
      await comparison.close();
      comparison = new Comparison(context);
      await comparison.run(undefined, { ...log, resume });
    }
    const plan = new RepairPlan(context.lists, context.pipeline);
    const at = { plan: plan.id, row: 0, log: resume.watermark };
    // Also an empty plan runs: the session that it needs records the new start in the history.
    await plan.write(deliverableIds(comparison));
    if (log.gap?.kind === 'unusable') await moveDeadLetters(context, at);
    await replaceOffset(context, log.offset, { ...resume, watermark: repairPosition(at) });
    await plan.removeOthers();
    return { found, at, continued: false };
  } finally {
    await comparison.close();
  }
}

async function* deliverableIds(comparison: Comparison): AsyncGenerator<readonly string[]> {
  for await (const rows of comparison.missing())
    yield rows.filter(({ undeliverable }) => undeliverable === null).map(({ id }) => id);
}

/**
 * A key counts as parked from the position of its first dead letter. A position of another log may seem to lie ahead, and
 * the key's new events would then overtake its dead letters. These get a position that precedes every log.
 */
async function moveDeadLetters(context: VerifyContext, at: RepairPosition): Promise<void> {
  const { source, pipeline, signal, log, deadLetters } = context;
  const state = await source.inspect({ pipeline, signal, log });
  const precedesLog = (position: Position): boolean => {
    try {
      return state.compare(position, at.log) < 0;
    } catch {
      return false;
    }
  };
  for await (const letters of deadLetterPages(context)) {
    const ids = letters.filter(({ event }) => !precedesLog(event.position)).map(({ id }) => id);
    if (ids.length > 0) await deadLetters.reposition?.(pipeline, ids, repairPosition(at));
  }
}

async function replaceOffset(
  { offsets, pipeline }: VerifyContext,
  read: Offset,
  by: OffsetChange,
): Promise<void> {
  const { identity, watermark, completed } = by;
  if ((await offsets.replace(pipeline, read, { identity, watermark, completed })) === 'replaced') return;
  throw pipelineError(
    'PIPELINE_OFFSET_MOVED',
    `The offset of the pipeline ${pipeline} changed while the repair was planned. Nothing was delivered.`,
    'Stop all of its processes, and repair again.',
  );
}

function refuseUnusable({ gap }: VerifyReport): void {
  if (gap?.kind !== 'unusable') return;
  throw pipelineError(
    'VERIFY_CONFIRMATION',
    `The repair would give up the unread log (${gap.code}): ${gap.problem}`,
    'Check that this is the right database, and pass a review function to confirm.',
  );
}
