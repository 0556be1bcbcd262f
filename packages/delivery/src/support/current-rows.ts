import {
  isUndeliverable,
  type OutboxEvent,
  type OutboxReader,
  type Position,
  type RowReference,
} from '@strandline/core';
import { parkable, UNKNOWN_KEY } from './undeliverable.js';
import { repairPosition } from './position.js';

/** For a row that is read from the table. As in a start snapshot, its transaction is unknown and its time is that of reading. */
export function referenceOf(id: string, position: Position, ordinal: number): RowReference {
  return {
    id,
    position,
    transaction: { id: '0', ordinal, commitTime: new Date().toISOString().replace('Z', '000Z') },
  };
}

/** Rows that are only looked at, so that their positions mean nothing. A row that is gone is null. */
export function rowsWithIds(outbox: OutboxReader, ids: readonly string[]): ReturnType<OutboxReader['read']> {
  return outbox.read(
    ids.map((id, index) => referenceOf(id, repairPosition({ plan: '', row: index + 1, log: '' }), index + 1)),
  );
}

/**
 * Maps events that were undeliverable again, with the present mapping. It uses the columns that were kept, and if that is
 * not enough, the row as it is in the table now. A result may be undeliverable again, and is null if nothing could be read.
 */
export async function currentRows(
  outbox: OutboxReader,
  events: readonly OutboxEvent[],
): Promise<(OutboxEvent | null)[]> {
  const remapped = (await outbox.remap?.(events)) ?? [];
  const rows = await outbox.read(events);
  return events.map((event, index) => {
    const [kept, row] = [remapped[index], rows[index]].map((one) => one && parkable(one));
    if (kept && !isUndeliverable(kept)) return kept;
    return row && mayBeCorrectionOf(kept ?? event, row) ? row : (kept ?? null);
  });
}

/** Another row may have taken the id. A correction keeps the key and the type, as far as they could be read. */
function mayBeCorrectionOf({ key, type }: OutboxEvent, row: OutboxEvent): boolean {
  return (key === UNKNOWN_KEY || key === row.key) && (type === null || type === row.type);
}
