import { databaseOf, type HistorySpan, type Position } from '@strandline/core';
import { decodeProgress, differs, replacing, requireProgress, saveMove } from '@strandline/delivery';
import { HistoryNotes } from '../history/notes.js';
import { recordedRows } from '../history/recorded-rows.js';
import { isLogSpan, planOf } from '../history/spans.js';
import type { LockedContext, VerifyContext } from './context.js';
import { mayBeRestored } from './safety.js';

/*
 * A start snapshot can be resumed only with the log since it began. If that is lost, or is on a server that may omit commits, the pipeline
 * takes a new snapshot. That repeats the rows so far, in order, and has every row of the lost log that is still in the table.
 */

/** An offset here whose identity names no snapshot makes the source take one. */
const SNAPSHOT_START: Position = 'snapshot:start';

/** Moves the offset to the start of a new snapshot. Returns the condition that prevents it, in the terms of `whyUnsafe`, or null. */
export async function restartSnapshot(context: LockedContext): Promise<string | null> {
  const { config, recovery, confirmLock, log } = context;
  const { saved, offset, behind } = await requireProgress(config);
  const settings = databaseOf(config.source)?.settings();
  if (offset === null || settings === undefined) return 'Its start snapshot is not finished.';
  if (settings.hasMessages === true)
    return 'It needs every event to have a row, but logical messages have none.';
  if (settings.hasSnapshotFilter === true)
    return 'It needs a new start snapshot, from which snapshotWhere could exclude rows that were written since the first.';
  const checked = { ...offset, saved, behind, progress: decodeProgress(offset) };
  if (await mayBeRestored(context, { offset: checked, resume: null }))
    return 'It must know that no handled commit was lost, but the SQL store has gone back in time.';
  if (!(await keepsRows(context)))
    return 'It needs the missing rows to be in the table, but rows may have been deleted or changed since the start snapshot began.';
  await confirmLock();
  const identity = replacing(saved, (await recovery.restart()).identity);
  await confirmLock();
  // If another process has changed the offset, the next attempt to open decides again.
  if ((await saveMove(config, saved, { identity, watermark: SNAPSHOT_START, completed: [] })) === 'replaced')
    log.warn({}, 'the start snapshot cannot be resumed: taking a new one, which repeats its rows');
  return null;
}

/** Whether the table still has every event since the snapshot began that was recorded, and shows that it keeps its rows. */
async function keepsRows(context: VerifyContext): Promise<boolean> {
  const { history, outbox, lists, pipeline, source, signal } = context;
  const spans = (await history.state(pipeline))?.spans ?? [];
  const isSnapshot = (span: HistorySpan): boolean => !isLogSpan(span) && planOf(span) === null;
  const changes = (await HistoryNotes.read(lists, pipeline)).mappingChanges(source.keyMapping);
  let kept = 0;
  for (const { id: span } of spans.slice(Math.max(0, spans.findLastIndex(isSnapshot))))
    for await (const page of history.read(pipeline, { span, content: false }))
      for await (const [entry, row] of recordedRows(context, page)) {
        signal.throwIfAborted();
        if (row === null || differs(entry, row, changes)) return false;
        kept += 1;
      }
  if (kept > 0) return true;
  for await (const ids of outbox.scan('all')) if (ids.length > 0) return true;
  return outbox.hasFirstRow();
}
