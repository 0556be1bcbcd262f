import {
  comparableKey,
  isReusableId,
  keyChecksumOf,
  recordedOutcome,
  type DeadLetterState,
  type EntryPlace,
  type ErasureMark,
  type HistoryEntry,
  type RecordedEntry,
  type RecordedId,
  type RecordedOutcomes,
} from '@strandline/core';
import { discardedAmong, fingerprintOf, isErasedKey, UNKNOWN_KEY } from '@strandline/delivery';
import {
  byId,
  fitsRecord,
  hasCommitTime,
  erasureMarkOfRecord,
  marksById,
  overlaps,
  traitsOfRecord,
  type EventTrace,
} from '../history/erasure-marks.js';
import { expiredRecordOf } from '../history/entries.js';
import type { EraseContext } from './context.js';
import { entryOfLetter, lettersOf, type Listing } from './listing.js';
import type { Reader } from './readers.js';

/*
 * The listed ids lead to each pipeline's records, whatever key it gives the rows. But an id can have had several events. Suppose that
 * row 7 of Ann was deleted by a TRUNCATE, and row 7 is now Bob's. Erasing Bob must leave Ann's entry and dead letter alone, also in a
 * pipeline whose key is the country of both. `isListed` decides that.
 */

/** One pipeline's records of the listed events, and the erasure marks to store for it. */
export interface Traces {
  readonly reader: Reader;
  readonly marks: readonly ErasureMark[];
  readonly entries: readonly (EntryPlace & { readonly key: string })[];
  /** The ids of the dead letters. */
  readonly letters: readonly string[];
  /** The key of one of those dead letters that has been released, so that the pipeline may be retrying it. */
  readonly retriedKey: string | null;
  /** By id, the keys that its records have under its present mapping. This and the following have the erasing pipeline's ids. */
  readonly keysById: ReadonlyMap<string, readonly string[]>;
  /** The ids that no earlier erasure has marked here. */
  readonly unmarked: ReadonlySet<string>;
  /** As in `ErasedPipeline`. */
  readonly delivered: readonly string[];
  readonly mayHaveDelivered: readonly string[];
}

/** What is known of one listed id. */
interface ListedId {
  /** There are several if the id was reused. */
  readonly keys: readonly string[];
  readonly row: HistoryEntry | undefined;
  readonly records: readonly EventTrace[];
  readonly isTaken: boolean;
}

type Letter = HistoryEntry & {
  readonly letter: string;
  readonly state: DeadLetterState;
  readonly hasFailed: boolean;
};
type Entry = RecordedEntry & { readonly id: string };
type PipelineRecord = EventTrace | Entry | Letter;

/** A pipeline's records of one listed id. */
interface OfId {
  readonly id: string;
  readonly ownId: string;
  readonly row: HistoryEntry | undefined;
  readonly chosen: readonly PipelineRecord[];
  /** The marks of earlier erasures. */
  readonly earlier: readonly ErasureMark[];
}

export async function findTraces(context: EraseContext, reader: Reader, listing: Listing): Promise<Traces> {
  const { pipeline, keysChangedAt } = reader;
  const found = await chooseRecords(context, reader, listing);
  const all = found.flatMap(({ chosen }) => chosen);
  const [entries, letters] = [all.filter(isEntry), all.filter(isLetter)];
  const discarded = new Set((await discardedOf(context, reader, found)).map(({ id }) => id));
  const handled = await context.store.outcomes?.(
    pipeline,
    found.map(({ id }) => id),
  );
  const traces = {
    marks: [] as ErasureMark[],
    keysById: new Map<string, string[]>(),
    unmarked: new Set<string>(),
    delivered: [] as string[],
    mayHaveDelivered: [] as string[],
  };
  for (const one of found) {
    const { id, ownId, row, chosen, earlier } = one;
    const outcomes = handled?.get(id);
    // A webhook's receiver has had the payload, whatever it answered.
    const hasFailed =
      chosen.some((record) => isLetter(record) && record.hasFailed) ||
      (chosen.length > 0 && outcomes?.stories.some(({ failure }) => failure !== undefined) === true);
    const delivery = discarded.has(id) ? false : deliveryOf(one, outcomes);
    const wasDelivered =
      delivery === false && (hasFailed || hasDeliveryTime(chosen, outcomes)) ? null : delivery;
    if (wasDelivered !== false) traces[wasDelivered ? 'delivered' : 'mayHaveDelivered'].push(ownId);
    const marks = erasureMarksOf(id, chosen, row, reader, listing);
    traces.marks.push(...marks.map((mark) => (wasDelivered === true ? { ...mark, wasDelivered } : mark)));
    const isRowMarked = (mark: ErasureMark): boolean =>
      mark.hasRow && row !== undefined && fitsRecord({ ...mark, from: 0, to: Infinity }, row);
    if (
      !chosen.every((record) => isMarked(record, earlier)) ||
      (row !== undefined && reader.hasSameKeys && !earlier.some(isRowMarked))
    )
      traces.unmarked.add(ownId);
    const keys = chosen.flatMap((record) =>
      'key' in record && isRealKey(record.key) && (record.transaction?.commitTime ?? '') > keysChangedAt
        ? record.key
        : [],
    );
    if (keys.length > 0) traces.keysById.set(ownId, keys);
  }
  const outcomes = letters.length === 0 ? [] : await context.letters.outcomes?.(pipeline, letters);
  return {
    ...traces,
    reader,
    entries,
    letters: letters.map(({ letter }) => letter),
    retriedKey: outcomes?.find(({ outcome }) => outcome === 'released')?.key ?? null,
  };
}

