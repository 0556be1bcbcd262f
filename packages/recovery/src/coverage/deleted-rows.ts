import {
  keyStampOf,
  type HistoryEntry,
  type OutboxReader,
  type Position,
  type RememberedId,
} from '@strandline/core';
import { recordedRows } from '../history/recorded-rows.js';
import { withoutErased } from '../history/erasure-marks.js';
import { HistoryNotes, listsOf } from '../history/notes.js';
import { RowMatcher } from '../history/row-matcher.js';
import { entriesOf } from '../history/stretches.js';
import type { Timeline } from '../history/timeline.js';
import { stretchesOf } from './divide.js';
import { mayHaveHadRows } from './first-rows.js';

/** Whether the row of an expired event, or of one in a gap, is known to have been deleted. */
export function hasLostRows(notes: HistoryNotes): boolean {
  return notes.hasDeletedRows || notes.hasDoubts;
}

/** Whether the pipeline may have run before it had a history. Version 0.2.0 wrote no note, but marked its first span. */
export function beganLate({ notes, steps }: Timeline): boolean {
  return notes.origin === undefined && !steps.some(({ span }) => span.since === null);
}

/**
 * What has become of the rows of the events that have expired from the history, or precede a position in it. A row that has `changed`
 * was updated, or is a new one with the id of a deleted one. `unseen`: there are no such events.
 */
export async function stateOfOlderRows(
  timeline: Timeline,
  outbox: OutboxReader,
  position: Position,
): Promise<'unseen' | 'kept' | 'changed' | 'deleted'> {
  const { request, notes } = timeline;
  if (hasLostRows(notes)) return 'deleted';
  const address = { lists: listsOf(request), store: request.history.store, pipeline: request.name };
  const matcher = new RowMatcher(address, notes, request.source.keyMapping);
  let state: 'unseen' | 'kept' | 'changed' = 'unseen';
  const context = { outbox, history: request.history.store, pipeline: request.name };
  for await (const [page, isExpired] of olderRecords(timeline, position)) {
    for await (const [record, row] of recordedRows(
      context,
      await withoutErased(context.history, request.name, page),
    )) {
      if (row === null) return 'deleted';
      if (state === 'changed') continue;
      const isSame =
        matcher.matches(record, row) && !(isExpired && (await matcher.lookForReuse(record, row)));
      state = isSame ? 'kept' : 'changed';
    }
  }
  // The owner may have forgotten the id of a deleted row meanwhile. It notes the deletion first.
  return hasLostRows(await HistoryNotes.read(listsOf(request), request.name)) ? 'deleted' : state;
}

/**
 * Version 0.2.0 noted neither that a history began with the pipeline nor that rows were deleted, so both must be inferred once it
 * has expired entries. Clean-ups delete the oldest rows first, so a table that still has the row 1 and all recorded rows has
 * had none. Other kinds of ids show no first row. A table that was empty when the history began, and has all recorded rows, is
 * then only presumed to be whole: a clean-up may keep rows for longer than the history does.
 *
 * @returns null if that version has expired nothing
 */
export async function stateOfUntrackedRows(
  timeline: Timeline,
  outbox: OutboxReader,
): Promise<'kept' | 'presumed' | 'unknown' | null> {
  const { request, state } = timeline;
  let untracked: string | undefined;
  for await (const page of request.history.store.rememberedChecksums(request.name)) {
    untracked = page.find(({ checksum }) => checksum === null)?.id;
    if (untracked !== undefined) break;
  }
  if (untracked === undefined) return null;
  if ((await stateOfOlderRows(timeline, outbox, state.head)) !== 'kept') return 'unknown';
  if (/^\d+$/.test(untracked)) {
    const first = [await outbox.existing(['1']), await request.history.store.erased(request.name, ['1'])];
    return first.some(({ length }) => length > 0) ? 'kept' : 'unknown';
  }
  return request.prune !== undefined || (await mayHaveHadRows(timeline)) ? 'unknown' : 'presumed';
}

/** The entries that the history still has up to a position. */
export async function* entriesUpTo(
  timeline: Timeline,
  position: Position,
  keys?: ReadonlySet<string>,
): AsyncGenerator<readonly HistoryEntry[]> {
  const [first] = timeline.steps;
  const after = first === undefined ? position : timeline.startOf(first);
  for (const stretch of after === position ? [] : stretchesOf(timeline, { after, until: position }))
    yield* entriesOf(timeline, stretch, { keys, content: false });
}

async function* olderRecords(
  timeline: Timeline,
  position: Position,
): AsyncGenerator<readonly [records: readonly RememberedId[], isExpired: boolean]> {
  for await (const page of timeline.request.history.store.rememberedChecksums(timeline.request.name))
    yield [page, true];
  for await (const page of entriesUpTo(timeline, position))
    yield [page.map((entry) => ({ ...entry, stamp: keyStampOf(entry) })), false];
}
