import { isReusableId, isUndeliverable } from '@strandline/core';
import { rowsWithIds } from '../history/recorded-rows.js';
import { expiredRecordOf, recordsOfId, RowMatcher } from '../history/row-matcher.js';
import type { VerifyContext } from './context.js';

/**
 * The check of a new server compares only ids, because reading every row would delay each failover. If the ids have started over, a
 * row that its log omits would pass for a recorded one. The first rows of the table are then new, so they are read.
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