/** False for the digest of an erased key, and for the text that stands in for a missing key. */
export function isRealKey(key: string): boolean {
  return comparableKey(key) === key && !isErasedKey(key);
}

async function chooseRecords(context: EraseContext, reader: Reader, listing: Listing): Promise<OfId[]> {
  const { pipeline } = reader;
  const ownIds = new Map([...listing.ids].map((id) => [reader.idOf(id), id]));
  const recorded = await context.store.lookUp(pipeline, [...ownIds.keys()], { entries: true });
  const marks = await marksById(context.store, pipeline, [...ownIds.keys()]);
  const stored: Letter[] = [];
  for await (const [letter, key] of lettersOf(context, pipeline, [...listing.keys.keys()]))
    if (ownIds.has(letter.event.id))
      stored.push({
        ...entryOfLetter(letter, key),
        letter: letter.id,
        state: letter.state,
        hasFailed: letter.failure !== null && letter.reason !== 'undeliverable',
      });
  const [lettersById, listedById] = [byId(stored), byId(listing.records)];
  return [...ownIds].map(([id, ownId]) => {
    const [row, records = [], earlier = []] = [listing.rows.get(ownId), listedById.get(ownId), marks.get(id)];
    const keys = [...(row ? [row] : []), ...records].map(({ key }) => key);
    const listed = { keys, row, records, isTaken: listing.taken.has(ownId) };
    // Leaves out any event that has reused the id since the list was made.
    const all = [...(lettersById.get(id) ?? []), ...recordsInOrder(id, recorded.get(id))].filter(
      (one) => !hasCommitTime(one) || traitsOfRecord(one).from <= listing.erasure.committedBy,
    );
    // If only an earlier erasure has listed the id, its marks are all that tells the event from others.
    const chosen = all.filter((record) =>
      keys.length === 0 ? isMarked(record, earlier) : isListed(record, all, listed, reader),
    );
    return { id, ownId, row, chosen, earlier };
  });
}

/**
 * Whether the pipeline has delivered the event, unless it was discarded. Null if that is unknown. An earlier erasure has
 * deleted any dead letter, so an entry without one then proves nothing.
 */
function deliveryOf({ chosen, earlier }: OfId, outcomes: RecordedOutcomes | undefined): boolean | null {
  const marks = earlier.filter(
    (mark) => chosen.length === 0 || chosen.some((record) => fitsRecord(mark, record)),
  );
  const [letters, entries] = [chosen.filter(isLetter), chosen.filter(isEntry)];
  if (marks.some(({ wasDelivered }) => wasDelivered)) return true;
  const how = outcomes?.stories.at(-1)?.outcome?.how;
  // No function has seen it in live delivery, but a replay may have had a route for it.
  if (
    how === undefined
      ? outcomes?.entries.at(-1)?.ignored === true && letters.length === 0
      : how !== 'delivered'
  )
    return null;
  if (letters.some(({ state }) => state === 'handled')) return true;
  const isFiltered = how === undefined && entries.length > 0 && entries.every(({ filtered }) => filtered);
  if (letters.length > 0 || isFiltered) return false;
  return chosen.length === 0 || marks.length > 0 ? null : true;
}

/**
 * A dead letter with such a time was delivered by an earlier reading, as before the offset was moved back. That is no proof, because an
 * event that has only just been parked can still have the time that was expected of it.
 */
function hasDeliveryTime(chosen: readonly PipelineRecord[], outcomes: RecordedOutcomes | undefined): boolean {
  return chosen.filter(isEntry).some(({ position }) => {
    const entry = outcomes?.entries.findLast((one) => one.position === position);
    const { how, at } = recordedOutcome(outcomes?.stories.at(-1), entry);
    return how === 'delivered' && at > 0;
  });
}

