import {
  invariant,
  isUndeliverable,
  UNDELIVERABLE_CHECKSUM,
  type OutboxEvent,
  type OutboxReader,
  type Position,
  type RowReference,
} from '@strandline/core';
import type { CompleteOutbox } from './complete-ports.js';
import { differs } from './fingerprint.js';
import { parkable } from './undeliverable.js';

/** The most rows that are read per query. */
export const ROWS_PER_QUERY = 500;

type Rows = readonly (OutboxEvent | null)[];

/** Returns the events whose ids later inserts have taken. */
export type ReplacedAmong = (events: readonly OutboxEvent[]) => Promise<readonly OutboxEvent[]>;

/** For a row that is read from the table. As in a start snapshot, its transaction is unknown and its time is that of reading. */
export function referenceOf(id: string, position: Position, ordinal: number): RowReference {
  return {
    id,
    position,
    transaction: { id: '0', ordinal, commitTime: new Date().toISOString().replace('Z', '000Z') },
  };
}

/** The rows of the first references: as many as fit in a page, and at least one. A row that is gone is null, as all are without a table. */
export async function firstRows(
  outbox: OutboxReader | null,
  references: readonly RowReference[],
): Promise<Rows> {
  if (outbox === null || references.length === 0) return references.map(() => null);
  const rows = await outbox.read(references, true);
  invariant(rows.length > 0, 'the outbox reader returned an empty page');
  return rows;
}

/** The rows of all references, page by page, each page with the index of its first reference. */
export async function* rowPages(
  outbox: OutboxReader | null,
  references: readonly RowReference[],
): AsyncGenerator<readonly [rows: Rows, from: number]> {
  for (let from = 0; from < references.length;) {
    const rows = await firstRows(outbox, references.slice(from, from + ROWS_PER_QUERY));
    yield [rows, from];
    from += rows.length;
  }
}

/**
 * Maps events that were undeliverable again, with the present mapping. It uses the columns that were kept, and if that is
 * not enough, the row as it is in the table now. A result may be undeliverable again, and is null if nothing could be read.
 * As with `firstRows`, only the first events may get a result.
 */
export async function currentRows(
  outbox: CompleteOutbox | null,
  events: readonly OutboxEvent[],
  replacedAmong?: ReplacedAmong,
): Promise<(OutboxEvent | null)[]> {
  const rows = await firstRows(outbox, events);
  const page = events.slice(0, rows.length);
  const replaced = await replacedAmong?.(page);
  const remapped = (await outbox?.remap(page)) ?? [];
  return page.map((event, index) => {
    const [kept, row] = [remapped[index], rows[index]].map((one) => one && parkable(one));
    if (kept && !isUndeliverable(kept)) return kept;
    const content = kept ?? event;
    const record = { key: content.key, content, checksum: UNDELIVERABLE_CHECKSUM };
    // No correction can be proven, so a row counts as the corrected one unless it differs, or is known to be a later one.
    return row && !differs(record, row) && replaced?.includes(event) !== true ? row : (kept ?? null);
  });
}
