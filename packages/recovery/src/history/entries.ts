import { crc32 } from 'node:zlib';
import {
  isUndeliverable,
  UNDELIVERABLE_CHECKSUM,
  type EventContent,
  type HistoryEntry,
  type OutboxEvent,
} from '@strandline/core';
import { checksumOf, erasedKeyOf, type CompleteHistory } from '@strandline/delivery';

export { checksumOf };

export function entryOf(event: OutboxEvent, payloads: boolean, filtered = false): HistoryEntry {
  const { id, key, position, table, transaction } = event;
  // A replay maps the columns of an undeliverable event again, as a retry does.
  const content = payloads || (isUndeliverable(event) && !filtered) ? contentOf(event) : null;
  const checksum = isUndeliverable(event) ? UNDELIVERABLE_CHECKSUM : checksumOf(event);
  const entry = { id, key, position, table, transaction, checksum, content };
  return filtered ? { ...entry, filtered } : entry;
}

/** For an erased event that the log has brought again. */
export function erasedEntryOf(event: OutboxEvent, filtered: boolean): HistoryEntry {
  return { ...entryOf(event, false, filtered), key: erasedKeyOf(event.key), content: null };
}

export function contentOf(event: EventContent): EventContent {
  const { type, payloadText, payloadFormat, headersText, columns, bytes } = event;
  return { type, payloadText, payloadFormat, headersText, columns, bytes };
}

export function wasUndeliverable({ checksum }: Pick<HistoryEntry, 'checksum'>): boolean {
  return checksum === UNDELIVERABLE_CHECKSUM;
}

/**
 * The checksum that `verify --accept-reformatted` stores for a row. It combines the recorded checksum with the row's
 * present one, so the acceptance covers neither another event with that id nor a later change of the row.
 */
export function pairOf(recorded: number, row: OutboxEvent): number {
  return crc32(String(recorded), checksumOf(row));
}

/**
 * Returns the records in the same order. If `verify --accept-reformatted` has accepted a record's row, the record gets
 * the row's present checksum, so that the two match again.
 *
 * @param rows the present row of each record, at the same index
 */
export async function withAccepted<Record extends { readonly id: string; readonly checksum: number | null }>(
  store: CompleteHistory | undefined,
  pipeline: string,
  records: readonly Record[],
  rows: readonly (OutboxEvent | null)[],
): Promise<readonly Record[]> {
  const ids = rows.flatMap((row, index) =>
    row && checksumOf(row) !== records[index]?.checksum ? row.id : [],
  );
  const accepted = ids.length === 0 ? undefined : await store?.accepted(pipeline, ids);
  if (accepted === undefined) return records;
  return records.map((record, index) => {
    const [{ id, checksum }, row] = [record, rows[index]];
    const isAccepted = row && checksum !== null && accepted.get(id) === pairOf(checksum, row);
    return isAccepted === true ? { ...record, checksum: checksumOf(row) } : record;
  });
}
