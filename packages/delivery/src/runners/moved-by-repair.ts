import type { LogReaderRequest, Position, Source, SourceStream } from '@strandline/core';
import { deadLetterPages } from '../checkpoint/earlier-dead-letters.js';
import { referenceOf } from '../support/current-rows.js';
import { isLogPosition } from '../support/position.js';
import { isRepairAhead, rowOf } from '../dead-letters/renumbered.js';
import type { ClaimedTable } from '../dead-letters/table.js';

interface Moved {
  readonly id: string;
  readonly place: number;
  readonly ordinal: number;
}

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
  const moved = new Map<string, Moved[]>();
  for await (const page of deadLetterPages(store, pipeline, opening.signal, { content: false }))
    for (const { id, place, state, event } of page)
      if (
        state === 'waiting' &&
        event.transaction.id !== ofTable &&
        isRepairAhead(event.position, after, stream)
      )
        moved.set(rowOf(event), [
          ...(moved.get(rowOf(event)) ?? []),
          { id, place, ordinal: event.transaction.ordinal },
        ]);
  const count = [...moved.values()].flat().length;
  if (count === 0) return false;
  await using reader = await source.reader({ ...opening, from: { after, identity: stream.identity } });
  const { head } = await source.inspect(opening);
  if (stream.compare(after, head) >= 0) return false;
  const positions = new Map<Moved, Position>();
  for await (const { events, passed } of reader.read({ undeliverable: 'include' })) {
    for (const event of events)
      for (const letter of moved.get(rowOf(event)) ?? [])
        // A transaction can insert one id several times. The ordinal tells those apart, unless `outboxes` has changed.
        if (!positions.has(letter) || letter.ordinal === event.transaction.ordinal)
          positions.set(letter, event.position);
    if (passed !== null && (positions.size === count || stream.compare(passed, head) >= 0)) break;
  }
  // A key's first dead letter goes last, because it tells the next start whether any is left.
  for (const [{ id }, position] of [...positions].sort(([a], [b]) => b.place - a.place))
    await store.reposition?.(pipeline, [id], position);
  return positions.size > 0;
}
