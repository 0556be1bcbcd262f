import { isDeepStrictEqual } from 'node:util';
import type { OffsetChange, Position } from '@strandline/core';
import {
  inLog,
  isRetryable,
  PipelineError,
  repairOf,
  repairPosition,
  replacing,
  saveMove,
  type RepairPosition,
} from '@strandline/delivery';
import { HistoryNotes } from '../history/notes.js';
import type { GapNote } from '../ledger/records.js';
import { plannedRowChecksum, RepairPlan, type PlannedRow } from '../repair/plan.js';
import { IdJoin } from '../support/id-join.js';
import { distinct } from '../coverage/gaps.js';
import { changeLog, restartIfLost } from './change-log.js';
import { CheckProgress } from './check-progress.js';
import { Comparison, missingRowOf, type Compared, type Restarted } from './comparison.js';
import { loadOffset, type CheckedOffset, type LockedContext, type VerifyContext } from './context.js';
import { ParkedKeys } from './parked-keys.js';
import { recordedRanges } from './recorded-ranges.js';
import { readAfter, type RemainingLog } from './remaining-log.js';
import type { MissingRow, VerifyOptions, VerifyReport } from './report.js';

export interface PlannedRepair {
  readonly found: VerifyReport;
  /** Where the saved offset is now; null if there is nothing to deliver. */
  readonly at: RepairPosition | null;
  /** The rows of a new plan. */
  readonly rows: number;
  /** An unfinished repair was found, and nothing was planned. */
  readonly continued: boolean;
  /** Whether the plan comes from a comparison of only the recent rows. */
  readonly isBounded?: boolean;
}

export interface PlanRequest extends Pick<VerifyOptions, 'onMissing' | 'accept'> {
  /** Throws to refuse the repair. Called before anything is changed, and again if the log had to be restarted. */
  readonly approve: (compared: Compared, isAgain: boolean) => Promise<void>;
  /**
   * If this returns true, a new log is begun in place of the lost one before the approval, and is given up again after
   * a refusal. The table is then compared once instead of twice.
   */
  readonly mayRestartFirst?: (lost: RemainingLog) => Promise<boolean>;
  /** Called just before the offset leaves the watermark `after`. */
  readonly planned?: (rows: number, after: Position) => Promise<void>;
}

/**
 * Stores the list of missing rows and moves the offset to its start, or finds an unfinished repair.
 *
 * It writes to the source, the SQL store and the offset store, which share no transaction. The invariant is that the offset changes
 * last, in one write, and only when everything that it depends on is stored. After a crash before that, the gap is found again.
 *
 * | Phase         | Writes                                                    | A crash in it leaves                                |
 * | ------------- | --------------------------------------------------------- | --------------------------------------------------- |
 * | `compare`     | the plan's empty note; the new log, if it may start first | a note that the next repair removes                 |
 * | `approve`     | nothing; a refusal gives that new log up again            | the same                                            |
 * | `continueLog` | the new log; dead letters and spans, moved before it      | a log that does not continue the offset: still a gap |
 * | `list`        | the plan's pages                                          | a plan without a size, which no start uses          |
 * | `note`        | the gap's note, the order of parked keys, the plan's size | a gap that is `planned`, and so is looked into again |
 * | `commit`      | the offset                                                | a repair that any process can deliver               |
 *
 * For example, the offset is at row 2, the slot is lost, and the table has 3 and 4. While they are compared, 5 commits. The new slot
 * begins after it, so `continueLog` compares again, and the plan is 3, 4, 5. The offset moves to row 0 of that plan, with the slot's start.
 */
export async function planRepair(context: LockedContext, request: PlanRequest): Promise<PlannedRepair> {
  const planner = new Planner(context, request);
  let isInterrupted = false;
  try {
    const first = await planner.compare();
    const { report: found, log } = first;
    const unfinished = log.gap === null ? repairOf(log.offset.watermark) : null;
    if (unfinished !== null) return { found, at: unfinished, rows: 0, continued: true };
    if (request.accept === true && found.unknown > 0) await planner.comparison.acceptUnknown();
    if (log.gap === null && found.missing === found.undeliverable && context.isStoreLost !== true) {
      await noteGaps(context, first, null);
      return { found, at: null, rows: 0, continued: false };
    }
    await planner.approve(first);
    const { compared, resume } = await planner.continueLog(first);
    const listed = await planner.list(log.offset, resume);
    await planner.note(log.offset, compared, listed);
    await planner.commit(log.offset, listed);
    return {
      found,
      at: listed.at,
      rows: listed.rows,
      continued: false,
      isBounded: planner.comparison.isBounded,
    };
  } catch (error) {
    isInterrupted = context.signal.aborted || isRetryable(error);
    throw error;
  } finally {
    await planner.close(isInterrupted);
  }
}

