import {
  UNDELIVERABLE_CHECKSUM,
  type HistoryEntry,
  type HistoryRead,
  type RecordedEntry,
  type RecordedId,
} from '@strandline/core';
import { chunksOf } from '../database/chunks.js';
import type { Row } from '../database/dialect.js';
import { marks } from '../database/insert.js';
import { integerOf } from '../database/row.js';
import { readChecksum, readEntry, readId } from './entry-codec.js';
import { cutoffOf } from './holds.js';
import { ID_CHUNK, IdMarks } from './id-marks.js';
import { RememberedIds } from './remembered-ids.js';
import type { Scope } from './scope.js';
import { lastSkipped, nextSegment, segmentsById, type Segment } from './segments.js';

/** Segments that are searched for keys with one statement. All their entries may have those keys. */
const KEY_SEGMENTS = 16;
/** Pairs of a segment and a key that one statement lists. It must exceed the keys of a read. */
const KEY_PAIRS = 20_000;

export async function* readSpan(scope: Scope, read: HistoryRead): AsyncGenerator<HistoryEntry[]> {
  const { span, skip, key, keys = key === undefined ? undefined : [key], content } = read;
  const after = skip === undefined ? 0 : await lastSkipped(scope, span, skip);
  if (keys !== undefined) {
    yield* readKeys(scope, { span, content }, keys, after);
    return;
  }
  for (let segment = await nextSegment(scope, span, after); segment !== undefined;) {
    const entries = await entriesIn(scope, [segment], undefined, content);
    if (entries.length > 0) yield entries;
    segment = await nextSegment(scope, span, segment.id);
  }
}

/** Asks the index which keys each segment has, so that the cost follows their entries and not the size of the history. */
async function* readKeys(
  scope: Scope,
  { span, content }: HistoryRead,
  keys: readonly string[],
  skipped: number,
): AsyncGenerator<HistoryEntry[]> {
  const hashes = new Map(keys.map((key) => [key, scope.hash(key)]));
  for (let after = keys.length === 0 ? undefined : skipped; after !== undefined;) {
    const { rows } = await scope.session.run(
      `select distinct segment, key_hash from ${scope.entries} where key_hash in (${marks(hashes.size)}) and segment > ?
        order by segment limit ?`,
      [...hashes.values(), after, KEY_PAIRS],
    );
    const pairs = rows.map((row) => ({ id: integerOf(row, 'segment'), hash: integerOf(row, 'key_hash') }));
    const ids = [...new Set(pairs.map(({ id }) => id))];
    // The limit may have cut the last segment's keys short.
    const isCut = rows.length === KEY_PAIRS;
    if (isCut) ids.pop();
    for (const chunk of chunksOf(ids, KEY_SEGMENTS)) {
      const present = new Set(pairs.filter(({ id }) => chunk.includes(id)).map(({ hash }) => hash));
      const segments = [...(await segmentsById(scope, chunk)).values()].filter((one) => one.span === span);
      const wanted = [...hashes].filter(([, hash]) => present.has(hash)).map(([key]) => key);
      const entries = await entriesIn(scope, segments, wanted, content);
      if (entries.length > 0) yield entries;
    }
    after = isCut ? ids.at(-1) : undefined;
  }
}

export async function newestOfKey(scope: Scope, key: string, limit: number): Promise<HistoryEntry[]> {
  let found: HistoryEntry[] = [];
  for (let before = 2 ** 31 - 1; found.length < limit;) {
    const { last, segments } = await segmentsOfKey(scope, key, before);
    if (last === undefined) break;
    before = last;
    found = found.concat((await entriesIn(scope, segments, [key], false)).reverse());
  }
  return found.slice(0, limit);
}

