import {
  StrandlineError,
  type KeptLog,
  type LogReader,
  type LogRelation,
  type LogStart,
  type OffsetChange,
  type PositionRange,
} from '@strandline/core';
import { inLog, problemOf, rangesInLog, relationTo } from '@strandline/delivery';
import { readIds, type OnIds } from '../repair/unread-ids.js';
import { findOnlyInLog } from './before-gap.js';
import { loadOffset, type CheckedOffset, type VerifyContext } from './context.js';
import { describeHiddenFork } from './lost-events.js';
import type { LogGap } from './report.js';

/*
 * Finds out which part of the log after the saved offset can still be read, and passes on the ids of its events. With
 * the offset at position 20, there are four cases:
 *
 * - The log continues at 20. There is no gap.
 * - The log now begins at 50, as after a purge of the binlog. A repair takes the rows in between from the table, and
 *   resumes at 50.
 * - The server has another identity but has kept a log, as after `pg_upgrade`, or the log lacks rows between 30 and 40, and has
 *   deleted ones after that. A repair resumes in that log.
 * - No usable log is left, as after the loss of a slot. A repair must begin a new one.
 */

export interface RemainingLog {
  /** The saved offset that was checked. */
  readonly offset: CheckedOffset;
  readonly gap: LogGap | null;
  /** Where the log can be read from: the offset, or the oldest position behind a gap. Null if it must be restarted. */
  readonly resume: OffsetChange | null;
  /** Set if `resume` lies in a log that was kept when the server got another identity. */
  readonly kept?: KeptLog;
}

/**
 * Passes on the ids of the events between the saved offset and the end of the log. Reading the log, instead of waiting for the owner,
 * gives the same answer whether the pipeline runs, lags or is stopped.
 *
 * @param onIds null to find out only where the log continues
 */
export async function readRemainingLog(context: VerifyContext, onIds: OnIds | null): Promise<RemainingLog> {
  const offset = await loadOffset(context);
  if (context.refuted) return { offset, gap: context.refuted, resume: null };
  const resume = inLog(offset);
  try {
    await readAfter(context, resume, onIds);
    return { offset, gap: null, resume };
  } catch (error) {
    const gap = gapOf(context, error);
    if (gap.kind === 'lost') return readBehindGap(context, { offset, gap, resume: null }, onIds);
    const fork = await describeHiddenFork({ source: context.source, opening: context }, offset.saved, offset);
    const problem = `${gap.problem} ${fork}`.trim();
    return readKeptLog(context, { offset, gap: { ...gap, problem }, resume: null }, onIds);
  }
}

export async function readAfter(
  context: VerifyContext,
  { watermark: after, identity, completed }: OffsetChange,
  onIds: OnIds | null,
): Promise<void> {
  await using reader = await openReader(context, { after, identity });
  await readToEnd(context, reader, onIds, completed);
}

/**
 * Reads the log's end only after the reader is open, so that a failover in between breaks the reader. In the other
 * order, a reader on the new server could wait for an end that the failover has discarded.
 */
async function readToEnd(
  { outbox, signal }: VerifyContext,
  reader: LogReader,
  onIds: OnIds | null,
  completed: readonly PositionRange[] = [],
): Promise<void> {
  if (onIds !== null) await readIds(reader, await outbox.logEnd(), onIds, signal, { completed });
}

/**
 * Looks for a log that was kept when the server got another identity, such as a slot that `pg_upgrade` has carried
 * over. That is better than the table: it has the new server's rows in commit order, including those that were deleted
 * since.
 */
async function readKeptLog(
  context: VerifyContext,
  unusable: RemainingLog,
  onIds: OnIds | null,
): Promise<RemainingLog> {
  const { recovery, history, pipeline } = context;
  try {
    const saved = inLog(unusable.offset);
    const kept = await recovery.findKeptLog(saved);
    if (kept === null) return unusable;
    const { resume } = kept;
    if (kept.isBehindGap === true) {
      // The table serves as well unless rows were deleted, and a new log can be replayed without meeting the gap.
      const relation = await relationTo(context.source, context, saved, saved.identity);
      if (relation.kind !== 'same' || (await findOnlyInLog(context, resume)) === null) return unusable;
      await readAfter(context, resume, onIds);
      return { ...unusable, resume };
    }
    // A slot that was created before a dump was loaded would deliver the whole table again. So a log that has any
    // recorded id is not used.
    let recorded = 0;
    if (onIds !== null && resume.watermark !== saved.watermark)
      await readAfter(context, resume, async (ids) => {
        if (recorded === 0) recorded = (await history.lookUp(pipeline, ids)).size;
      });
    if (recorded > 0) return unusable;
    await readAfter(context, resume, onIds);
    return { ...unusable, resume, kept };
  } catch (error) {
    if (recovery.gapOf(error) === null) throw error;
    return unusable;
  }
}

/**
 * Reads whatever log is left after a gap, such as the remainder of a purged binlog or a slot that was created by hand.
 * Unlike the table, that log has the commit order of its rows.
 */
async function readBehindGap(
  context: VerifyContext,
  lost: RemainingLog,
  onIds: OnIds | null,
): Promise<RemainingLog> {
  const { source, pipeline, signal, log } = context;
  // An unrelated log is not used. Its events may or may not have been delivered, which only the table and the history
  // can tell.
  const relation = await relationTo(source, { pipeline, signal, log }, lost.offset, lost.offset.identity);
  if (relation.kind === 'unrelated') return lost;
  let reader: LogReader | null = null;
  try {
    reader = await openReader(context, 'earliest');
    const found = await locateGap(context, lost, reader, relation);
    if (found.resume !== null) await readToEnd(context, reader, onIds);
    return found;
  } catch (error) {
    const gap = gapOf(context, error);
    return gap.kind === 'lost' ? lost : { ...lost, gap };
  } finally {
    await reader?.close();
  }
}

async function locateGap(
  context: VerifyContext,
  lost: RemainingLog,
  reader: LogReader,
  relation: LogRelation,
): Promise<RemainingLog> {
  const offset = await loadOffset(context);
  const saved = inLog(offset);
  const { identity, start } = reader;
  // The offset may lie in a part of the log that had no events, and that a failover has discarded. The new server's
  // events then begin at the fork.
  const isDiscarded = relation.kind === 'forked' && reader.compare(relation.at, saved.watermark) < 0;
  if (reader.compare(start, isDiscarded ? relation.at : saved.watermark) > 0) {
    const { source, pipeline, signal, log } = context;
    const ranges = await rangesInLog(source, { pipeline, signal, log }, saved);
    const completed = ranges.filter(({ last }) => reader.compare(last, start) > 0);
    return { ...lost, offset, resume: { identity, watermark: start, completed } };
  }
  // A running owner has released the log up to a newer offset.
  if (offset.watermark !== lost.offset.watermark) return { offset, gap: null, resume: saved };
  // The log has a hole after the offset.
  return { ...lost, gap: lost.gap && { ...lost.gap, kind: 'unusable' } };
}

function openReader({ source, pipeline, signal, log }: VerifyContext, from: LogStart): Promise<LogReader> {
  return source.reader({ pipeline, signal, log, from });
}

/** Rethrows an error that is not about a gap. */
function gapOf({ recovery }: VerifyContext, error: unknown): LogGap {
  const kind = recovery.gapOf(error);
  if (kind === null || !(error instanceof StrandlineError)) throw error;
  return { kind, code: String(error.code), problem: problemOf(error) };
}
