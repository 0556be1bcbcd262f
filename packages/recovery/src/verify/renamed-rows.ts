import { isIdentical, ROWS_PER_QUERY } from '@strandline/delivery';
import { recordsOfId } from '../history/entries.js';
import { rowsWithIds } from '../history/recorded-rows.js';
import type { IdJoin } from '../support/id-join.js';
import type { VerifyContext } from './context.js';
import { prefixOf } from './id-types.js';

export type Renamed = 'none' | 'some' | 'all';

/**
 * Of the tables with unmatched rows, how many seem to have those recorded under a former name.
 *
 * The id of an event of `outboxes` begins with its table. If `shop.a` is renamed to `shop.b`, its delivered row 1 has the id `shop.b:1`,
 * which no record has. Another tenant may have an equal row 1 by chance, so this is a doubt for the operator and no proof.
 *
 * @param formers the prefixes of recorded ids whose tables have no row
 */
export async function renamedTables(
  { outbox, history, pipeline }: VerifyContext,
  join: IdJoin,
  formers: readonly string[],
): Promise<Renamed> {
  if (formers.length === 0) return 'none';
  // The first row of a table may be older than the history, and the last may be of a gap.
  const ends = new Map<string, readonly [first: string, last: string]>();
  for await (const ids of join.unmatched(ROWS_PER_QUERY))
    for (const id of ids) ends.set(prefixOf(id), [ends.get(prefixOf(id))?.[0] ?? id, id]);
  const renamed = new Set<string>();
  for await (const [rows] of rowsWithIds(outbox, [...new Set([...ends.values()].flat())]))
    for (const row of rows.filter((one) => one !== null)) {
      const own = row.id.slice(prefixOf(row.id).length);
      const ids = formers.map((prefix) => prefix + own);
      for (const [id, recorded] of await history.lookUp(pipeline, ids, { entries: true }))
        if (recordsOfId(id, recorded).some((record) => isIdentical(record, row)))
          renamed.add(prefixOf(row.id));
    }
  if (renamed.size === 0) return 'none';
  return renamed.size === ends.size ? 'all' : 'some';
}
