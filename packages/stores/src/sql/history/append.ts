import type { HistoryWrite } from '@strandline/core';
import type { Value } from '../database/dialect.js';
import { marks } from '../database/insert.js';
import { integerOf } from '../database/row.js';
import { toStored } from '../database/text.js';
import { baseOf } from './entry-codec.js';
import { EntryRows } from './entry-rows.js';
import type { Scope } from './scope.js';
import { lastSegment, type Segment } from './segments.js';

/** A segment is read with one statement and deleted with one, which limits its size. */
const SEGMENT_ENTRIES = 4_096;
const SEGMENT_CONTENT_BYTES = 1_024 * 1_024;
/** A segment expires as a whole, so it accepts entries for only this share of the retention. */
const SEGMENT_AGE = 1 / 16;

type Append = NonNullable<HistoryWrite['append']>;

export async function append(scope: Scope, appended: Append): Promise<void> {
  const { span, after } = appended;
  const tail = await lastSegment(scope, span);
  let open = tail !== undefined && isOpen(tail, scope) ? tail : undefined;
  let [last, latest] = [after, tail?.latest ?? ''];
  const entries = (appended.lazyEntries ?? appended.entries)[Symbol.iterator]();
  for (let next = entries.next(); next.done !== true; open = undefined) {
    const before = open ?? { base: baseOf(next.value), entries: 0, contentBytes: 0, after: last };
    const rows = new EntryRows(scope, before);
    for (; next.done !== true && !isFull(rows.entries, rows.contentBytes); next = entries.next()) {
      const entry = next.value;
      rows.add(entry);
      last = entry.position;
      if (entry.transaction.commitTime > latest) latest = entry.transaction.commitTime;
    }
    const totals = [rows.entries, rows.contentBytes, toStored(last), latest, Date.now()];
    if (open !== undefined) await updateSegment(scope, open.id, totals);
    await rows.insert(open?.id ?? (await insertSegment(scope, span, before, totals)));
  }
}

function isFull(entries: number, contentBytes: number): boolean {
  return entries >= SEGMENT_ENTRIES || contentBytes >= SEGMENT_CONTENT_BYTES;
}

function isOpen({ entries, contentBytes, openedAt }: Segment, { retention }: Scope): boolean {
  return !isFull(entries, contentBytes) && Date.now() - openedAt < retention * SEGMENT_AGE;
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
