import { isDeepStrictEqual } from 'node:util';
import type { LogRelation, OffsetChange, Position } from '@strandline/core';
import {
  inLog,
  isRetryable,
  isSameLog,
  moveEarlierDeadLetters,
  PipelineError,
  relationTo,
  repairOf,
  repairPosition,
  replacing,
  type RepairPosition,
} from '@strandline/delivery';
import { HistoryNotes } from '../history/notes.js';
import { claimHistory } from '../history/open-history.js';
import { markOf, RepairPlan, type PlannedRow } from '../repair/plan.js';
import { IdJoin } from '../support/id-join.js';
import { distinct } from '../coverage/gaps.js';
import { CheckProgress } from './check-progress.js';
import { Comparison, missingRowOf, type Compared, type Restarted } from './comparison.js';
import { loadBaseline, loadOffset, type CheckedOffset, type VerifyContext } from './context.js';
import { ParkedKeys } from './parked-keys.js';
import { recordedRanges } from './recorded-ranges.js';
import { readAfter, readRemainingLog, type RemainingLog } from './remaining-log.js';
import type { MissingRow, VerifyOptions, VerifyReport } from './report.js';

export interface PlannedRepair {
  readonly found: VerifyReport;
  /** Where the saved offset is now; null if there is nothing to deliver. */
  readonly at: RepairPosition | null;
  /** The rows of a new plan. */
  readonly rows: number;
  /** An unfinished repair was found, and nothing was planned. */
  readonly continued: boolean;
}

export interface PlanRequest extends Pick<VerifyOptions, 'onMissing' | 'accept'> {
  /** Throws to refuse the repair. Called before anything is changed, and again if the log had to be restarted. */
  readonly approve: (compared: Compared, isAgain: boolean) => Promise<void>;
  /**
   * If it returns true, a lost log is restarted before the approval, and again given up after a refusal. That saves one of two
   * comparisons.
   */
  readonly mayRestartFirst?: (lost: RemainingLog) => Promise<boolean>;
  /** Called just before the offset leaves the watermark `after`. */
  readonly planned?: (rows: number, after: Position) => Promise<void>;
}

export interface LockedContext extends VerifyContext {
  /** Throws a transient error if another process may be repairing by now. */
  readonly confirmLock: () => Promise<void>;
}

/** One process at a time plans a repair, or they would replace each other's slot. */
export async function withRepairLock<T>(
  context: VerifyContext,
  work: (locked: LockedContext) => Promise<T>,
): Promise<T> {
  const lock = await context.recovery.lock?.();
  const confirmLock = async (): Promise<void> => {
    if ((await lock?.isHeld()) === false)
      throw new PipelineError(
        'VERIFY_UNAVAILABLE',
        'The connection that held the lock of the repair was closed. Nothing was delivered.',
        'Repair again.',
        { transient: true },
      );
  };
  try {
    return await work({ ...context, confirmLock });
  } finally {
    await lock?.release();
  }
}

/**
 * Stores the list of missing rows and moves the offset to its start, or finds an unfinished repair. The offset changes last,
 * atomically: after a crash before that, the gap is found again.
 */
export async function planRepair(
  context: LockedContext,
  { onMissing, accept, approve, planned, mayRestartFirst }: PlanRequest,
): Promise<PlannedRepair> {
  const plan = new RepairPlan(context.lists, context.pipeline);
  const progress = new CheckProgress(context);
  let comparison = new Comparison(context, { progress });
  // Each row that a comparison has found missing must be in the plan, unless it was deleted meanwhile.
  const expected = new IdJoin();
  let [mayBeUsed, isInterrupted] = [false, false];
  try {
    await plan.begin();
    const restarted = mayRestartFirst && (await restartIfLost(context, mayRestartFirst));
    let compared = await comparison.run(async (rows) => {
      await expected.addRows(deliverableIds(rows));
      await onMissing?.(rows);
    }, restarted);
    const { report: found, log } = compared;
    const unfinished = log.gap === null ? repairOf(log.offset.watermark) : null;
    if (unfinished !== null) return { found, at: unfinished, rows: 0, continued: true };
    if (accept === true && found.unknown > 0) await comparison.acceptUnknown();
    if (log.gap === null && found.missing === found.undeliverable) {
      await noteRepaired(context, compared, null);
      return { found, at: null, rows: 0, continued: false };
    }
    await approve(compared, false).catch(async (error: unknown) => {
      if (restarted !== undefined) await context.confirmLock().then(() => context.recovery.undoRestart?.());
      throw error;
    });
    await context.confirmLock();

    let { resume } = log;
    if (log.kept !== undefined) await changeLog(context, log.offset, log.kept.resume);
    if (resume === null) {
      resume = await changeLog(context, log.offset, null);
      // Rows that committed since the first comparison are not in the new log either.
      await comparison.close();
      comparison = new Comparison(context, { progress });
      const again = await comparison.run((rows) => expected.addRows(deliverableIds(rows)), {
        ...log,
        resume,
      });
      compared = { ...again, gapDoubts: distinct([...compared.gapDoubts, ...again.gapDoubts]) };
      await approve(compared, true);
    }
    const at = { plan: plan.id, row: 0, log: resume.watermark };
    const parked = await ParkedKeys.read(context, at.log);
    // Even an empty plan runs: the session that it needs records the new start in the history.
    const rows = await plan.write(plannedRows(context, comparison, expected, parked));
    // A row that has taken the id of a missing one since the comparison would have given the plan its own mark.
    if (rows > 0)
      await readAfter(context, resume, await context.outbox.logEnd(), (ids) =>
        expected.addKnown('delivered', ids),
      );
    const { pending, delivered: reused } = await expected.join(context.signal);
    if (reused > 0) throw idsReused();
    const ofLog = rows === 0 ? resume.completed : await recordedRanges(context, resume);
    const completed = [...parked.settled(at), ...ofLog];
    await context.confirmLock();
    await confirmOffset(context, log.offset);
    await noteRepaired(context, compared, plan.id);
    if (pending < expected.rows) await plan.noteDeletedRows(false);
    await parked.place(at, () => comparison.scan());
    await plan.finish(rows);
    mayBeUsed = true;
    await planned?.(rows, log.offset.watermark);
    await replaceOffset(context, log.offset, { ...resume, watermark: repairPosition(at), completed });
    await plan.removeOthers();
    return { found, at, rows, continued: false };
  } catch (error) {
    isInterrupted = context.signal.aborted || isRetryable(error);
    throw error;
  } finally {
    if (!isInterrupted) await progress.remove();
    await comparison.close();
    await expected.close();
    // The next repair removes it otherwise.
    if (!mayBeUsed) await plan.remove().catch(() => undefined);
  }
}

