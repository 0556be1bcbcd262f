import type { OffsetChange, OffsetSeed, Position } from '@strandline/core';
import { PipelineError, repairOf } from '@strandline/delivery';
import { planOf } from '../history/spans.js';
import type { Timeline } from '../history/timeline.js';
import { RepairPlan } from '../repair/plan.js';
import type { VerifyContext } from './context.js';

/** The ids of the rows that follow the offset in its repair, in pages. After a gap, those rows are missing again. */
export async function* unfinishedRepair(
  { lists, pipeline }: VerifyContext,
  { watermark }: OffsetSeed,
): AsyncGenerator<readonly string[]> {
  const at = repairOf(watermark);
  if (at !== null) yield* new RepairPlan(lists, pipeline, at.plan).remaining(at);
}

/**
 * Those of them that are not settled, and that the history has only from before the repair. If the offset had gone back, the repair
 * was to repeat them, and it may have repeated an earlier event of their key already.
 */
export async function unrepeatedIds(
  context: VerifyContext,
  offset: OffsetChange,
  timeline: Timeline | null,
): Promise<ReadonlySet<string>> {
  const found = new Set<string>();
  const at = repairOf(offset.watermark);
  if (at === null) return found;
  const own = timeline?.steps.find(({ span }) => planOf(span) === at.plan)?.span.id ?? NaN;
  const rowOf = (position: Position): number => repairOf(position)?.row ?? Infinity;
  const settled = offset.completed.map(({ first, last }) => [rowOf(first), rowOf(last)] as const);
  const isSettled = (row: number): boolean => settled.some(([first, last]) => first <= row && row <= last);
  let { row } = at;
  try {
    for await (const ids of unfinishedRepair(context, offset)) {
      const recorded = await context.history.lookUp(context.pipeline, ids);
      for (const id of ids) {
        row += 1;
        if (recorded.get(id)?.spans.includes(own) === false && !isSettled(row)) found.add(id);
      }
    }
  } catch (error) {
    // The repair of the gap is also the remedy for a lost plan.
    if (!(error instanceof PipelineError) || error.code !== 'VERIFY_PLAN_LOST') throw error;
  }
  return found;
}
