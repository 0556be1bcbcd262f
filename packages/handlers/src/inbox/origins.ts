import {
  CLOCK_TOLERANCE,
  comparableKey,
  isRedelivery,
  isReusableId,
  SNAPSHOT_PREFIX,
  type EventOrigin,
  type OutboxEvent,
} from '@strandline/core';
import { crc32 } from 'node:zlib';

/*
 * An id can start over, so its record alone does not show that an event was applied. An event with such an id gets a second
 * record, of its origin. It is a row and not a column, because the inbox may not alter its table, and earlier releases share that
 * table during an upgrade and after a rollback.
 *
 *     id record       the digest of table and id (32 bytes)
 *     origin record   the first 20 bytes of that digest, and checksums of content, transaction and server (4 bytes each)
 *
 * The common prefix puts all records of an id side by side in the primary key. Both inserts therefore go to one page, and one range
 * finds them again. Nothing is read unless the id record exists already.
 */

/** Hex digits. */
const PREFIX = 40;
const CHECKSUM = 8;
const UNKNOWN = '0'.repeat(CHECKSUM);
const NO_ORIGIN: EventOrigin = { content: null, transaction: null, server: null };

export interface StoredRecord {
  readonly digest: string;
  /** Unix milliseconds, by the clock of the inbox's database. */
  readonly recordedAt: number;
}

/** The digests of one event's records. */
export interface EventDigests {
  readonly id: string;
  /** Null if the id suffices. */
  readonly origin: string | null;
}

/** @param server as in `CallRecord.outboxServer` */
export function withOrigins(
  events: readonly OutboxEvent[],
  ids: readonly string[],
  server: string | null,
): EventDigests[] {
  const ofServer = server === null || server === '' ? UNKNOWN : hex(crc32(server));
  return events.map((event, index) => {
    const id = ids[index] ?? '';
    if (server === null || !isReusableId(event.id)) return { id, origin: null };
    const content = crc32(
      event.payloadText ?? '',
      crc32(`${comparableKey(event.key)}\0${event.type ?? ''}\0`),
    );
    const log = isOfLog(event) ? hex(crc32(event.transaction.id)) + ofServer : UNKNOWN + UNKNOWN;
    return { id, origin: prefixOf(id) + hex(content) + log };
  });
}

/** The lowest and the highest digest that a record of the same id can have, for each id among these records. */
export function rangesOf(digests: readonly string[]): (readonly [string, string])[] {
  return [...new Set(digests.map(prefixOf))].map((prefix) => [
    prefix.padEnd(64, '0'),
    prefix.padEnd(64, 'f'),
  ]);
}

/**
 * The events that were not applied before, in order. Of two deliveries of one event, only the first is kept.
 *
 * @param existing the digests of these events that were stored already
 * @param related the earlier records of their ids
 */
export function unrecorded(
  events: readonly OutboxEvent[],
  digests: readonly EventDigests[],
  existing: readonly string[],
  related: readonly StoredRecord[],
): OutboxEvent[] {
  const seen = new Set(existing);
  const records = new Map<string, StoredRecord[]>();
  const add = (record: StoredRecord): void => {
    const prefix = prefixOf(record.digest);
    records.set(prefix, [...(records.get(prefix) ?? []), record]);
  };
  related.forEach(add);
  return events.filter((event, index) => {
    const { id = '', origin = null } = digests[index] ?? {};
    const isNew = !seen.has(origin ?? id);
    seen.add(origin ?? id);
    if (origin === null || !isNew) return isNew;
    const earlier = records.get(prefixOf(id)) ?? [];
    add({ digest: origin, recordedAt: Infinity });
    return !repeatsAny(event, { id, origin }, earlier);
  });
}

function repeatsAny(
  event: OutboxEvent,
  { id, origin }: { readonly id: string; readonly origin: string },
  records: readonly StoredRecord[],
): boolean {
  const committedAt = isOfLog(event) ? Date.parse(event.transaction.commitTime) : null;
  return records.some(({ digest, recordedAt }) => {
    if (digest !== id) return isRedelivery(originOf(digest), recordedAt, originOf(origin), committedAt);
    // An id record without an origin record of its own age is of an earlier release, and has only its time to go by.
    const hasOrigin = records.some(
      (one) => one.digest !== id && one.recordedAt <= recordedAt + CLOCK_TOLERANCE,
    );
    return !hasOrigin && isRedelivery(NO_ORIGIN, recordedAt, originOf(origin), committedAt);
  });
}

function originOf(digest: string): EventOrigin {
  const part = (index: number): string | null => {
    const text = digest.slice(PREFIX + index * CHECKSUM, PREFIX + (index + 1) * CHECKSUM);
    return text === UNKNOWN ? null : text;
  };
  return { content: part(0), transaction: part(1), server: part(2) };
}

/** The others were read from the table, or from the log of an earlier server. */
function isOfLog({ position }: OutboxEvent): boolean {
  return !position.startsWith(SNAPSHOT_PREFIX);
}

function prefixOf(digest: string): string {
  return digest.slice(0, PREFIX);
}

/** Never `UNKNOWN`. */
function hex(checksum: number): string {
  return (checksum || 1).toString(16).padStart(CHECKSUM, '0');
}