export async function idsIn({ session, entries }: Scope, segment: number): Promise<string[]> {
  const { rows } = await session.run(`select data from ${entries} where segment = ?`, [segment]);
  return rows.map(idOf);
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
  for (const chunk of chunksOf(ids, ID_CHUNK)) {
    const wanted = new Set(chunk);
    // Until it has statistics, Postgres scans the whole table for a long list. It cannot see the length of a subquery's.
    const list = marks(chunk.length);
    const { rows } = await scope.session.run(
      `select segment, data, case when content is null then 1 else 0 end as bare from ${scope.entries}
        where id_hash ${scope.isMysql ? `in (${list})` : `= any (array(select unnest(array[${list}]::int[])))`}`,
      chunk.map((id) => scope.hash(id)),
    );
    const segments = await segmentsById(scope, [...new Set(rows.map((row) => integerOf(row, 'segment')))]);
    for (const row of rows) {
      const [id, segment] = [idOf(row), segments.get(integerOf(row, 'segment'))];
      if (segment === undefined || !wanted.has(id)) continue;
      const lacksContent =
        integerOf(row, 'bare') === 1 || readChecksum(row['data'] as Buffer) === UNDELIVERABLE_CHECKSUM;
      const needsRow = lacksContent && segment.writtenAt >= cutoff;
      note(id, (known) => ({
        ...known,
        needsRow: known.needsRow || needsRow,
        spans: [...known.spans, segment.span],
        ...(withEntries && { entries: [...(known.entries ?? []), recordedEntryOf(row, segment)] }),
      }));
    }
    // Read after the entries, because expiry moves ids from the entries to the marks.
    for (const { id, checksum } of await new RememberedIds(scope).among(chunk))
      note(id, (known) => (withEntries ? { ...known, expiredChecksum: checksum } : known));
    for (const { id } of await new IdMarks(scope, 'pending').among(chunk))
      note(id, (known) => ({ ...known, pending: true }));
  }
  return found;
}

/** The preceding segments with the key's hash. `last` is where to continue, and is undefined at the end. */
async function segmentsOfKey(
  scope: Scope,
  key: string,
  before: number,
): Promise<{ last: number | undefined; segments: Segment[] }> {
  const { rows } = await scope.session.run(
    `select distinct segment from ${scope.entries} where key_hash = ? and segment < ? order by segment desc limit ?`,
    [scope.hash(key), before, KEY_SEGMENTS],
  );
  const ids = rows.map((row) => integerOf(row, 'segment'));
  return { last: ids.at(-1), segments: [...(await segmentsById(scope, ids)).values()] };
}

export async function entriesIn(
  scope: Scope,
  segments: readonly Segment[],
  keys: readonly string[] | undefined,
  content: boolean,
): Promise<HistoryEntry[]> {
  if (segments.length === 0) return [];
  const bases = new Map(segments.map(({ id, base }) => [id, base]));
  // Sorted here: with ORDER BY, a planner may scan the primary key instead of using the key's index.
  const { rows } = await scope.session.run(
    `select segment, ordinal, data, ${content ? 'content' : 'null as content'} from ${scope.entries}
      where segment in (${marks(bases.size)})${keys === undefined ? '' : ` and key_hash in (${marks(keys.length)})`}`,
    [...bases.keys(), ...(keys ?? []).map((key) => scope.hash(key))],
  );
  const wanted = keys && new Set(keys);
  const difference = (a: Row, b: Row, column: string): number => integerOf(a, column) - integerOf(b, column);
  return rows
    .toSorted((a, b) => difference(a, b, 'segment') || difference(a, b, 'ordinal'))
    .flatMap((row) => {
      const base = bases.get(integerOf(row, 'segment'));
      return base === undefined
        ? []
        : [readEntry(row['data'] as Buffer, row['content'] as Buffer | null, base)];
    })
    .filter(({ key }) => wanted?.has(key) !== false);
}

function recordedEntryOf(row: Row, { span, base }: Segment): RecordedEntry {
  const { key, position, transaction, checksum, filtered } = readEntry(row['data'] as Buffer, null, base);
  return { span, key, position, transaction, checksum, ...(filtered && { filtered }) };
}

function idOf(row: Row): string {
  return readId(row['data'] as Buffer);
}