/** Moves the offset to a repair without rows, so that a pipeline whose SQL store was lost can read its log before it repairs. */
export async function planEmptyRepair(context: LockedContext, planned: () => Promise<void>): Promise<void> {
  const { lists, pipeline } = context;
  const before = await loadOffset(context);
  const plan = new RepairPlan(lists, pipeline);
  await plan.begin();
  await (
    await HistoryNotes.read(lists, pipeline)
  ).setGap(plan.id, { state: 'compared', plan: plan.id, doubts: [] });
  await plan.finish(0);
  await planned();
  const watermark = repairPosition({ plan: plan.id, row: 0, log: before.watermark });
  await replaceOffset(context, before, { ...before, watermark });
}

interface Listed {
  readonly at: RepairPosition;
  readonly rows: number;
  /** The offset at which the repair begins. */
  readonly offset: OffsetChange;
  readonly parked: ParkedKeys;
  /** Some missing rows were deleted before they could be listed. */
  readonly lacksRows: boolean;
}

/** The phases of `planRepair`. */
class Planner {
  comparison: Comparison;
  readonly #context: LockedContext;
  readonly #request: PlanRequest;
  readonly #plan: RepairPlan;
  readonly #progress: CheckProgress;
  /** Each row that a comparison has found missing must be in the plan, unless it was deleted meanwhile. */
  readonly #expected = new IdJoin();
  #restarted: Restarted | undefined;
  #hasNewLog = false;
  #mayBeUsed = false;

