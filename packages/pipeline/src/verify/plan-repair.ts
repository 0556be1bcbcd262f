import type { LogRelation, OffsetChange } from '@strandline/core';
import { moveEarlierLetters } from '../checkpoint/earlier-letters.js';
import { replacing } from '../checkpoint/fields.js';
import { relationTo } from '../history/generations.js';
import { HistoryNotes } from '../history/notes.js';
import { claimHistory } from '../history/open-history.js';
import { RepairPlan } from '../repair/plan.js';
import { pipelineError } from '../support/errors.js';
import {
  inLog,
  parseRepairPosition,
  repairPosition,
  type RepairPosition,
} from '../support/repair-position.js';
import { Comparison, type Compared } from './comparison.js';
import type { CheckedOffset, VerifyContext } from './context.js';
import { distinct } from './gaps.js';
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
  { onMissing, accept, review = refuseRisks }: RepairOptions,
  mustNotRun: () => Promise<void>,
): Promise<PlannedRepair> {
  let comparison = new Comparison(context);
  try {
    let compared = await comparison.run(onMissing);
    const { report: found, log } = compared;
    const unfinished = log.gap === null ? parseRepairPosition(log.offset.watermark) : null;
    if (unfinished !== null) return { found, at: unfinished, continued: true };
    if (accept === true && found.unknown > 0) await comparison.acceptUnknown();
    if (log.gap === null && found.missing === found.undeliverable) {
      await noteRepaired(context, compared, null);
      return { found, at: null, continued: false };
    }
    await mustNotRun();
    await review(found);
    // The review may have taken long.
    await mustNotRun();

    let { resume } = log;
    if (resume === null) {
      resume = await restartLog(context, log.offset);
      // Rows that committed since the first comparison are not in the new log either.
      await comparison.close();
      comparison = new Comparison(context);
      const again = await comparison.run(undefined, { ...log, resume });
      compared = { ...again, gapDoubts: distinct([...compared.gapDoubts, ...again.gapDoubts]) };
    }
    const plan = new RepairPlan(context.lists, context.pipeline);
    const at = { plan: plan.id, row: 0, log: resume.watermark };
    // Also an empty plan runs: the session that it needs records the new start in the history.
    await plan.write(deliverableIds(comparison));
    await noteRepaired(context, compared, plan.id);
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

/** Begins a new log. The old one is related to it first, because the old slot is the evidence of a restore. */
async function restartLog(context: VerifyContext, offset: CheckedOffset): Promise<OffsetChange> {
  const { config, source, recovery, deadLetters, pipeline, signal, log } = context;
  const opening = { pipeline, signal, log };
  const relation = await relationTo(source, opening, offset, offset.identity);
  const resume = { ...(await recovery.restart()), completed: [] };
  if (relation.kind === 'same') return resume;
  const state = await source.inspect(opening);
  const compare = state.compare.bind(state);
  await moveEarlierLetters(deadLetters, { pipeline, relation, compare, signal });
  const recorded = await config.history.store.state(pipeline);
  await claimHistory(
    config.history,
    { pipeline, epoch: recorded?.epoch ?? 0 },
    {
      identity: resume.identity,
      compare,
      marks: [inLog(offset)],
      relationTo: (): Promise<LogRelation> => Promise.resolve(relation),
    },
  );
  return resume;
}

/** A gap counts as repaired only once the rows of this plan are in the history. */
async function noteRepaired(
  { lists, pipeline }: VerifyContext,
  { log, gaps, gapDoubts: doubts }: Compared,
  plan: string | null,
): Promise<void> {
  const notes = await HistoryNotes.read(lists, pipeline);
  for (const { name, endsAt } of gaps)
    await notes.setGap(name, { state: 'repaired', plan, doubts, ...(endsAt !== undefined && { endsAt }) });
  const followsGap = log.gap !== null || gaps.some(({ endsAt }) => endsAt !== undefined);
  if (plan !== null) await notes.setGap(plan, { state: 'repaired', plan, doubts: followsGap ? doubts : [] });
}

async function replaceOffset(
  { offsets, pipeline }: VerifyContext,
  { saved }: CheckedOffset,
  by: OffsetChange,
): Promise<void> {
  const { identity, watermark, completed } = by;
  if (
    (await offsets.replace(pipeline, saved, {
      identity: replacing(saved, identity),
      watermark,
      completed,
    })) === 'replaced'
  )
    return;
  throw pipelineError(
    'PIPELINE_OFFSET_MOVED',
    `The offset of the pipeline ${pipeline} changed while the repair was planned. Nothing was delivered.`,
    'Stop all of its processes, and repair again.',
  );
}

function refuseRisks({ gap, risks }: VerifyReport): void {
  if (risks.length === 0) return;
  throw pipelineError(
    'VERIFY_CONFIRMATION',
    `The repair needs confirmation. ${[...risks, ...(gap?.kind === 'unusable' ? [gap.problem] : [])].join(' ')}`,
    'Check that this is the right database, and pass a review function to confirm.',
  );
}
