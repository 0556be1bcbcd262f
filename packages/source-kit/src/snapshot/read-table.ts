import type { OrderValues, OutboxEvent, Position, PositionRange, SnapshotTable } from '@strandline/core';
import type { OutboxTable } from '../options/outbox-options.js';
import type { SnapshotOrder } from './snapshot-order.js';
import type { SnapshotSort } from './snapshot-sort.js';

/** One table of a start snapshot, and the progress that the offset records. */
export interface SnapshotTableRequest {
  readonly outbox: OutboxTable;
  /** Reading starts after this position. */
  readonly after: Position;
  /** The settled ranges beyond `after`. */
  readonly completed: readonly PositionRange[];
  /** Shared by all tables of the snapshot. */
  readonly order: SnapshotOrder;
}

/** A database's queries of one table. They see only the rows beyond `after` that pass `snapshotWhere`. */
export interface SnapshotQueries<Row, Event> {
  readonly sort: SnapshotSort;
  /** The rows in snapshot order. */
  pages(): AsyncIterable<readonly Row[]>;
  /** The first row at or after these order values (`>=`), or the last row at or before them (`<=`). */
  nearest(values: OrderValues, comparison: '>=' | '<='): Promise<Row | undefined>;
  /** The values of the columns that order the snapshot. */
  orderValues(row: Row): OrderValues;
  /** Returns null for a row that the log delivers instead. */
  event(row: Row, position: Position, ordinal: number): Event | null;
}

/** Yields a table's events page by page, and ranks each row so that `order` can compare its position. */
export async function* readSnapshotTable<Row, Event>(
  { completed, order }: SnapshotTableRequest,
  queries: SnapshotQueries<Row, Event>,
): AsyncGenerator<readonly Event[]> {
  const positionOf = (row: Row): Position => queries.sort.positionOf(queries.orderValues(row));
  // The row at the end of a settled range may have been deleted, so each end is tied to the nearest row inside the
  // range. That row must be one that will be read: otherwise the end gets no rank, and the range covers all later rows.
  const anchor = async (bound: Position, comparison: '>=' | '<='): Promise<void> => {
    const values = queries.sort.valuesOf(bound);
    if (values === null) return;
    const row = await queries.nearest(values, comparison);
    if (row !== undefined) order.anchor(bound, positionOf(row));
    else if (comparison === '<=') order.anchor(bound, null);
  };
  for (const { first, last } of completed) {
    await anchor(first, '>=');
    await anchor(last, '<=');
  }
  let ordinal = 0;
  for await (const rows of queries.pages()) {
    order.startBatch();
    const events: Event[] = [];
    for (const row of rows) {
      const position = positionOf(row);
      order.read(position);
      ordinal += 1;
      const event = queries.event(row, position, ordinal);
      if (event !== null) events.push(event);
    }
    if (events.length > 0) yield events;
  }
}

/** The table for `OpenRequest.checkOrder`. */
export function snapshotTable<Row>(
  table: string,
  queries: SnapshotQueries<Row, OutboxEvent>,
  boundary: SnapshotTable['boundary'],
): SnapshotTable {
  const { sort } = queries;
  const { basis, columns, counter } = sort.known;
  async function* rows(): ReturnType<SnapshotTable['rows']> {
    for await (const page of queries.pages())
      yield page.flatMap((row) => {
        const values = queries.orderValues(row);
        const event = queries.event(row, sort.positionOf(values), 0);
        return event === null
          ? []
          : { id: event.id, key: event.key, values: values.slice(0, columns.length) };
      });
  }
  const canTie = basis !== 'counter' && basis !== 'version';
  return { table, columns, counter, order: sort.names, canTie, boundary, rows };
}