async function restartIfLost(
  context: LockedContext,
  mayRestart: (lost: RemainingLog) => Promise<boolean>,
): Promise<Restarted | undefined> {
  await loadOffset(context);
  await loadBaseline(context);
  const log = await readRemainingLog(context, null, () => Promise.resolve());
  if (log.gap?.kind !== 'lost' || log.resume !== null || !(await mayRestart(log))) return undefined;
  await context.confirmLock();
  return { ...log, resume: await changeLog(context, log.offset, null) };
}

function deliverableIds(rows: readonly MissingRow[]): string[] {
  return rows.filter(({ undeliverable }) => undeliverable === null).map(({ id }) => id);
}

async function* plannedRows(
  { config }: VerifyContext,
  comparison: Comparison,
  expected: IdJoin,
  parked: ParkedKeys,
): AsyncGenerator<readonly PlannedRow[]> {
  for await (const events of comparison.missingEvents()) {
    const rows = events
      .map((event) => ({ ...missingRowOf(event, config), mark: markOf(event) }))
      .filter(({ undeliverable }) => undeliverable === null);
    await expected.addKnown('pending', deliverableIds(rows));
    await parked.add(rows);
    yield rows;
  }
}

function idsReused(): Error {
  return new PipelineError(
    'VERIFY_UNAVAILABLE',
    'New rows took the ids of missing ones while the repair was planned. Nothing was delivered.',
    'Repair again.',
    { transient: true },
  );
}

/**
 * Moves the SQL store to a log that was kept, or else begins a new one. The old log is related to it first, because the
 * old slot is the evidence of a restore.
 */
async function changeLog(
  context: VerifyContext,
  offset: CheckedOffset,
  kept: OffsetChange | null,
): Promise<OffsetChange> {
  const { config, source, recovery, deadLetters, pipeline, signal, log } = context;
  const opening = { pipeline, signal, log };
  const relation = await relationTo(source, opening, offset, offset.identity);
  const resume = kept ?? { ...(await recovery.restart()), completed: [] };
  if (context.refuted) await (await HistoryNotes.read(context.lists, pipeline)).setRefuted(resume);
  if (relation.kind === 'same') return resume;
  const state = await source.inspect(opening);
  const compare = state.compare.bind(state);
  await moveEarlierDeadLetters(deadLetters, { pipeline, relation, compare, signal });
  const recorded = await config.history.store.state(pipeline);
  await claimHistory(
    config.history,
    { pipeline, epoch: recorded?.epoch ?? 0 },
    {
      identity: resume.identity,
      compare,
      marks: [inLog(offset)],
      // A store that has gone back may still be on the log before the offset's.
      relationTo: ({ identity }): Promise<LogRelation> =>
        Promise.resolve(isSameLog(identity, offset.identity, 'any') ? relation : { kind: 'unrelated' }),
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

/** A plan that can no longer be used must not replace the notes of one that another process has begun meanwhile. */
async function confirmOffset({ offsets, pipeline }: VerifyContext, { saved }: CheckedOffset): Promise<void> {
  if (!isDeepStrictEqual(await offsets.load(pipeline), saved)) throw offsetMoved(pipeline);
}

async function replaceOffset(
  { offsets, pipeline }: VerifyContext,
  { saved }: CheckedOffset,
  { identity, watermark, completed }: OffsetChange,
): Promise<void> {
  const by = { identity: replacing(saved, identity), watermark, completed };
  if ((await offsets.replace(pipeline, saved, by)) !== 'replaced') throw offsetMoved(pipeline);
}

function offsetMoved(pipeline: string): Error {
  return new PipelineError(
    'PIPELINE_OFFSET_MOVED',
    `The offset of the pipeline ${pipeline} changed while the repair was planned. Nothing was delivered.`,
    'Stop all of its processes, and repair again.',
  );
}
