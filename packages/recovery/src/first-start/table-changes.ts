import type { OutboxReader, Source } from '@strandline/core';
import type { StartingLine } from '../ledger/records.js';
import { compareSample, mappingOf, reusedBelowSample } from './row-sample.js';
import { stamped } from './stamped.js';

/*
 * A starting line lists ids, so it holds only for the tables in which it was drawn. If the outbox is dropped and
 * created again before the first start, its new row 1 is not the row 1 that the line lists. This file finds such
 * changes, and `checkLine` judges them.
 */

/** What has happened to the outbox since a set-up. */
export type TableChange =
  | { readonly kind: 'replaced' | 'other ids'; readonly table: string }
  | { readonly kind: 'reused id'; readonly id: string };

/** Ids for each query of dates. */
const PAGE = 1_000;

/**
 * Null if the tables are still those of the set-up. Deleted rows are not a change, nor is a pattern that now matches
 * more tables or fewer.
 */
export async function changeSince(
  { found, existing }: StartingLine,
  outbox: OutboxReader,
  source: Pick<Source, 'keyMapping'>,
  idsIn: (list: string) => AsyncIterable<readonly string[]>,
): Promise<TableChange | null> {
  if (found === undefined) return null;
  const before = new Map(found.stamps.map((stamp) => [stamp.table, stamp]));
  const tables = (await stamped(outbox).stamps()).flatMap((now) => {
    const then = before.get(now.table);
    return then === undefined ? [] : [{ now, then }];
  });
  const remapped = tables.find(
    ({ now, then }) => now.idPrefix !== then.idPrefix || now.idField !== then.idField,
  );
  if (existing !== undefined && remapped !== undefined)
    return { kind: 'other ids', table: remapped.now.table };
  const { reused, kept } = await compareSample(
    outbox,
    existing?.sample ?? [],
    existing?.mapping === mappingOf(source),
  );
  if (reused[0] !== undefined) return { kind: 'reused id', id: reused[0] };
  if (
    existing !== undefined &&
    existing.rows > existing.sample.length &&
    kept.length < existing.sample.length
  ) {
    const id = await reusedBelowSample(outbox, existing.sample, found, idsIn(existing.list));
    if (id !== null) return { kind: 'reused id', id };
  }
  // New storage alone does not show that a table was replaced. `VACUUM FULL` and `ALTER TABLE` rewrite a table too, but
  // keep its sampled rows.
  const replaced = tables.find(
    ({ now, then }) =>
      now.identity !== then.identity ||
      (now.storage !== then.storage && !kept.some((id) => id.startsWith(now.idPrefix))),
  );
  return replaced === undefined ? null : { kind: 'replaced', table: replaced.now.table };
}

/** The id of a row that is dated before the set-up, or null. */
export async function rowDatedBefore(at: number, open: () => Promise<OutboxReader>): Promise<string | null> {
  // A scan occupies its reader's connection.
  const scanner = await open();
  let reader: OutboxReader | undefined;
  try {
    for await (const page of scanner.scan('all'))
      for (let from = 0; from < page.length; from += PAGE) {
        const dates = await stamped((reader ??= await open())).dates(page.slice(from, from + PAGE));
        for (const [id, date] of dates) if (date < at) return id;
      }
    return null;
  } finally {
    await Promise.all([scanner.close(), reader?.close()]);
  }
}
