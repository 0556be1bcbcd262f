import { isUndeliverable, type OffsetChange, type OutboxEvent } from '@strandline/core';
import { AlreadySettled, inLog, ROWS_PER_QUERY } from '@strandline/delivery';
import type { RowOrder } from '../coverage/row-order.js';
import { checksumOf } from '../history/entries.js';
import { rowsWithIds } from '../history/recorded-rows.js';
import { eventsUntil } from '../repair/unread-ids.js';
import { loadOffset, type VerifyContext } from './context.js';
import type { MissingRow } from './report.js';

/*
 * A gap can lie ahead of the offset. Suppose that the events 1 and 2 wait in the log when a migration recreates the outbox, and row 3
 * is inserted before the new table is published. A repair begins a new log and finds only row 3 in the table, so 1 and 2 must be
 * delivered before it.
 *
 * If the outbox is then recreated again, only the log has row 3. A repair cannot fill the gaps of a table that is gone, so the log is
 * delivered past them.
 */

/** Whether the log has unsettled events between the offset and its gap. */
export async function hasEventsBeforeGap(context: VerifyContext): Promise<boolean> {
  for await (const events of unsettledEvents(context)) if (events.length > 0) return true;
  return false;
}

/**
 * An unsettled event whose row is gone or has changed, so that a repair could not deliver it.
 *
 * @param behindGap where to read. By default that is from the offset, and past the drops of the outbox.
 */
export async function findOnlyInLog(
  context: VerifyContext,
  behindGap?: OffsetChange,
): Promise<OutboxEvent | null> {
  for await (const events of unsettledEvents(context, { passesDrops: behindGap === undefined }, behindGap)) {
    const ids = events.map(({ id }) => id);
    for await (const [rows, from] of rowsWithIds(context.outbox, ids)) {
      const lacking = events.slice(from, from + rows.length).find((event, at) => !isRowOf(event, rows[at]));
      if (lacking !== undefined) return lacking;
    }
  }
  return null;
}

/** A missing row that may be newer than an unsettled event of its key. */
export interface EarlyRow {
  readonly id: string;
  /** False if their order is unknown. */
  readonly isNewer: boolean;
}

/**
 * Without a gap, a row has bypassed the log at an unknown time. If the events 1 and 2 wait in the log and row 3 is missing, a repair
 * would deliver 3 first. This compares each key's last missing row with its first unsettled event.
 */
export async function findEarlyRow(
  context: VerifyContext,
  missing: AsyncIterable<readonly MissingRow[]>,
  order: RowOrder,
): Promise<EarlyRow | null> {
  const last = new Map<string | null, string>();
  for await (const rows of missing) for (const { id, key } of rows) last.set(key, id);
  let found: EarlyRow | null = null;
  for await (const events of unsettledEvents(context)) {
    const pairs: (readonly [row: string, event: string])[] = [];
    for (const { id, key } of events.filter((event) => !isUndeliverable(event))) {
      const row = last.get(key);
      if (row !== undefined) pairs.push([row, id]);
      last.delete(key);
    }
    while (pairs.length > 0) {
      const some = pairs.splice(0, ROWS_PER_QUERY / 2);
      const tables = await context.outbox.orderValues(some.flat());
      for (const [id, event] of some) {
        const isOlder = order.precedes(tables, id, event);
        if (isOlder === false) return { id, isNewer: true };
        if (isOlder === null) found ??= { id, isNewer: false };
      }
    }
  }
  return found;
}

function isRowOf(event: OutboxEvent, row: OutboxEvent | null = null): boolean {
  if (row === null || isUndeliverable(row) || isUndeliverable(event)) return row !== null;
  const isUnordered = event.key === `unordered:${event.position}`;
  return (isUnordered || row.key === event.key) && checksumOf(row) === checksumOf(event);
}

async function* unsettledEvents(
  context: VerifyContext,
  options: { readonly passesDrops?: boolean } = {},
  start?: OffsetChange,
): AsyncGenerator<readonly OutboxEvent[]> {
  const { source, outbox, recovery, pipeline, signal, log } = context;
  const offset = start ?? inLog(await loadOffset(context));
  const from = { after: offset.watermark, identity: offset.identity };
  try {
    await using reader = await source.reader({ pipeline, signal, log, from, ...options });
    const settled = new AlreadySettled(offset, (a, b) => reader.compare(a, b));
    for await (const events of eventsUntil(reader, await outbox.logEnd(), signal))
      yield events.filter(({ position }) => !settled.covers(position));
  } catch (error) {
    if (recovery.gapOf(error) === null) throw error;
  }
}
