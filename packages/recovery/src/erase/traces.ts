import { isReusableId, type EntryPlace, type ErasureMark, type RecordedId } from '@strandline/core';
import { matchByKey, UNKNOWN_KEY } from '@strandline/delivery';
import {
  byId,
  fitsRecord,
  hasCommitTime,
  erasureMarkOfRecord,
  overlaps,
  traitsOfRecord,
  type EventTrace,
} from '../history/erasure-marks.js';
import { expiredRecordOf } from '../history/row-matcher.js';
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
  readonly entries: readonly EntryPlace[];
  /** The ids of the dead letters. */
  readonly letters: readonly string[];
  /** Whether one of those dead letters has been released, so that the pipeline may be retrying it. */
  readonly isRetrying: boolean;
}

/** What is known of one listed id. */
interface ListedId {
  readonly key: string;
  readonly row: EventTrace | undefined;
  readonly records: readonly EventTrace[];
  readonly isTaken: boolean;
}

export async function findTraces(context: EraseContext, reader: Reader, listing: Listing): Promise<Traces> {
  const { pipeline } = reader;
  const ownIds = new Map([...listing.ids].map((id) => [reader.idOf(id), id]));
  const recorded = await context.store.lookUp(pipeline, [...ownIds.keys()], { entries: true });
  const stored: (EventTrace & { readonly key: string; readonly letter: string })[] = [];
  // These have the key even if its text is damaged in the store.
  const ofKey = new Set<string>();
  for await (const page of lettersOf(context, pipeline, listing.key))
    for (const { id } of page) ofKey.add(id);
  for await (const page of lettersOf(context, pipeline))
    for (const letter of page) {
      const key = ofKey.has(letter.id) ? listing.key : letter.event.key;
      if (ownIds.has(letter.event.id)) stored.push({ ...entryOfLetter(letter), key, letter: letter.id });
    }
  const [lettersById, listedById] = [byId(stored), byId(listing.records)];
  const found = { marks: [] as ErasureMark[], entries: [] as EntryPlace[], letters: [] as typeof stored };
  for (const [id, ownId] of ownIds) {
    const listed = {
      key: listing.key,
      row: listing.rows.get(ownId),
      records: listedById.get(ownId) ?? [],
      isTaken: listing.taken.has(ownId),
    };
    const [history, letters] = [recordsInOrder(id, recorded.get(id)), lettersById.get(id) ?? []];
    // Leaves out any event that has reused the id since the list was made.
    const all = [...letters, ...history].filter(
      (one) => !hasCommitTime(one) || traitsOfRecord(one).from <= listing.erasure.committedBy,
    );
    const chosen = all.filter((record) => isListed(record, all, listed, reader));
    found.marks.push(...erasureMarksOf(id, chosen, listed.row, reader, listing));
    found.entries.push(
      ...history.flatMap((record) => ('span' in record && chosen.includes(record) ? record : [])),
    );
    found.letters.push(...letters.filter((letter) => chosen.includes(letter)));
  }
  const outcomes =
    found.letters.length === 0 ? [] : await context.letters.outcomes?.(pipeline, found.letters);
  return {
    ...found,
    reader,
    letters: found.letters.map(({ letter }) => letter),
    isRetrying: outcomes?.some(({ outcome }) => outcome === 'released') === true,
  };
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
function recordsInOrder(
  id: string,
  recorded: RecordedId | undefined,
): readonly (EventTrace | (EventTrace & EntryPlace))[] {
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
  { key, row, records, isTaken }: ListedId,
  { hasSameKeys, keysChangedAt }: Reader,
): boolean {
  if (!isReusableId(record.id) && !isTaken) return true;
  const byKey = hasSameKeys ? matchByKey(record, key, { keysChangedAt }) : 'unknown';
  if (byKey !== 'unknown') return byKey === 'same';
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
