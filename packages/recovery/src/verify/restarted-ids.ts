import { isReusableId, isUndeliverable } from '@strandline/core';
import { rowsWithIds } from '../history/recorded-rows.js';
import { expiredRecordOf, recordsOfId, RowMatcher } from '../history/row-matcher.js';
import type { VerifyContext } from './context.js';

/**
 * Finds out whether the table's ids have started over.
 *
 * The check of a new server compares only ids, because reading every row would delay each failover. Suppose that the
 * events 1 to 100 were delivered, the table was truncated, and the new server's log omits a new row 1. By its id, that
 * row would pass for delivered. When ids start over, the first rows of the table are new ones, so only those are read
 * and compared with the history.
 *
 * @returns the id of a row that has another key than the events that were recorded with that id
 */
export async function findRestartedId(
  context: VerifyContext,
  first: readonly string[],
): Promise<string | null> {
  const { outbox, history: store, lists, pipeline, config } = context;
  const known = await store.lookUp(pipeline, first.filter(isReusableId), { entries: true });
  const matcher = await RowMatcher.read({ store, lists, pipeline }, config.source.keyMapping);
  for await (const [rows] of rowsWithIds(outbox, [...known.keys()]))
    for (const row of rows) {
      const recorded = known.get(row?.id ?? '');
      if (row === null || recorded === undefined || isUndeliverable(row)) continue;
      const { id } = row;
      if (!recordsOfId(id, recorded).some((record) => matcher.matchesKey(record, row))) return id;
      if (recorded.spans.length === 0 && (await matcher.lookForReuse(expiredRecordOf(id, recorded), row)))
        return id;
    }
  return null;
}
