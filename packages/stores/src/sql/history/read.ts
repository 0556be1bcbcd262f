import {
  pagesOf,
  UNDELIVERABLE_CHECKSUM,
  type HistoryEntry,
  type HistoryRead,
  type RecordedEntry,
  type RecordedId,
} from '@strandline/core';
import { HashIndex } from './hash-index.js';
import { cutoffOf } from './holds.js';
import { IdMarks } from './id-marks.js';
import { locateOldRows } from './old-rows.js';
import { Places, type Field, type Ordinals } from './places.js';
import { RememberedIds } from './remembered-ids.js';
import { entriesIn, readRows, type Content, type EntryRow, type Part } from './rows.js';
import { VERSIONS } from './schema.js';
import type { Scope } from './scope.js';
import { lastWhere, nextSegment, segmentsById } from './segments.js';

/** Rows that a search reads with one statement. All their entries may be wanted. */
const PAGE_ROWS = 200;
/** What a whole segment counts as. */
const SEGMENT_ROWS = 100;

export async function* readSpan(scope: Scope, read: HistoryRead): AsyncGenerator<HistoryEntry[]> {
  const { span, skip, key, keys = key === undefined ? undefined : [key], content } = read;
  const after = (skip && (await lastWhere(scope, span, skip)))?.id ?? 0;
  if (keys !== undefined) {
    const wanted = new Set(keys);
    for await (const rows of rowsAt(scope, await locate(scope, 'key', keys, after), content, span)) {
      const entries = rows.flatMap((row) => row.entries(wanted));
      if (entries.length > 0) yield entries;
    }
    return;
  }
  for (let segment = await nextSegment(scope, span, after); segment !== undefined;) {
    const entries = await entriesIn(scope, segment, content, read.marksOldTimes);
    if (entries.length > 0) yield entries;
    segment = await nextSegment(scope, span, segment.id);
  }
}

export async function newestOfKeys(
  scope: Scope,
  keys: readonly string[],
  limit: number,
): Promise<HistoryEntry[]> {
  const wanted = new Set(keys);
  const found: HistoryEntry[] = [];
  for await (const rows of rowsAt(scope, (await locate(scope, 'key', keys)).reverse(), false)) {
    for (const row of rows.reverse()) {
      found.push(...row.entries(wanted).reverse());
      if (found.length >= limit) return found.slice(0, limit);
    }
  }
  return found;
}

export async function lookUp(
  scope: Scope,
  ids: readonly string[],
  withEntries: boolean,
): Promise<Map<string, RecordedId>> {
  const found = new Map<string, RecordedId>();
  const note = (id: string, change: (known: RecordedId) => RecordedId): void => {
    found.set(id, change(found.get(id) ?? { pending: false, needsRow: false, spans: [] }));
  };
  const cutoff = await cutoffOf(scope);
  const wanted = new Set(ids);
  for await (const rows of rowsAt(scope, await locate(scope, 'id', ids), false)) {
    for (const row of rows) {
      const { span, writtenAt } = row.segment;
      row.forEach((stored) => {
        if (!wanted.has(stored.id)) return;
        const lacksContent = !stored.hasContent || stored.checksum === UNDELIVERABLE_CHECKSUM;
        note(stored.id, (known) => ({
          ...known,
          needsRow: known.needsRow || (lacksContent && writtenAt >= cutoff),
          spans: [...known.spans, span],
          ...(withEntries && {
            entries: [...(known.entries ?? []), recordedEntryOf(row.entry(stored), span)],
          }),
        }));
      });
    }
  }
  // Read after the entries, because expiry moves ids from the entries to the marks.
  for (const { id, checksum, stamp } of await new RememberedIds(scope).among(ids))
    note(id, (known) =>
      withEntries ? { ...known, expiredChecksum: checksum, ...(stamp && { expiredStamp: stamp }) } : known,
    );
  for (const { id } of await new IdMarks(scope, 'pending').among(ids))
    note(id, (known) => ({ ...known, pending: true }));
  return found;
}

type Located = (readonly [segment: number, ordinals: Ordinals])[];

/** Asks the indexes, so that the cost follows the entries that are wanted and not the size of the history. */
export async function locate(
  scope: Scope,
  field: Field,
  texts: readonly string[],
  after = 0,
): Promise<Located> {
  if (texts.length === 0) return [];
  const places = new Places();
  // Entries move from the old rows to the chunks, and never back.
  if (scope.version < VERSIONS.converted) await locateOldRows(scope, field, texts, after, places);
  await new HashIndex(scope).locate(field, texts, after, places);
  return places.sorted();
}

/** Pages in the order of the list. Within a page the oldest rows come first. */
export async function* rowsAt(
  scope: Scope,
  located: Located,
  content: Content,
  span?: number,
): AsyncGenerator<EntryRow[]> {
  const sizeOf = ([, ordinals]: Located[number]): number =>
    ordinals === 'whole' ? SEGMENT_ROWS : ordinals.size;
  for (const page of pagesOf(located, sizeOf, PAGE_ROWS)) {
    const segments = await segmentsById(
      scope,
      page.map(([id]) => id),
    );
    const parts = page.flatMap(([id, ordinals]): Part[] => {
      const segment = segments.get(id);
      return segment === undefined || (span ?? segment.span) !== segment.span ? [] : [[segment, ordinals]];
    });
    for (const some of pagesOf(parts, ([{ contentBytes }]) => (content === true ? contentBytes : 0)))
      yield await readRows(scope, some, content);
  }
}

function recordedEntryOf(entry: HistoryEntry, span: number): RecordedEntry {
  const { key, position, table, transaction, checksum, filtered } = entry;
  return { span, key, position, table, transaction, checksum, ...(filtered && { filtered }) };
}
