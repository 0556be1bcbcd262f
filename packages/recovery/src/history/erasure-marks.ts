import {
  isUndeliverable,
  keyChecksumOf,
  recordedTimeOf,
  UNDELIVERABLE_CHECKSUM,
  type ErasureMark,
  type HistoryEntry,
  type OutboxEvent,
  type RememberedId,
} from '@strandline/core';
import {
  decodePosition,
  differs,
  fingerprintOf,
  recordedPosition,
  type CompleteHistory,
  type MappingChanges,
} from '@strandline/delivery';

/*
 * An erasure mark says that an event must never be delivered again. It never expires, because the log can keep the
 * event for longer than the history does. It must therefore never match a later event.
 *
 * Suppose that event 7 of the key a is erased, the table is truncated, and the application writes an equal row 7. Only
 * the commit time shows that this row is new. So a mark has a range of commit times: the time of the erased event's
 * transaction if that is known, and otherwise all times up to the erasure.
 *
 * A row that is read from the table has no commit time to compare. If it looks like the erased event, it counts as that
 * event until the erased row is known to be deleted. The mark's field `hasRow` is true until then.
 */

/** The history's record of an event: its entry, or the id that is remembered after the entry has expired. */
export type EventTrace =
  | RememberedId
  | (Pick<HistoryEntry, 'id' | 'key' | 'position'> & Partial<Pick<HistoryEntry, 'transaction' | 'checksum'>>);

type Marks = Pick<CompleteHistory, 'erased'>;

/** Returns the records that belong to erased events. */
export async function erasedRecords<Trace extends EventTrace>(
  store: Marks,
  pipeline: string,
  records: readonly Trace[],
): Promise<ReadonlySet<Trace>> {
  return new Set((await erasedDeliveries(store, pipeline, records)).keys());
}

/** For each record of an erased event, whether the pipeline is known to have delivered it before. */
export async function erasedDeliveries<Trace extends EventTrace>(
  store: Marks,
  pipeline: string,
  records: readonly Trace[],
): Promise<ReadonlyMap<Trace, boolean>> {
  const marks = await marksById(
    store,
    pipeline,
    records.map(({ id }) => id),
  );
  return new Map(
    records.flatMap((record) => {
      const own = marks.get(record.id)?.filter((mark) => fitsRecord(mark, record)) ?? [];
      return own.length === 0 ? [] : [[record, own.some(({ wasDelivered }) => wasDelivered)]];
    }),
  );
}

export async function withoutErased<Trace extends EventTrace>(
  store: Marks,
  pipeline: string,
  records: readonly Trace[],
): Promise<readonly Trace[]> {
  const erased = await erasedRecords(store, pipeline, records);
  return erased.size === 0 ? records : records.filter((record) => !erased.has(record));
}

export async function marksById(
  store: Marks,
  name: string,
  ids: readonly string[],
): Promise<ReadonlyMap<string, readonly ErasureMark[]>> {
  return byId(ids.length === 0 ? [] : await store.erased(name, ids));
}

export function byId<Item extends { readonly id: string }>(items: readonly Item[]): Map<string, Item[]> {
  const found = new Map<string, Item[]>();
  for (const item of items) found.set(item.id, [...(found.get(item.id) ?? []), item]);
  return found;
}

/** Adds marks. The store replaces all marks of an id at once, so the existing ones are written again with them. */
export async function addMarks(
  store: CompleteHistory,
  name: string,
  marks: readonly ErasureMark[],
): Promise<void> {
  if (marks.length === 0) return;
  const stored = await store.erased(name, [...byId(marks).keys()]);
  const textOf = ({ id, keyChecksum, checksum, from, to, hasRow }: ErasureMark): string =>
    JSON.stringify([id, keyChecksum, checksum, from, to, hasRow]);
  const merged = new Map<string, ErasureMark>();
  for (const mark of [...stored, ...marks])
    merged.set(textOf(mark), { ...merged.get(textOf(mark)), ...mark });
  await store.markErased?.(name, [...merged.values()]);
}

