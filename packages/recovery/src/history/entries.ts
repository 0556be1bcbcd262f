import { crc32 } from 'node:zlib';
import {
  isUndeliverable,
  UNDELIVERABLE_CHECKSUM,
  type EventContent,
  type HistoryEntry,
  type OutboxEvent,
} from '@strandline/core';
import { checksumOf, type CompleteHistory } from '@strandline/delivery';

export { checksumOf };

export function entryOf(event: OutboxEvent, payloads: boolean, filtered = false): HistoryEntry {
  const { id, key, position, table, transaction } = event;
  // A replay maps the columns of an undeliverable event again, as a retry does.
  const content = payloads || (isUndeliverable(event) && !filtered) ? contentOf(event) : null;
  const checksum = isUndeliverable(event) ? UNDELIVERABLE_CHECKSUM : checksumOf(event);
  const entry = { id, key, position, table, transaction, checksum, content };
  return filtered ? { ...entry, filtered } : entry;
}

export function contentOf(event: EventContent): EventContent {
  const { type, payloadText, payloadFormat, headersText, columns, bytes } = event;
  return { type, payloadText, payloadFormat, headersText, columns, bytes };
}

export function wasUndeliverable({ checksum }: Pick<HistoryEntry, 'checksum'>): boolean {
  return checksum === UNDELIVERABLE_CHECKSUM;
}

/** What is stored for an accepted row. It fits neither another event with that id, nor a later content of the row. */
export function pairOf(recorded: number, row: OutboxEvent): number {
  return crc32(String(recorded), checksumOf(row));
}

/** The records, with the present checksums of those of their rows that `verify --accept-reformatted` has accepted. */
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
