import type { LogReaderRequest, Source, SourceStream } from '@strandline/core';
import { deadLetterPages } from '../checkpoint/earlier-dead-letters.js';
import { referenceOf } from '../support/current-rows.js';
import { isLogPosition } from '../support/position.js';
import { isRepairAhead, rowOf } from '../dead-letters/renumbered.js';
import type { ClaimedTable } from '../dead-letters/table.js';

/**
 * Gives dead letters their positions in the log again, if a repair has moved them and its offset was lost before its first checkpoint.
 *
 * For example, events 1 and 2 of a key were in memory, and 3 had overflowed. The repair moved 3 behind its rows 1 and 2. The start
 * then resumes in the log before 1. A repair's position precedes the whole log, so 1 and 2 would be stored behind 3.
 *
 * @returns whether any has moved
 */
export async function undoMovesOfRepair(
  { store, fence: { pipeline }, keys }: ClaimedTable,
  { source, stream }: { readonly source: Source; readonly stream: SourceStream },
  opening: Omit<LogReaderRequest, 'from'>,
): Promise<boolean> {
  const { watermark: after } = stream.offset;
  if (!isLogPosition(after) || !keys.some(({ position }) => isRepairAhead(position, after, stream)))
    return false;
  // The rows that a repair has read from the table all have this transaction, and were never in the log.
  const ofTable = referenceOf('', after, 1).transaction.id;
  const moved = new Map<string, string>();
  for await (const page of deadLetterPages(store, pipeline, opening.signal))
    for (const { id, state, event } of page)
      if (
        state === 'waiting' &&
        event.transaction.id !== ofTable &&
        isRepairAhead(event.position, after, stream)
      )
        moved.set(rowOf(event), id);
  const count = moved.size;
  if (count === 0) return false;
  await using reader = await source.reader({ ...opening, from: { after, identity: stream.identity } });
  const { head } = await source.inspect(opening);
  if (stream.compare(after, head) >= 0) return false;
  for await (const { events, passed } of reader.read({ undeliverable: 'include' })) {
    for (const event of events) {
      const id = moved.get(rowOf(event));
      if (id !== undefined) await store.reposition?.(pipeline, [id], event.position);
      moved.delete(rowOf(event));
    }
    if (moved.size === 0 || (passed !== null && stream.compare(passed, head) >= 0)) break;
  }
  return moved.size < count;
}
