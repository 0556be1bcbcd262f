import { ROWS_PER_QUERY } from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import { rowsWithIds } from '../history/recorded-rows.js';
import type { Timeline } from '../history/timeline.js';
import { IdJoin } from '../support/id-join.js';
import { baselineLists, idsOf } from '../repair/baseline.js';
import { openGaps } from './gaps.js';
import type { FoundRows, RowSearch } from './older-rows.js';
import { Erasures } from '../history/erasures.js';

/**
 * Finds rows that `findOlderRows` has returned although they may not be older than the range.
 *
 * That search returns every row that the range lacks, and a replay delivers those rows first. Suppose that a key was
 * given the events 1, 2 and 4, and a repair has passed over 3. Putting row 3 first would rebuild the key as 3, 1, 2, 4.
 *
 * So a row counts as older only if its event was recorded before the range, if the baseline lists it, or if it can
 * belong to an open gap, which precedes the range. Any other row was never delivered, and its place is unknown.
 *
 * @returns the id of one such row for each key that has any. If the search has no keys, one id under `undefined`.
 */
export async function findMissedRows(
  timeline: Timeline,
  { outbox, keys }: RowSearch,
  found: FoundRows,
): Promise<ReadonlyMap<string | undefined, string>> {
  const { request, offset, state } = timeline;
  const { name: pipeline, history, opening } = request;
  const missed = new Map<string | undefined, string>();
  const lists = listsOf(request);
  if (found.count === 0 || lists === undefined) return missed;
  const baseline = await baselineLists(lists, pipeline);
  // Until the baseline is complete, any row may be older.
  if (baseline.length === 0 || baseline.some(({ takenAt }) => takenAt === null)) return missed;
  const gaps = openGaps(timeline, baseline, offset?.watermark ?? state.head, false);
  if (gaps.some(({ endsAt }) => endsAt === undefined)) return missed;
  const wanted = keys && new Set([...found.ofKeys.values()].flat());
  const erasures = new Erasures(request, state.identity);
  const join = new IdJoin();
  try {
    for await (const page of found.join.unmatched(ROWS_PER_QUERY)) {
      const ids = page.filter((id) => wanted?.has(id) !== false);
      const recorded = ids.length === 0 ? null : await history.store.lookUp(pipeline, ids);
      await join.addRows(ids.filter((id) => recorded?.has(id) === false));
    }
    if (join.rows === 0) return missed;
    for (const { list } of baseline)
      for await (const ids of idsOf(lists, pipeline, list)) await join.addKnown('preexisting', ids);
    await join.join(opening.signal);
    for await (const ids of join.unmatched(ROWS_PER_QUERY))
      for await (const [rows] of rowsWithIds(outbox, ids))
        for (const row of await erasures.without(rows.filter((one) => one !== null)))
          if (!missed.has(keys && row.key)) missed.set(keys && row.key, row.id);
    return missed;
  } finally {
    await join.close();
  }
}
