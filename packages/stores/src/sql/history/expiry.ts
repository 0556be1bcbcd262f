import type { HistorySegment, HistoryStore } from '@strandline/core';
import { toStored } from '../database/text.js';
import { justAfter } from './commit-time.js';
import { unmark } from './discarded.js';
import { cutoffOf } from './holds.js';
import { idsOf } from './id-marks.js';
import { RememberedIds } from './remembered-ids.js';
import { marksIn, rowsOf } from './rows.js';
import type { Scope } from './scope.js';
import { nextSegment } from './segments.js';
import { deleteExpiredSpans } from './spans.js';
import { expireStories } from './story-rows.js';

/** Only the first segment qualifies, so that a clock that steps back cannot open a hole inside a span. */
export async function expiredSegment(scope: Scope): ReturnType<HistoryStore['expired']> {
  const first = await nextSegment(scope, undefined, 0);
  if (first === undefined || first.writtenAt >= (await cutoffOf(scope))) return null;
  const entries = marksIn(await rowsOf(scope, first, false));
  const ids = idsOf(entries);
  return { ...first, ids, checksums: [...entries, ...(await new RememberedIds(scope).among(ids))] };
}

export async function expire(
  scope: Scope,
  segment: HistorySegment,
  remember: readonly string[],
  open: number | undefined,
): Promise<void> {
  const { session, pipeline } = scope;
  const current = await nextSegment(scope, undefined, 0);
  // Since the segment was found, a failover may have brought back an older one, or a replay may have pinned the history.
  if (current?.id !== segment.id || current.last !== segment.last) return;
  if (current.writtenAt >= (await cutoffOf(scope))) return;
  const rows = await rowsOf(scope, current, false);
  const entries = marksIn(rows);
  // The segment's `latest` has statement times, which a commit can follow.
  const lastCommit = rows.at(-1)?.entries().at(-1)?.transaction.commitTime ?? '';
  // Segments expire in order, so of the entries with one id the latest is remembered.
  const latest = new Map(entries.map((entry) => [entry.id, entry]));
  await new RememberedIds(scope).add(remember.map((id) => latest.get(id) ?? { id, checksum: null }));
  await session.run(`delete from ${scope.entries} where segment = ?`, [segment.id]);
  await expireStories(scope, idsOf(entries), lastCommit);
  // A row that still exists can be replayed from the table, so it keeps its mark until its id is forgotten.
  const kept = new Set(remember);
  await unmark(
    scope,
    idsOf(entries).filter((id) => !kept.has(id)),
  );
  await session.run(`delete from ${scope.segments} where id = ?`, [segment.id]);
  await session.run(`update ${scope.spans} set after_position = ?, since = ? where pipeline = ? and id = ?`, [
    toStored(segment.last),
    justAfter(lastCommit > segment.latest ? lastCommit : segment.latest),
    pipeline,
    segment.span,
  ]);
  await deleteExpiredSpans(scope, open);
}
