import type { OutboxReader, Position } from '@strandline/core';
import { hasChecksum } from '../../delivery/history/entries.js';
import { ROWS_PER_QUERY } from '../../delivery/history/restore.js';
import { entriesOf } from '../../delivery/history/stretches.js';
import { Timeline } from '../../delivery/history/timeline.js';
import { rowsWithIds } from '../../support/current-rows.js';
import type { IdJoin } from '../../support/id-join.js';
import { readUnreadIds } from '../repair/unread-ids.js';
import { isLogPosition } from '../../support/position.js';
import { stretchesOf } from './divide.js';

/**
 * Leaves unmatched in `join` the ids of the outbox rows that neither the history nor the unread log has after a position. It
 * reads in the order that makes `verify` exact.
 */
export async function findOlderRows(
  { request, state, compare }: Timeline,
  outbox: OutboxReader,
  after: Position,
  join: IdJoin,
): Promise<void> {
  const { opening } = request;
  for await (const ids of outbox.scan('insertion')) await join.addRows(ids);
  const end = await outbox.logEnd();
  // A held or slow key can keep the offset behind the start of the history. The range lacks the events in between.
  const precedesRange = (position: Position): boolean =>
    isLogPosition(after) && compare(position, after) <= 0;
  await readUnreadIds(request, opening, end, (ids) => join.addKnown('pending', ids), precedesRange);
  const timeline = await Timeline.read(request, state);
  for (const stretch of stretchesOf(timeline, { after, until: end })) {
    for await (const entries of entriesOf(timeline, stretch, { content: false }))
      await join.addKnown(
        'delivered',
        entries.map(({ id }) => id),
      );
  }
  await join.join(opening.signal);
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
  if (notes.hasDeletedRows || [...notes.gaps.values()].some(({ doubts }) => doubts.length > 0))
    return 'deleted';
  const hasSameMapping = notes.contentsChangedAt(request.source.keyMapping) === '';
  let state: 'unseen' | 'kept' | 'changed' = 'unseen';
  for await (const page of olderRecords(timeline, position)) {
    for (let from = 0; from < page.length; from += ROWS_PER_QUERY) {
      const records = page.slice(from, from + ROWS_PER_QUERY);
      const rows = await rowsWithIds(
        outbox,
        records.map(({ id }) => id),
      );
      for (const [index, { checksum }] of records.entries()) {
        const row = rows[index] ?? null;
        if (row === null) return 'deleted';
        if (hasSameMapping && checksum !== null && !hasChecksum(row, checksum)) state = 'changed';
        else if (state === 'unseen') state = 'kept';
      }
    }
  }
  return state;
}

async function* olderRecords(
  timeline: Timeline,
  position: Position,
): AsyncGenerator<readonly { readonly id: string; readonly checksum: number | null }[]> {
  const { request, steps } = timeline;
  yield* request.history.store.rememberedChecksums(request.name);
  const after = steps[0] === undefined ? position : timeline.startOf(steps[0]);
  for (const stretch of after === position ? [] : stretchesOf(timeline, { after, until: position }))
    yield* entriesOf(timeline, stretch, { content: false });
}
