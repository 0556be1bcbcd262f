import type { OutboxReader, Position } from '@strandline/core';
import type { IdJoin, Reason } from './id-join.js';

interface Search<Log, Stored> {
  /** A scan of the outbox. */
  readonly rows: AsyncIterable<readonly string[]>;
  readonly onRows?: (ids: readonly string[]) => void;
  /** Adds the ids of the log between the saved offset and its end to the join. */
  readonly log: (end: () => Promise<Position>) => Promise<Log>;
  /** Adds the ids that the SQL store accounts for: the history, dead letters and lists. */
  readonly stored: (log: Log) => Promise<Stored>;
}

/**
 * Finds the outbox rows that neither the log nor the SQL store accounts for, and leaves them unmatched in the join.
 *
 * The pipeline may be running meanwhile. If the history were read before the log, event 7 could be delivered between
 * the two reads, and be found in neither. So the order is: the table, the end of the log, the log after the saved
 * offset, and last the SQL store. Every scanned row has committed before that end. If it follows the offset, the log
 * has it. If it precedes the offset, the history had it before the offset was saved.
 *
 * No value of a row shows that it is old enough to be left out of the scan, because applications write ids and times
 * themselves, also into columns that have a default: a row that commits now can have an id from a block that was taken
 * yesterday.
 */
export async function searchRows<Log, Stored>(
  { outbox, signal }: { readonly outbox: OutboxReader; readonly signal: AbortSignal },
  join: IdJoin,
  { rows, onRows, log, stored }: Search<Log, Stored>,
): Promise<{ readonly found: Stored; readonly counts: Record<Reason, number> }> {
  for await (const ids of rows) {
    onRows?.(ids);
    await join.addRows(ids);
  }
  const found = await stored(await log(() => outbox.logEnd()));
  return { found, counts: await join.join(signal) };
}