/** A discard mark has the key, which for an expired entry only the row can supply. */
async function discardedOf(
  { store }: EraseContext,
  { pipeline, hasSameKeys }: Reader,
  found: readonly OfId[],
): Promise<readonly { readonly id: string }[]> {
  const events = found.flatMap(({ id, row, chosen }) =>
    chosen.flatMap((record) => {
      if (isEntry(record)) return [record];
      return hasSameKeys && row !== undefined && !isLetter(record) ? [{ id, key: row.key }] : [];
    }),
  );
  return events.length === 0 ? [] : [...(await discardedAmong(store, pipeline, events)).keys()];
}

function isMarked(record: EventTrace, marks: readonly ErasureMark[]): boolean {
  return marks.some((mark) => fitsRecord(mark, record));
}

function isEntry(record: PipelineRecord): record is Entry {
  return 'span' in record;
}

function isLetter(record: PipelineRecord): record is Letter {
  return 'letter' in record;
}

/**
 * The marks for pipelines that are created or reset later. Such a pipeline may map keys differently, so a row's mark
 * gets the commit time of its transaction where that is known.
 */
export function sharedErasureMarksOf({ rows, records, erasure: { committedBy } }: Listing): ErasureMark[] {
  const recorded = byId(records);
  const ofRows = [...rows.values()].map((row): ErasureMark => {
    const last = recorded
      .get(row.id)
      ?.findLast((record) => record.checksum === row.checksum && hasCommitTime(record));
    return {
      ...(last ? erasureMarkOfRecord(last, committedBy) : erasureMarkOfRow(row, committedBy)),
      hasRow: true,
    };
  });
  return [...ofRows, ...records.map((record) => erasureMarkOfRecord(record, committedBy))];
}

function erasureMarksOf(
  id: string,
  chosen: readonly EventTrace[],
  row: EventTrace | undefined,
  { hasSameKeys }: Reader,
  { erasure: { committedBy } }: Listing,
): ErasureMark[] {
  const marks = chosen.map((record, index) => ({
    ...erasureMarkOfRecord(record, committedBy),
    hasRow: row !== undefined && index === chosen.length - 1,
  }));
  return row !== undefined && hasSameKeys ? [...marks, { ...erasureMarkOfRow(row, committedBy), id }] : marks;
}

function erasureMarkOfRow(row: EventTrace, committedBy: number): ErasureMark {
  return { ...traitsOfRecord(row), from: 0, to: committedBy, hasRow: true };
}

/** Oldest first. */
function recordsInOrder(id: string, recorded: RecordedId | undefined): readonly PipelineRecord[] {
  if (recorded === undefined) return [];
  const entries = (recorded.entries ?? []).map((entry) => ({ ...entry, id }));
  const expired = expiredRecordOf(id, recorded);
  return entries.length > 0 && expired.checksum === null ? entries : [expired, ...entries];
}

/**
 * Whether a record with a listed id is of an event that is being erased, and not of another event with that id. The key
 * decides if it can be compared. Otherwise the commit decides, and failing that, whether all records of the id fit one
 * event.
 *
 * @param all the pipeline's records of the id, with the latest one last
 */
function isListed(
  record: EventTrace,
  all: readonly EventTrace[],
  { keys, row, records, isTaken }: ListedId,
  { hasSameKeys, keysChangedAt }: Reader,
): boolean {
  if (!isReusableId(record.id) && !isTaken) return true;
  const { key } = fingerprintOf(record, { keysChangedAt });
  if (hasSameKeys && key !== null) return keys.some((one) => keyChecksumOf(one) === key);
  if (hasSameKeys && 'key' in record && keys.includes(record.key)) return true;
  const logged = records.filter(hasCommitTime);
  if (hasCommitTime(record) && logged.some((one) => isSameCommit(one, record))) return true;
  // Every pipeline has settled the row, so the latest record is the row's.
  if (row !== undefined) return isOfOneEvent(record, all.at(-1) ?? record);
  if (hasCommitTime(record) && logged.length === records.length) return false;
  // The entry of an undeliverable row has neither the key nor the checksum that the row got when it was corrected. If
  // it is the id's only entry, it belongs to the listed dead letter.
  const isOnlyEntry = all.every((one) => (one === record) !== 'letter' in one);
  if (isOnlyEntry && 'key' in record && record.key === UNKNOWN_KEY) return !isTaken;
  return !isTaken && all.every((one) => isOfOneEvent(record, one));
}

function isOfOneEvent(a: EventTrace, b: EventTrace): boolean {
  if (hasCommitTime(a) && hasCommitTime(b)) return isSameCommit(a, b);
  return fitsRecord({ ...traitsOfRecord(a), from: 0, to: Infinity }, b);
}

function isSameCommit(a: EventTrace, b: EventTrace): boolean {
  return (
    'key' in a &&
    'key' in b &&
    a.transaction?.id === b.transaction?.id &&
    overlaps(traitsOfRecord(a), traitsOfRecord(b))
  );
}
