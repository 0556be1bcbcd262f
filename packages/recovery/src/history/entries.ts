import { crc32 } from 'node:zlib';
import {
  isUndeliverable,
  keyChecksumOf,
  keyStampOf,
  UNDELIVERABLE_CHECKSUM,
  type EventContent,
  type HistoryEntry,
  type OutboxEvent,
  type RecordedId,
  type RememberedId,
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

/** The entry of a dead letter's event. The stored event does not show whether it was undeliverable. */
export function entryOfStored(event: OutboxEvent, isUnread: boolean): HistoryEntry {
  return { ...entryOf(event, isUnread), ...(isUnread && { checksum: UNDELIVERABLE_CHECKSUM }) };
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

/** The latest expired event with an id, from a look-up with `entries`. */
export function expiredRecordOf(id: string, recorded: RecordedId | undefined): RememberedId {
  return { id, checksum: recorded?.expiredChecksum ?? null, stamp: recorded?.expiredStamp };
}

/** The entries of an id as they will be remembered, and its expired event if it has one. */
export function recordsOfId(id: string, recorded: RecordedId): readonly RememberedId[] {
  const records = (recorded.entries ?? []).map(({ key, transaction, checksum }) => ({
    id,
    checksum,
    stamp: keyStampOf({ key, transaction }),
  }));
  const expired = expiredRecordOf(id, recorded);
  return records.length > 0 && expired.checksum === null ? records : [...records, expired];
}

/**
 * The checksum that `verify --accept-changed` stores for a row. It says that the row, as it is now, was delivered. A replay ignores
 * it, because the row no longer has the event's content.
 */
export function changedChecksumOf(row: OutboxEvent | HistoryEntry): number {
  return crc32(
    `changed ${String(keyChecksumOf(row.key))}`,
    'payloadText' in row ? checksumOf(row) : row.checksum,
  );
}

/**
 * The checksum that `verify --accept-reformatted` stores for a row. It combines the recorded checksum with the row's
 * present one, so the acceptance covers neither another event with that id nor a later change of the row.
 */
export function pairOf(recorded: number, row: OutboxEvent): number {
  return pairOfChecksums(recorded, checksumOf(row));
}

function pairOfChecksums(recorded: number, present: number): number {
  return crc32(String(recorded), present);
}

/** Of the records of one id, those whose rows were not accepted as reformatted into the text of another record. */
export function withoutReformatted<Record extends { readonly checksum: number | null }>(
  records: readonly Record[],
  accepted: number | null | undefined,
): readonly Record[] {
  const isReformatted = (was: number): boolean =>
    records.some(
      ({ checksum }) => checksum !== null && checksum !== was && accepted === pairOfChecksums(was, checksum),
    );
  return records.filter(({ checksum }) => checksum === null || !isReformatted(checksum));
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
  return records.map((record, index) => (rows[index] ? asAccepted(record, rows[index], accepted) : record));
}

/** `withAccepted` for one record, with the accepted checksums by id. */
export function asAccepted<Record extends { readonly id: string; readonly checksum: number | null }>(
  record: Record,
  row: OutboxEvent,
  accepted: ReadonlyMap<string, number | null> | undefined,
): Record {
  const { id, checksum } = record;
  return checksum !== null && accepted?.get(id) === pairOf(checksum, row)
    ? { ...record, checksum: checksumOf(row) }
    : record;
}
