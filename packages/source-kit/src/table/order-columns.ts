import type { ColumnValue, OrderedRows, ScanReason, TableFrontier } from '@strandline/core';
import { hasIdPath, type OutboxTable } from '../options/outbox-options.js';
import { insertionOrder, isCreationTime, named, type OrderCandidate } from './insertion-order.js';

export interface OrderColumn extends OrderCandidate {
  /** Its default is the server's clock, or a counter that hands out one value at a time. */
  readonly isAssigned: boolean;
  /** An index begins with it. */
  readonly isIndexed: boolean;
}

/** A row's id, and then the texts of the columns that were asked for. Times are in UTC. */
type Texts = readonly [id: string | null, ...values: (string | null)[]];

/** One table, as `orderedRows` and `tableFrontier` need it. */
export interface OrderedTable {
  readonly table: string;
  readonly outbox: Pick<OutboxTable, 'id' | 'snapshotOrder' | 'selectors'>;
  readonly columns: readonly OrderColumn[];
  readonly avoided: readonly string[];
  read(columns: readonly string[], ids: readonly string[]): Promise<readonly Texts[]>;
  /** A row with NULL in the column, or else the one with the highest value. */
  highest(column: string): Promise<Texts | undefined>;
  /** Why the column's counter may still hand out this value or a lower one. A counter that follows explicit values needs no check. */
  counterProblem?(column: string, value: bigint): Promise<ScanReason | null>;
  estimateRows(): Promise<number>;
  indexStatement(column: string): string;
  /** Adds an indexed counter. */
  readonly counterStatement: string;
}

/** `OutboxReader.orderValues` for one table. */
export async function orderedRows(ordered: OrderedTable, ids: readonly string[]): Promise<OrderedRows> {
  const { table, outbox } = ordered;
  const columns = alternatives(ordered);
  const names = [...new Set([...columns, ...assignedColumns(ordered)].map(({ name }) => name))];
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

/** Counters come first, because a clock can be set back. */
function assignedColumns({ outbox, columns }: OrderedTable): readonly OrderColumn[] {
  const isTime = (column: OrderColumn): boolean =>
    column.kind === 'time' && (isCreationTime(column) || outbox.snapshotOrder?.[0] === column.name);
  return [...columns.filter(({ kind }) => kind === 'serial'), ...columns.filter(isTime)].filter(
    ({ isAssigned }) => isAssigned,
  );
}

/**
 * One table of `OutboxReader.frontier`.
 *
 * @param ofServer a reason that applies to all tables
 */
export async function tableFrontier(
  ordered: OrderedTable,
  ofServer: ScanReason | null,
): Promise<TableFrontier> {
  const found = ofServer ?? (await topOf(ordered));
  const { table } = ordered;
  return 'top' in found ? { table, ...found } : { table, reason: found, rows: await ordered.estimateRows() };
}

type Top = ScanReason | { readonly top: (ColumnValue & { readonly id: string }) | null };

/** Of the first column that can have a mark. */
async function topOf(ordered: OrderedTable): Promise<Top> {
  const { outbox, columns } = ordered;
  if (hasIdPath(outbox))
    return { problem: 'its id is a path in a document', remedy: 'Map the id to an indexed column.' };
  if (named(columns, outbox.id)?.isIndexed !== true) return unindexed(ordered, outbox.id);
  let reason: ScanReason | undefined;
  for (const column of assignedColumns(ordered)) {
    const found = column.isIndexed ? await topIn(ordered, column) : unindexed(ordered, column.name);
    if ('top' in found) return found;
    reason ??= found;
  }
  return (
    reason ?? {
      problem: "no column takes its values from the server's clock, or one at a time from a counter",
      remedy: `At a quiet time, since it rewrites the table: ${ordered.counterStatement}`,
    }
  );
}

function unindexed(ordered: OrderedTable, column: string): ScanReason {
  return { problem: `no index begins with ${column}`, remedy: ordered.indexStatement(column) };
}

async function topIn(ordered: OrderedTable, { name: column, kind }: OrderColumn): Promise<Top> {
  const row = await ordered.highest(column);
  if (row === undefined) return { top: null };
  const [id, value] = [row[0], orderValue(row[1] ?? null)];
  if (id === null || value === null)
    return { problem: `a row has no id, or no value in ${column}`, remedy: 'Correct or delete such rows.' };
  if (kind === 'time') return { top: { id, value, column, kind } };
  return (await ordered.counterProblem?.(column, value)) ?? { top: { id, value, column, kind: 'counter' } };
}

const TIME = /^(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d)(?:\.(\d{1,6}))?(?:\+00)?$/;

/** An integer, or a time as microseconds since 1970. Null for anything else, such as `infinity` or a zero date. */
export function orderValue(text: string | null): bigint | null {
  if (text === null || /^-?\d+$/.test(text)) return text === null ? null : BigInt(text);
  const [, day = '', time = '', fraction = ''] = TIME.exec(text) ?? [];
  const milliseconds = Date.parse(`${day}T${time}Z`);
  return Number.isNaN(milliseconds) ? null : BigInt(milliseconds) * 1_000n + BigInt(fraction.padEnd(6, '0'));
}

/** The condition of a scan that leaves out the rows at or below a value. The session must be in UTC. */
export function isAbove(column: string, { kind, value }: ColumnValue): string {
  const second = (): string => new Date(Number(value / 1_000n)).toISOString().slice(0, 19).replace('T', ' ');
  const literal =
    kind === 'time' ? `'${second()}.${String(value % 1_000_000n).padStart(6, '0')}'` : String(value);
  return `(${column} > ${literal} or ${column} is null)`;
}
