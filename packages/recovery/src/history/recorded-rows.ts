import type { OutboxEvent, OutboxReader } from '@strandline/core';
import { referenceOf, repairPosition, rowPages, type CompleteHistory } from '@strandline/delivery';
import { withAccepted } from './entries.js';

/**
 * Pairs each record with the row that has its id now, or with null. The records have passed through `withAccepted`.
 * Only one page of rows is in memory at a time.
 */
export async function* recordedRows<Record extends { readonly id: string; readonly checksum: number | null }>(
  { outbox, history, pipeline }: { outbox: OutboxReader | null; history: CompleteHistory; pipeline: string },
  records: readonly Record[],
): AsyncGenerator<readonly [Record, OutboxEvent | null]> {
  const ids = records.map(({ id }) => id);
  for await (const [rows, from] of rowsWithIds(outbox, ids)) {
    const checked = await withAccepted(history, pipeline, records.slice(from, from + rows.length), rows);
    for (const [index, record] of checked.entries()) yield [record, rows[index] ?? null];
  }
}

/** Reads the rows with these ids, in pages. They are only for inspection: their positions are placeholders. */
export function rowsWithIds(
  outbox: OutboxReader | null,
  ids: readonly string[],
): ReturnType<typeof rowPages> {
  return rowPages(
    outbox,
    ids.map((id, index) => referenceOf(id, repairPosition({ plan: '', row: index + 1, log: '' }), index + 1)),
  );
}
