import { crc32 } from 'node:zlib';
import {
  isUndeliverable,
  keyChecksumOf,
  UNDELIVERABLE_CHECKSUM,
  type KeyStamp,
  type OutboxEvent,
  type Transaction,
} from '@strandline/core';

/*
 * An id alone does not show that a row is a recorded event: after `TRUNCATE`, or a failover that lost commits, new rows take old ids.
 * So each record has a _fingerprint_, the checksums of its key and its content, and a row either differs from it or does not.
 * Nothing here asks why. An updated row, a reformatted one and a new one look alike, and only an operator can tell them apart.
 */

/** What is stored of an event. An entry of the history and an expired id both fit. */
interface Recorded {
  readonly key?: string;
  /** Stands in for the key and the commit time. */
  readonly stamp?: KeyStamp | undefined;
  readonly checksum?: number | null | undefined;
  readonly content?: Pick<OutboxEvent, 'type'> | null;
  readonly transaction?: Transaction | undefined;
}

/** A row, or its entry. */
type Row =
  | OutboxEvent
  | { readonly key: string; readonly checksum: number; readonly type?: string | undefined };

/** When the mappings last changed, in ISO 8601, or empty. Older checksums cannot be compared with those of a row. */
export interface MappingChanges {
  readonly keysChangedAt: string;
  readonly contentsChangedAt: string;
  /** Older checksums may be those of 0.2.0, which left the type out. Undefined if any may be. */
  readonly typesSince?: string | undefined;
}

/** MySQL's `fingerprint-cell.ts` has the same in SQL. */
export function checksumOf({ payloadText, type }: Pick<OutboxEvent, 'payloadText' | 'type'>): number {
  const ofPayload = crc32(payloadText ?? '');
  return type === null ? ofPayload : crc32(type, ofPayload);
}

/** A part is null if it was not stored, could not be read from an undeliverable row, or is of an earlier mapping. */
export function fingerprintOf(
  record: Recorded,
  { keysChangedAt = '', contentsChangedAt = '' }: Partial<MappingChanges> = {},
): Readonly<Record<'key' | 'content', number | null>> {
  const { checksum = null, stamp } = record;
  const key = record.key === undefined ? (stamp?.keyChecksum ?? null) : keyChecksumOf(record.key);
  const isUnread = checksum === UNDELIVERABLE_CHECKSUM;
  return {
    key: (isUnread && key === 0) || precedes(record, keysChangedAt) ? null : key,
    content: isUnread || precedes(record, contentsChangedAt) ? null : checksum,
  };
}

/** Whether the row differs from a part of the record's fingerprint. The key counts, because many applications say everything by it. */
export function differs(record: Recorded, row: Row, changes: Partial<MappingChanges> = {}): boolean {
  const { key, content } = fingerprintOf(record, changes);
  if (key !== null && key !== keyChecksumOf(row.key)) return true;
  if (content !== null) {
    if (checksumIn(row) === content) return false;
    const mayLackType = changes.typesSince === undefined || precedes(record, changes.typesSince);
    return !(
      mayLackType &&
      'payloadText' in row &&
      checksumOf({ payloadText: row.payloadText, type: null }) === content
    );
  }
  // An undeliverable row has no checksum, because it may be corrected. A correction keeps the type, if that could be read.
  const type = precedes(record, changes.contentsChangedAt ?? '') ? null : record.content?.type;
  const isUnread =
    row.type === undefined || (row.type === null && 'payloadText' in row && isUndeliverable(row));
  return typeof type === 'string' && !isUnread && type !== row.type;
}

/** Whether the record has both parts of its fingerprint, and the row has them too. */
export function isIdentical(record: Recorded, row: Row): boolean {
  const { key, content } = fingerprintOf(record);
  return key === keyChecksumOf(row.key) && content === checksumIn(row);
}

function checksumIn(row: Row): number {
  return 'payloadText' in row ? checksumOf(row) : row.checksum;
}

/** A record without a time may precede any change. */
function precedes({ stamp, transaction }: Recorded, changedAt: string): boolean {
  if (changedAt === '') return false;
  return (stamp?.committedAt ?? (Date.parse(transaction?.commitTime ?? '') || 0)) <= Date.parse(changedAt);
}
