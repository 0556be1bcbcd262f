import type { OrderedRows, TableSize, TableStamp } from '@strandline/core';
import { describeField } from '../options/outbox-field.js';
import { hasIdPath, type OutboxTable } from '../options/outbox-options.js';
import { insertionOrder, named } from './insertion-order.js';
import { isCreationTime, type OrderCandidate } from './known-order.js';

interface OrderColumn extends OrderCandidate {
  /** Its default is a counter that hands out one value at a time. */
  readonly isAssigned: boolean;
}

/** A row's id, and then the texts of the columns that were asked for. Times are in UTC. */
type Texts = readonly [id: string | null, ...values: (string | null)[]];

/** One table, as `orderedRows` and `tableSize` need it. */
export interface OrderedTable {
  readonly table: string;
  readonly outbox: Pick<OutboxTable, 'id' | 'idPrefix' | 'snapshotOrder' | 'selectors'>;
  readonly columns: readonly OrderColumn[];
  readonly avoided: readonly string[];
  read(columns: readonly string[], ids: readonly string[]): Promise<readonly Texts[]>;
  estimateRows(): Promise<number>;
  /** The statement that would index the id column; null if an index serves it. */
  readonly idIndex: string | null;
}

/** `OutboxReader.orderValues` for one table. */
export async function orderedRows(ordered: OrderedTable, ids: readonly string[]): Promise<OrderedRows> {
  const { table, outbox } = ordered;
  const columns = alternatives(ordered);
  const names = columns.map(({ name }) => name);
  const rows = new Map<string, Record<string, bigint>>();
  for (const [id, ...texts] of names.length === 0 ? [] : await ordered.read(names, ids)) {
    const values: Record<string, bigint> = {};
    for (const [index, name] of names.entries()) {
      const value = orderValue(texts[index] ?? null);
      if (value !== null) values[name] = value;
    }
    rows.set(id ?? '', values);
  }
  const isPresumed = (column: OrderColumn): boolean =>
    column.isAssigned || isCreationTime(column) || outbox.snapshotOrder !== undefined;
  return { table, rows, columns: columns.map((one) => ({ name: one.name, isPresumed: isPresumed(one) })) };
}

/** The column that a scan sorts by, then the one that would take its place, and so on. `snapshotOrder` has no replacement. */
function alternatives({ outbox, columns, avoided }: OrderedTable): readonly OrderColumn[] {
  const found: OrderColumn[] = [];
  for (;;) {
    const left = columns.filter((column) => !avoided.includes(column.name) && !found.includes(column));
    const next = named(left, insertionOrder(outbox, left).columns[0] ?? '');
    if (next === undefined || next.kind === 'other') return found;
    found.push(next);
  }
}

/** One table of `OutboxReader.sizes`. */
export async function tableSize(ordered: OrderedTable): Promise<TableSize> {
  const { table, outbox, idIndex } = ordered;
  const unindexed =
    idIndex === null ? null : { problem: `no index finds a row by ${outbox.id}`, remedy: idIndex };
  const slowLookUp = hasIdPath(outbox)
    ? { problem: 'its id is a path in a document', remedy: 'Map the id to an indexed column.' }
    : unindexed;
  return { table, rows: await ordered.estimateRows(), slowLookUp };
}

/** One table of `StampedOutbox.stamps`. */
export function tableStamp(
  { table, outbox, columns }: OrderedTable,
  found: Pick<TableStamp, 'identity' | 'storage' | 'now'>,
): TableStamp {
  const { columns: order, canTie } = insertionOrder(outbox, columns);
  const idField = describeField({ column: outbox.id, ...outbox.selectors?.id });
  return { table, idPrefix: outbox.idPrefix ?? '', idField, order, canTie, ...found };
}

/**
 * `StampedOutbox.dates` for one table.
 *
 * @param behindUtc milliseconds by which the values of a column may be behind UTC, because it has no time zone
 */
export async function rowDates(
  ordered: OrderedTable,
  ids: readonly string[],
  behindUtc: (column: string) => Promise<number>,
): Promise<Map<string, number>> {
  const column = ordered.columns.find(isCreationTime);
  const dates = new Map<string, number>();
  if (column === undefined) return dates;
  const isTime = column.kind === 'time';
  const shift = isTime ? Math.max(0, await behindUtc(column.name)) : 0;
  for (const [id, text = null] of await ordered.read([column.name], ids)) {
    const value = orderValue(text);
    const date = value === null ? undefined : isTime ? Number(value) / 1_000 : unixTime(Number(value));
    // The column may lack fractions of a second.
    if (date !== undefined) dates.set(id ?? '', date + shift + (date % 1_000 === 0 ? 1_000 : 0));
  }
  return dates;
}

/** Seconds, milliseconds or microseconds since 1970, whichever gives a year from 2001 to 2286. */
function unixTime(value: number): number | undefined {
  return [value * 1_000, value, value / 1_000].find((date) => date >= 1e12 && date < 1e13);
}

const TIME = /^(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d)(?:\.(\d{1,6}))?(?:\+00)?$/;

/** An integer, or a time as microseconds since 1970. Null for anything else, such as `infinity` or a zero date. */
function orderValue(text: string | null): bigint | null {
  if (text === null || /^-?\d+$/.test(text)) return text === null ? null : BigInt(text);
  const [, day = '', time = '', fraction = ''] = TIME.exec(text) ?? [];
  const milliseconds = Date.parse(`${day}T${time}Z`);
  return Number.isNaN(milliseconds) ? null : BigInt(milliseconds) * 1_000n + BigInt(fraction.padEnd(6, '0'));
}
