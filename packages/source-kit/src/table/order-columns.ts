import type { Boundaries, Boundary, OrderedRows, TableSize, TableStamp } from '@strandline/core';
import { describeField } from '../options/outbox-field.js';
import { hasIdPath, type OutboxTable } from '../options/outbox-options.js';
import { isCreationTime, type KnownOrder, type OrderCandidate } from './known-order.js';

/** The standard outbox counts its inserts from here. A migration numbers the existing rows from 1. */
export const FIRST_INSERT = 1_000_000_000_000n;

/** A row's id, and then the texts of the columns that were asked for. Times are in UTC. */
type Texts = readonly [id: string | null, ...values: (string | null)[]];

/** One table, as `orderedRows` and `tableSize` need it. */
export interface OrderedTable {
  readonly table: string;
  readonly outbox: Pick<OutboxTable, 'id' | 'idPrefix' | 'snapshotOrder' | 'selectors'>;
  readonly columns: readonly OrderCandidate[];
  readonly known: KnownOrder;
  read(columns: readonly string[], ids: readonly string[]): Promise<readonly Texts[]>;
  estimateRows(): Promise<number>;
  /** The statement that would index the id column; null if an index serves it. */
  readonly idIndex: string | null;
}

/** `OutboxReader.orderValues` for one table. */
export async function orderedRows(ordered: OrderedTable, ids: readonly string[]): Promise<OrderedRows> {
  const { table, outbox, known } = ordered;
  const { basis, columns, counter } = known;
  const id = ordered.columns.find(({ name, kind }) => name === outbox.id && kind === 'integer');
  const rankedBy =
    (basis === 'snapshotOrder' ? columns[0] : counter) ??
    (id ?? ordered.columns.find(isCreationTime))?.name ??
    null;
  const [rows, ranks] = [new Map<string, Texts[number][]>(), new Map<string, bigint>()];
  for (const [found, ...texts] of await ordered.read(
    [...columns, ...(rankedBy === null ? [] : [rankedBy])],
    ids,
  )) {
    const rank = orderValue(texts[columns.length] ?? null);
    rows.set(found ?? '', texts.slice(0, columns.length));
    if (rank !== null) ranks.set(found ?? '', rank);
  }
  return { table, columns, counter, rows, rankedBy, ranks };
}

/**
 * `OutboxReader.boundaries` for one table.
 *
 * @param highest finds the highest value below a limit that a migration may have given to an older row, or 0. With `isAdded`, the table
 *   is known to be older than the counter, whatever the catalog suggests.
 */
export async function boundaryOf(
  { table, known: { basis, columns, counter } }: Pick<OrderedTable, 'table' | 'known'>,
  recorded: Boundaries,
  highest: (counter: string, limit: string, isAdded: boolean) => Promise<bigint>,
): Promise<Boundary | null> {
  if (counter === null) return null;
  const earlier = recorded.get(table);
  if (earlier?.counter === counter && earlier.upTo === 0n) return earlier;
  // `snapshotOrder` vouches for the values that an id had before it became a counter.
  const isAdded = earlier !== undefined && !(basis === 'snapshotOrder' && columns[0] === counter);
  const now = await highest(counter, String(FIRST_INSERT), isAdded);
  // The values start over after a `TRUNCATE`.
  return { counter, upTo: earlier?.counter === counter && earlier.upTo < now ? earlier.upTo : now };
}

/** The term of an `ORDER BY` for a column. It is NULL in the rows that may be older than a counter. */
export function sortTerm(name: string, sqlName: string, boundary: Boundary | null = null): string {
  const isBounded = boundary?.counter === name && boundary.upTo > 0n;
  return isBounded ? `case when ${sqlName} > ${String(boundary.upTo)} then ${sqlName} end` : sqlName;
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
  { table, outbox, known }: OrderedTable,
  found: Pick<TableStamp, 'identity' | 'storage' | 'now'>,
): TableStamp {
  const { columns: order, counter } = known;
  const canTie = known.basis !== 'version' && !order.some((name) => name === counter || name === outbox.id);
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