  constructor(context: LockedContext, request: PlanRequest) {
    this.#context = context;
    this.#request = request;
    this.#plan = new RepairPlan(context.lists, context.pipeline);
    this.#progress = new CheckProgress(context);
    this.comparison = new Comparison(context, { progress: this.#progress });
  }

  async compare(): Promise<Compared> {
    const { mayRestartFirst, onMissing } = this.#request;
    await this.#plan.begin();
    this.#restarted = mayRestartFirst && (await restartIfLost(this.#context, mayRestartFirst));
    return this.comparison.run(async (rows) => {
      await this.#expected.addRows(deliverableIds(rows));
      await onMissing?.(rows);
    }, this.#restarted);
  }

  async approve(compared: Compared): Promise<void> {
    const { confirmLock, recovery } = this.#context;
    await this.#request.approve(compared, false).catch(async (error: unknown) => {
      if (this.#restarted !== undefined) await confirmLock().then(() => recovery.undoRestart());
      throw error;
    });
    await confirmLock();
  }

  /** Finds where the log continues: at the offset, at the oldest position that is left, or on a new slot. */
  async continueLog(first: Compared): Promise<{ compared: Compared; resume: OffsetChange }> {
    const { log } = first;
    this.#hasNewLog = log.resume === null || this.#restarted !== undefined;
    if (log.kept !== undefined) await changeLog(this.#context, log.offset, log.kept.resume);
    if (log.resume !== null) return { compared: first, resume: log.resume };
    const resume = await changeLog(this.#context, log.offset, null);
    // Rows that committed since the first comparison are not in the new log either.
    await this.comparison.close();
    this.comparison = new Comparison(this.#context, { progress: this.#progress });
    const again = await this.comparison.run((rows) => this.#expected.addRows(deliverableIds(rows)), {
      ...log,
      resume,
    });
    // Those rows are not of an earlier gap, so no recorded event is newer.
    const isLate = first.isLate && again.isLate;
    const compared = { ...again, isLate, gapDoubts: distinct([...first.gapDoubts, ...again.gapDoubts]) };
    await this.#request.approve(compared, true);
    return { compared, resume };
  }

  async list(before: CheckedOffset, resume: OffsetChange): Promise<Listed> {
    const [context, expected] = [this.#context, this.#expected];
    const at = { plan: this.#plan.id, row: 0, log: resume.watermark };
    const parked = await ParkedKeys.read(
      context,
      at.log,
      this.comparison.missing(),
      this.comparison.mayBeReused,
    );
    // Even an empty plan is stored and run, because its session records the new start of the log in the history.
    const rows = await this.#plan.write(plannedRows(context, this.comparison, expected, parked));
    // If a new row has taken the id of a missing one since the comparison, the plan has the new row's checksum, and
    // delivery would not notice the change. The log has the new row's insert, so it is searched for the missing ids.
    if (rows > 0) await readAfter(context, resume, (ids) => expected.addKnown('delivered', ids));
    const { pending, delivered: reused } = await expected.join(context.signal);
    if (reused > 0) throw idsReused();
    const isNewServer = resume.completed.length > 0 && (await context.recovery.isUnproven(inLog(before)));
    const checked = isNewServer ? inLog(before.saved ?? before) : null;
    const ofLog =
      rows === 0 && !isNewServer ? resume.completed : await recordedRanges(context, resume, checked);
    const offset = { ...resume, watermark: repairPosition(at), completed: [...parked.settled(at), ...ofLog] };
    return { at, rows, offset, parked, lacksRows: pending < expected.rows };
  }

  async note(
    before: CheckedOffset,
    compared: Compared,
    { at, rows, parked, lacksRows }: Listed,
  ): Promise<void> {
    await this.#context.confirmLock();
    await confirmOffset(this.#context, before);
    const { recovery, outbox } = this.#context;
    // A log that the repair has restarted begins after all of its rows.
    const mayOmitRows = rows > 0 && !this.#hasNewLog && (await recovery.isUnproven(inLog(before)));
    await noteGaps(this.#context, compared, at.plan, {
      ...(mayOmitRows && { reaches: await outbox.logEnd() }),
      ...(this.comparison.hasNoReuse && compared.log.gap?.kind !== 'unusable' && { hasNoReuse: true }),
      ...(this.comparison.suspectsReuse && { suspectsReuse: true }),
    });
    if (lacksRows) await this.#plan.noteDeletedRows();
    await parked.place(at, () => this.comparison.scan());
    await this.#plan.finish(rows);
  }

  async commit(before: CheckedOffset, { rows, offset }: Listed): Promise<void> {
    // Set before the offset is written. A write that fails may still have taken effect, and the plan must then be kept.
    this.#mayBeUsed = true;
    await this.#request.planned?.(rows, before.watermark);
    await replaceOffset(this.#context, before, offset);
    // The checkpoint is still in a repair that this one replaces, and a start resumes from there if the offset is lost.
    await this.#plan.removeOthers(repairOf(before.watermark)?.plan);
  }

  /** @param isInterrupted keeps the comparison's saved progress, so that the next attempt can continue it */
  async close(isInterrupted: boolean): Promise<void> {
    if (!isInterrupted) await this.#progress.remove();
    await this.comparison.close();
    await this.#expected.close();
    // Removing an unused plan may fail. The next repair then removes it.
    if (!this.#mayBeUsed) await this.#plan.remove().catch(() => undefined);
  }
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
      .map((event) => ({ ...missingRowOf(event, config), mark: plannedRowChecksum(event) }))
      .filter(({ undeliverable }) => undeliverable === null);
    // An id whose row was gone during the comparison was not reported as missing, but a new row may have taken it
    // since. So every planned id is added here, to be searched for in the log.
    await expected.addRows(deliverableIds(rows));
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
 * Notes the gaps as `compared`, with their plan. A gap counts as repaired only once the rows of that plan are in the
 * history.
 */
async function noteGaps(
  { lists, pipeline }: VerifyContext,
  { log, gaps, gapDoubts: doubts, isLate: hasLateRows, hasCheckedRows }: Compared,
  plan: string | null,
  ofPlan: Pick<GapNote, 'reaches' | 'hasNoReuse' | 'suspectsReuse'> = {},
): Promise<void> {
  const notes = await HistoryNotes.read(lists, pipeline);
  // A repair that replaces an unfinished one has the rest of its rows.
  const isLate = hasLateRows || notes.gaps.get(repairOf(log.offset.watermark)?.plan ?? '')?.isLate === true;
  for (const { name, endsAt } of gaps)
    await notes.setGap(name, {
      state: 'compared',
      plan,
      doubts,
      hasCheckedRows,
      ...(endsAt !== undefined && { endsAt }),
    });
  const followsGap = log.gap !== null || gaps.some(({ endsAt }) => endsAt !== undefined);
  if (plan !== null)
    await notes.setGap(plan, {
      state: 'compared',
      plan,
      doubts: followsGap ? doubts : [],
      isLate,
      hasCheckedRows,
      ...ofPlan,
    });
}

/**
 * Throws if the offset has changed since the comparison. This plan can then no longer be used, and must not overwrite
 * the gap notes of a repair that another process has begun meanwhile.
 */
async function confirmOffset({ offsets, pipeline }: VerifyContext, { saved }: CheckedOffset): Promise<void> {
  const now = await offsets.load(pipeline);
  // `progressOf` may have marked the identity of an old move.
  if (!isDeepStrictEqual(now && { ...now, identity: saved?.identity }, saved)) throw offsetMoved(pipeline);
}

async function replaceOffset(
  { config, pipeline }: VerifyContext,
  { saved }: CheckedOffset,
  { identity, watermark, completed }: OffsetChange,
): Promise<void> {
  const by = { identity: replacing(saved, identity), watermark, completed };
  if ((await saveMove(config, saved, by)) !== 'replaced') throw offsetMoved(pipeline);
}

function offsetMoved(pipeline: string): Error {
  return new PipelineError(
    'PIPELINE_OFFSET_MOVED',
    `The offset of the pipeline ${pipeline} changed while the repair was planned. Nothing was delivered.`,
    'Stop all of its processes, and repair again.',
  );
}
