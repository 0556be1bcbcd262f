import type { OffsetChange, OffsetSeed, Position } from '@strandline/core';
import { PipelineError, repairOf } from '@strandline/delivery';
import type { Doubt } from '../history/notes.js';
import { rowsWithIds } from '../history/recorded-rows.js';
import { deletedRows, RepairPlan } from '../repair/plan.js';
import { StartPlan } from '../repair/start-plan.js';
import type { VerifyContext } from './context.js';

/**
 * If the offset lies in a repair, the ids of the plan's rows after it, in pages. If the log has a new gap, those rows
 * count as missing again instead of pending.
 */
export async function* unfinishedRepair(
  { lists, pipeline }: VerifyContext,
  { watermark }: OffsetSeed,
): AsyncGenerator<readonly string[]> {
  const at = repairOf(watermark);
  if (at !== null) yield* new RepairPlan(lists, pipeline, at.plan).remaining(at);
}

/** The doubt for a row that an unfinished repair has yet to deliver, and that is gone. The repair notes it only when it gets there. */
export async function deletedAhead(context: VerifyContext, { watermark }: OffsetSeed): Promise<Doubt | null> {
  const { lists, history, outbox, pipeline } = context;
  const at = repairOf(watermark);
  // The entries of `startFrom` need no rows.
  if (at === null || (await StartPlan.load(lists, pipeline))?.note.plan === at.plan) return null;
  for await (const ids of new RepairPlan(lists, pipeline, at.plan).remaining(at))
    for await (const [rows, from] of rowsWithIds(outbox, ids)) {
      const gone = ids.filter((_, index) => rows[index - from] === null);
      // The offset lags behind the handler, and a delivered row may be deleted.
      const recorded = await history.lookUp(pipeline, gone);
      const lost = gone.find((id) => recorded.get(id)?.pending !== false);
      if (lost !== undefined) return deletedRows(lost);
    }
  return null;
}

/**
 * The ids of the recorded events that an unfinished repair would deliver again, because they are not settled in the offset.
 *
 * Suppose that the repair was to repeat a key's events 1 and 2, because the offset had gone back, or a crash had come before it
 * was saved. It delivers 1, and then the log is lost again. The history has both as settled, but the next repair must still
 * deliver 2, or the key would end on 1.
 */
export async function unrepeatedIds(
  context: VerifyContext,
  offset: OffsetChange,
): Promise<ReadonlySet<string>> {
  const found = new Set<string>();
  const at = repairOf(offset.watermark);
  if (at === null) return found;
  const rowOf = (position: Position): number => repairOf(position)?.row ?? Infinity;
  const settled = offset.completed.map(({ first, last }) => [rowOf(first), rowOf(last)] as const);
  const isSettled = (row: number): boolean => settled.some(([first, last]) => first <= row && row <= last);
  let { row } = at;
  try {
    for await (const ids of unfinishedRepair(context, offset)) {
      const recorded = await context.history.lookUp(context.pipeline, ids);
      for (const id of ids) {
        row += 1;
        if (recorded.has(id) && !isSettled(row)) found.add(id);
      }
    }
  } catch (error) {
    // A lost plan must not fail the comparison, because repairing the gap is also the remedy for that.
    if (!(error instanceof PipelineError) || error.code !== 'VERIFY_PLAN_LOST') throw error;
  }
  return found;
}
