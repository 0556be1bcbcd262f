import { recordedTimeOf, type HistoryEntry, type HistoryWrite, type Position } from '@strandline/core';
import type { Value } from '../database/dialect.js';
import { marks } from '../database/insert.js';
import { integerOf } from '../database/row.js';
import { toStored } from '../database/text.js';
import { ChunkRows } from './chunk-rows.js';
import { Base } from './chunk.js';
import { HashIndex } from './hash-index.js';
import { SegmentHashes } from './postings.js';
import { ordinalsOf, rowsOf } from './rows.js';
import { ORDINALS } from './schema.js';
import type { Scope } from './scope.js';
import { lastSegment, segmentsById, type Segment } from './segments.js';

/** A segment is read with one statement and deleted with one, and every search reads the open one. That limits its size. */
const SEGMENT_ENTRIES = 4_096;
const SEGMENT_CHUNKS = 512;
const SEGMENT_CONTENT_BYTES = 1_024 * 1_024;
/** A segment expires as a whole, so it accepts entries for only this share of the retention. */
const SEGMENT_AGE = 1 / 16;

type Append = NonNullable<HistoryWrite['append']>;

/** The segment that is not in the index yet. */
interface OpenSegment extends Segment {
  readonly chunks: number;
}

/** The entries of a write, with the position and the latest commit time of those before `next`. */
interface Cursor {
  readonly entries: Iterator<HistoryEntry>;
  next: IteratorResult<HistoryEntry>;
  last: Position;
  latest: string;
}

export async function append(scope: Scope, appended: Append): Promise<void> {
  const { span, after } = appended;
  const index = new HashIndex(scope);
  let open = await openSegment(scope, index);
  if (open !== undefined && !accepts(open, span, scope)) {
    await index.add(open.id, await withStored(scope, open, new SegmentHashes()), true);
    open = undefined;
  }
  const entries = (appended.lazyEntries ?? appended.entries)[Symbol.iterator]();
  const latest = (open ?? (await lastSegment(scope, span)))?.latest ?? '';
  const cursor: Cursor = { entries, next: entries.next(), last: after, latest };
  for (; cursor.next.done !== true; open = undefined) {
    const before = open ?? {
      base: Base.of(cursor.next.value),
      entries: 0,
      chunks: 0,
      contentBytes: 0,
      after: cursor.last,
    };
    const rows = new ChunkRows(scope, before.base, before.chunks);
    const isFull = fill(
      rows,
      cursor,
      SEGMENT_ENTRIES - before.entries,
      SEGMENT_CONTENT_BYTES - before.contentBytes,
    );
    const totals = [
      before.entries + rows.entries,
      before.contentBytes + rows.bytes,
      toStored(cursor.last),
      cursor.latest,
      Date.now(),
    ];
    // Ending the segment with a large write saves reading those entries back for the index.
    const ends = isFull || rows.entries >= SEGMENT_ENTRIES / 2;
    if (open !== undefined) await updateSegment(scope, open.id, totals);
    if (open !== undefined && ends) await withStored(scope, open, rows.hashes);
    const id = open?.id ?? (await insertSegment(scope, span, before, totals));
    if (open === undefined && !ends) await index.markOpen(id);
    await rows.insert(id);
    if (ends) await index.add(id, rows.hashes, open !== undefined);
  }
}

/** Moves entries into the rows until these have that many entries or bytes, and returns whether they have. */
function fill(rows: ChunkRows, cursor: Cursor, entries: number, bytes: number): boolean {
  for (; rows.entries < entries && rows.bytes < bytes; cursor.next = cursor.entries.next()) {
    if (cursor.next.done === true) return false;
    const entry = cursor.next.value;
    rows.add(entry);
    cursor.last = entry.position;
    const time = recordedTimeOf(entry.transaction);
    if (time > cursor.latest) cursor.latest = time;
  }
  return true;
}

async function openSegment(scope: Scope, index: HashIndex): Promise<OpenSegment | undefined> {
  const [segment] = (await segmentsById(scope, await index.open())).values();
  return segment && { ...segment, chunks: (await ordinalsOf(scope, segment.id))[1] + 1 - ORDINALS.chunks };
}

function accepts(open: OpenSegment, span: number, { retention }: Scope): boolean {
  return (
    open.span === span && open.chunks < SEGMENT_CHUNKS && Date.now() - open.openedAt < retention * SEGMENT_AGE
  );
}

/** Adds the hashes of the chunks that the segment has so far. */
async function withStored(scope: Scope, segment: Segment, hashes: SegmentHashes): Promise<SegmentHashes> {
  for (const row of await rowsOf(scope, segment, false)) {
    row.forEach((stored) => {
      hashes.add(row.ordinal - ORDINALS.chunks, stored);
    });
  }
  return hashes;
}

async function updateSegment(
  { session, segments }: Scope,
  id: number,
  totals: readonly Value[],
): Promise<void> {
  await session.run(
    `update ${segments} set entries = ?, content_bytes = ?, last_position = ?, latest_commit = ?, written_at = ? where id = ?`,
    [...totals, id],
  );
}

async function insertSegment(
  { session, segments, pipeline, isMysql }: Scope,
  span: number,
  { base, after }: Pick<Segment, 'base' | 'after'>,
  totals: readonly Value[],
): Promise<number> {
  const inserted = await session.run(
    `insert into ${segments} (pipeline, span, base, base_time, after_position, opened_at,
      entries, content_bytes, last_position, latest_commit, written_at) values (${marks(11)})${isMysql ? '' : ' returning id'}`,
    [pipeline, span, toStored(base.coordinates), base.time, toStored(after), Date.now(), ...totals],
  );
  const { rows } = isMysql ? await session.run('select last_insert_id() as id') : inserted;
  return integerOf(rows[0] ?? {}, 'id');
}
