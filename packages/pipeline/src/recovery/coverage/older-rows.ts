import type { OutboxReader, Position } from '@strandline/core';
import { entriesOf } from '../../delivery/history/stretches.js';
import { Timeline } from '../../delivery/history/timeline.js';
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

/** Whether the row of an event that has expired from the history, or precedes a position in it, was deleted from the outbox. */
export async function hasDeletedRows(
  timeline: Timeline,
  outbox: OutboxReader,
  position: Position,
): Promise<boolean> {
  const { request, notes, steps } = timeline;
  if (notes.hasDeletedRows || [...notes.gaps.values()].some(({ doubts }) => doubts.length > 0)) return true;
  const lacksRows = async (page: readonly { readonly id: string }[]): Promise<boolean> => {
    const ids = [...new Set(page.map(({ id }) => id))];
    return new Set(await outbox.existing(ids)).size < ids.length;
  };
  for await (const page of request.history.store.rememberedChecksums(request.name))
    if (await lacksRows(page)) return true;
  const after = steps[0] === undefined ? position : timeline.startOf(steps[0]);
  for (const stretch of after === position ? [] : stretchesOf(timeline, { after, until: position }))
    for await (const page of entriesOf(timeline, stretch, { content: false }))
      if (await lacksRows(page)) return true;
  return false;
}
