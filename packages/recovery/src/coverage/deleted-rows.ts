import type { HistoryEntry, OutboxReader, Position, RememberedId } from '@strandline/core';
import { differs } from '@strandline/delivery';
import { recordedRows } from '../history/recorded-rows.js';
import { withoutErased } from '../history/erasure-marks.js';
import { HistoryNotes, listsOf } from '../history/notes.js';
import { entriesOf } from '../history/stretches.js';
import type { Timeline } from '../history/timeline.js';
import { stretchesOf } from './divide.js';
import { mayHaveHadRows } from './first-rows.js';

/*
 * A replay can take events that are older than the history from the outbox table, but only if their rows are still
 * there. A scan cannot show that a row is absent. So these functions start from the ids that the history remembers: if
 * event 7 has expired and the table has no row 7, the table is incomplete.
 */

/** Whether the row of an expired event, or of one in a gap, is known to have been deleted. */
export function hasLostRows(notes: HistoryNotes): boolean {
  return notes.hasDeletedRows || notes.hasDoubts;
}

/** Whether the pipeline may have run before it had a history. Version 0.2.0 wrote no note, but marked its first span. */
export function beganLate({ notes, steps }: Timeline): boolean {
  return notes.origin === undefined && !steps.some(({ span }) => span.since === null);
}

/**
 * Looks up the rows of the events that have expired from the history, or precede `position` in it.
 *
 * - `unseen`: there are no such events.
 * - `kept`: the table has all of their rows, unchanged.
 * - `changed`: a row was updated, or a new row has taken the id of a deleted one.
 * - `deleted`: a row is gone.
 */
export async function stateOfOlderRows(
  timeline: Timeline,
  outbox: OutboxReader,
  position: Position,
): Promise<'unseen' | 'kept' | 'changed' | 'deleted'> {
  const { request, notes } = timeline;
  if (hasLostRows(notes)) return 'deleted';
  const changes = notes.mappingChanges(request.source.keyMapping);
  let state: 'unseen' | 'kept' | 'changed' = 'unseen';
  const context = { outbox, history: request.history.store, pipeline: request.name };
  for await (const page of olderRecords(timeline, position)) {
    for await (const [record, row] of recordedRows(
      context,
      await withoutErased(context.history, request.name, page),
    )) {
      if (row === null) return 'deleted';
      if (state !== 'changed') state = differs(record, row, changes) ? 'changed' : 'kept';
    }
  }
  // The notes are read again, because the owner may meanwhile have found a row deleted and forgotten its id. It notes
  // the deletion before it forgets the id.
  return hasLostRows(await HistoryNotes.read(listsOf(request), request.name)) ? 'deleted' : state;
}

/**
 * Infers whether the table still has every event, for a history in which version 0.2.0 has expired entries. That
 * version noted neither that a history began with the pipeline nor that rows were deleted.
 *
 * - `kept`: the table has all recorded rows, and also row 1. Clean-up jobs delete the oldest rows first, so none has
 *   run.
 * - `presumed`: the ids are not integers, so there is no known first row, but the table was empty when the history
 *   began and has all recorded rows. That is no proof, because a clean-up job may keep rows for longer than the history
 *   keeps entries.
 * - `unknown`: neither is the case.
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
): AsyncGenerator<readonly RememberedId[]> {
  yield* timeline.request.history.store.rememberedChecksums(timeline.request.name);
  yield* entriesUpTo(timeline, position);
}