/** Clears `hasRow` for ids whose rows are deleted. A row that takes such an id later is a new event. */
export async function markRowsGone(
  store: CompleteHistory,
  name: string,
  ids: readonly string[],
): Promise<void> {
  const stale = [...(await marksById(store, name, ids)).values()].filter((marks) =>
    marks.some(({ hasRow }) => hasRow),
  );
  if (stale.length > 0)
    await store.markErased?.(
      name,
      stale.flat().map((mark) => ({ ...mark, hasRow: false })),
    );
}

/** The fields of a record that are compared with a mark. A record without a time gets the range of all times. */
export function traitsOfRecord(record: EventTrace): Omit<ErasureMark, 'hasRow'> {
  const { id, checksum = null } = record;
  if (!('key' in record)) {
    const { stamp } = record;
    return {
      id,
      keyChecksum: stamp?.keyChecksum ?? null,
      checksum,
      from: stamp?.committedAt ?? 0,
      to: stamp?.committedAt ?? Infinity,
    };
  }
  const { key, transaction } = record;
  const times = transaction
    ? [recordedTimeOf(transaction), transaction.commitTime].map((time) => Date.parse(time) || 0)
    : [0, Infinity];
  return { id, keyChecksum: keyChecksumOf(key), checksum, from: Math.min(...times), to: Math.max(...times) };
}

/** @param committedBy the time of the erasure */
export function erasureMarkOfRecord(record: EventTrace, committedBy: number): ErasureMark {
  const traits = { ...traitsOfRecord(record), hasRow: false };
  if (hasCommitTime(record)) return traits;
  // The record's time may be the time at which its row was read. That comes from another clock, which may be ahead.
  return { ...traits, from: 0, to: Math.max(committedBy, Number.isFinite(traits.to) ? traits.to : 0) };
}

/** False for a row that was read from the table, and for an expired id, which does not show how it was read. */
export function hasCommitTime(record: EventTrace): boolean {
  return (
    'key' in record &&
    (record.transaction?.id ?? '0') !== '0' &&
    decodePosition(recordedPosition(record.position)).kind !== 'snapshot'
  );
}

export function fitsRecord(mark: Omit<ErasureMark, 'hasRow'>, record: EventTrace): boolean {
  const traits = traitsOfRecord(record);
  const isSame = (name: 'keyChecksum' | 'checksum'): boolean =>
    mark[name] === null || traits[name] === null || mark[name] === traits[name];
  return isSame('keyChecksum') && isSame('checksum') && overlaps(mark, traits);
}

/**
 * Whether the mark matches an event, and how:
 *
 * - `event`: the event's time lies in the mark's range.
 * - `row`: the event was read from the table at another time, and looks like the erased row, which may still exist.
 */
export function fitsEvent(
  mark: ErasureMark,
  event: OutboxEvent,
  changes: MappingChanges,
): 'event' | 'row' | null {
  const { keyChecksum, checksum, to } = mark;
  const stamp = keyChecksum === null ? undefined : { keyChecksum, committedAt: to };
  const { key } = fingerprintOf({ checksum, stamp }, changes);
  const isInTime = overlaps(mark, traitsOfRecord(event));
  // An event with this id, key and time is erased whatever its content, which the table may have reformatted.
  if (isInTime && key === keyChecksumOf(event.key) && key !== 0) return 'event';
  // The log has an undeliverable row as it was before any correction, so only a key that could be read counts.
  const isOther = isUndeliverable(event)
    ? key !== null && ![0, key].includes(keyChecksumOf(event.key))
    : differs({ checksum, stamp }, event, changes);
  if (isOther) return null;
  if (isInTime) return 'event';
  const isAlike = checksum === null || isUndeliverable(event) === (checksum === UNDELIVERABLE_CHECKSUM);
  return mark.hasRow && isAlike && !hasCommitTime(event) ? 'row' : null;
}

export function overlaps(a: Pick<ErasureMark, 'from' | 'to'>, b: Pick<ErasureMark, 'from' | 'to'>): boolean {
  return a.from <= b.to && b.from <= a.to;
}
