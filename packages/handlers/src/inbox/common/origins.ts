import {
  CLOCK_TOLERANCE,
  comparableKey,
  hasSpelling,
  isRedelivery,
  isReusableId,
  SNAPSHOT_PREFIX,
  type EventOrigin,
  type OutboxEvent,
} from '@strandline/core';
import { crc32 } from 'node:zlib';

/*
 * An id can start over, so its record alone does not show that an event was applied. An event with such an id gets a second
 * record, of its origin. It is a row and not a column, because the inbox may not alter its table.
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

/** How to treat the id records of releases up to 0.3.0, which have no origin record. */
export interface BareRecords {
  /** The inbox's option, in milliseconds. */
  readonly keep: number;
  /** Called for an event that is skipped although it seems to be newer than the record. */
  readonly onDoubt: (event: OutboxEvent) => void;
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
    const log = isOfLog(event) ? hex(crc32(event.transaction.id)) + ofServer : UNKNOWN + UNKNOWN;
    return { id, origin: prefixOf(id) + contentOf(event, event.payloadText) + log };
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
  bare: BareRecords,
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
    return !repeatsAny(event, { id, origin }, earlier, bare);
  });
}

/**
 * What the stored records say of each event, whatever the other events are. `same id`: only another event with its id is recorded.
 *
 * @param related all records of their ids
 */
export function statesOf(
  events: readonly OutboxEvent[],
  digests: readonly EventDigests[],
  related: readonly StoredRecord[],
  keep: number,
): ('recorded' | 'same id' | 'missing')[] {
  const records = new Map<string, StoredRecord[]>();
  for (const record of related)
    records.set(prefixOf(record.digest), [...(records.get(prefixOf(record.digest)) ?? []), record]);
  return events.map((event, index) => {
    const { id = '', origin = null } = digests[index] ?? {};
    const own = records.get(prefixOf(id));
    if (own === undefined) return 'missing';
    if (origin === null || own.some(({ digest }) => digest === origin)) return 'recorded';
    return repeatsAny(event, { id, origin }, own, { keep, onDoubt: () => undefined })
      ? 'recorded'
      : 'same id';
  });
}

/**
 * A bare id record has only its time, by which a clock that is behind looks like a new row with an old id. The releases that wrote
 * it let the clocks differ by `keep`, and forbade reusing an id within `keep`, so it counts for that long. That ends early if a
 * later origin record shows that two different events have had the id.
 */
function repeatsAny(
  event: OutboxEvent,
  { id, origin }: { readonly id: string; readonly origin: string },
  records: readonly StoredRecord[],
  { keep, onDoubt }: BareRecords,
): boolean {
  const committedAt = isOfLog(event) ? Date.parse(event.transaction.commitTime) : null;
  const repeats = ({ digest, recordedAt }: StoredRecord, at: number | null): boolean => {
    const [earlier, own] = [originOf(digest), originOf(origin)];
    const { content } = earlier;
    // A change of the column's type may have reformatted the row between the two deliveries.
    return (
      isRedelivery(earlier, recordedAt, own, at) ||
      (isRedelivery(earlier, recordedAt, { ...own, content }, at) &&
        hasSpelling(event.payloadText, (text) => contentOf(event, text) === content))
    );
  };
  const origins = records.filter(({ digest }) => digest !== id);
  if (origins.some((one) => repeats(one, committedAt))) return true;
  const since = records.find(({ digest }) => digest === id)?.recordedAt;
  if (since === undefined) return false;
  const others = origins.filter((one) => one.recordedAt >= since - CLOCK_TOLERANCE && !repeats(one, null));
  // The two records of an event have one time, unless a large batch has divided them between two statements.
  const hasOrigin =
    origins.some(({ recordedAt }) => recordedAt === since) ||
    others.some(({ recordedAt }) => recordedAt <= since + CLOCK_TOLERANCE);
  const lead = (committedAt ?? since) - since;
  if (hasOrigin || lead > (others.length > 0 ? CLOCK_TOLERANCE : keep)) return false;
  if (lead > CLOCK_TOLERANCE) onDoubt(event);
  return true;
}

function contentOf({ key, type }: OutboxEvent, payloadText: string | null): string {
  return hex(crc32(payloadText ?? '', crc32(`${comparableKey(key)}\0${type ?? ''}\0`)));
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

const BYTES = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

/** Never `UNKNOWN`. For a number above 2³¹, `toString(16)` takes the slow path of fractions. */
function hex(checksum: number): string {
  let text = '';
  for (let shift = 24; shift >= 0; shift -= 8) text += BYTES[((checksum || 1) >>> shift) & 0xff] ?? '';
  return text;
}
