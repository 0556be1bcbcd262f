import type { HistorySegment } from '@strandline/core';
import type { Row, Value } from '../database/dialect.js';
import { marks } from '../database/insert.js';
import { integerOf, textOf } from '../database/row.js';
import { Base } from './chunk.js';
import type { Scope } from './scope.js';

export interface Segment extends HistorySegment {
  readonly base: Base;
  readonly entries: number;
  readonly contentBytes: number;
  /** When its first entry was written, in Unix milliseconds. */
  readonly openedAt: number;
}

/** The pipeline's segments that match the rest of a `where` clause. */
export async function findSegments(
  { session, segments, pipeline }: Scope,
  condition: string,
  values: readonly Value[],
): Promise<Segment[]> {
  const sql = `select * from ${segments} where pipeline = ? and ${condition}`;
  const { rows } = await session.run(sql, [pipeline, ...values]);
  return rows.map(segmentOf);
}

/** Segments of other pipelines, and expired ones, are left out. */
export async function segmentsById(scope: Scope, ids: readonly number[]): Promise<Map<number, Segment>> {
  const found = ids.length === 0 ? [] : await findSegments(scope, `id in (${marks(ids.length)})`, ids);
  return new Map(found.map((segment) => [segment.id, segment]));
}

/** Here and below, an undefined span stands for all. */
export async function lastSegment(scope: Scope, span: number | undefined): Promise<Segment | undefined> {
  return (await findSegments(scope, `${inSpan(span)}id > 0 order by id desc limit 1`, []))[0];
}

export async function nextSegment(
  scope: Scope,
  span: number | undefined,
  after: number,
): Promise<Segment | undefined> {
  return (await findSegments(scope, `${inSpan(span)}id > ? order by id limit 1`, [after]))[0];
}

/** The last of the leading segments for which the test is true. Binary search over ids, which have gaps. */
export async function lastWhere(
  scope: Scope,
  span: number | undefined,
  test: (segment: HistorySegment) => boolean | Promise<boolean>,
): Promise<Segment | undefined> {
  let low = await nextSegment(scope, span, 0);
  if (low === undefined || !(await test(low))) return undefined;
  let high = (await lastSegment(scope, span))?.id ?? low.id;
  while (low.id < high) {
    const middle = Math.floor((low.id + high) / 2);
    const segment = await nextSegment(scope, span, middle);
    if (segment !== undefined && (await test(segment))) low = segment;
    else high = middle;
  }
  return low;
}

function inSpan(span: number | undefined): string {
  return span === undefined ? '' : `span = ${String(span)} and `;
}

function segmentOf(row: Row): Segment {
  return {
    id: integerOf(row, 'id'),
    span: integerOf(row, 'span'),
    after: textOf(row, 'after_position'),
    last: textOf(row, 'last_position'),
    latest: textOf(row, 'latest_commit'),
    base: new Base(textOf(row, 'base'), integerOf(row, 'base_time')),
    entries: integerOf(row, 'entries'),
    contentBytes: integerOf(row, 'content_bytes'),
    openedAt: integerOf(row, 'opened_at'),
    writtenAt: integerOf(row, 'written_at'),
  };
}
