import { SNAPSHOT_PREFIX, type OrderValues, type Position } from '@strandline/core';
import type { OutboxTable } from '../options/outbox-options.js';

/** The position before the first row of the start snapshot. */
export const SNAPSHOT_START: Position = 'snapshot:start';

/** The position of a row of the start snapshot: its order values, which only the server can compare. */
export function snapshotPosition(row: OrderValues): Position {
  return SNAPSHOT_PREFIX + JSON.stringify(row);
}

/** A parsed position in the start snapshot. `row` is null before the first row. */
export interface SnapshotPosition {
  readonly kind: 'snapshot';
  readonly row: OrderValues | null;
}

/** Reads a position of the start snapshot; null for any other text. */
export function parseSnapshotPosition(text: Position): SnapshotPosition | null {
  if (text === SNAPSHOT_START) return { kind: 'snapshot', row: null };
  if (!text.startsWith(SNAPSHOT_PREFIX)) return null;
  try {
    const row: unknown = JSON.parse(text.slice(SNAPSHOT_PREFIX.length));
    const isRow = Array.isArray(row) && row.every((value) => typeof value === 'string' || value === null);
    return isRow ? { kind: 'snapshot', row } : null;
  } catch {
    return null;
  }
}

/** The first value of a snapshot position in a table of `outboxes`. The second is the table, and order values follow. */
const MARK = '@table';

/** The position of a row of the start snapshot. */
export function rowPosition({ idPrefix }: OutboxTable, values: OrderValues): Position {
  return snapshotPosition(idPrefix === undefined ? values : [MARK, idPrefix.slice(0, -1), ...values]);
}

/** The inverse of `rowPosition`. Null for the start of the snapshot, and for a position in the log. */
export function rowValues({ idPrefix }: OutboxTable, position: Position): OrderValues | null {
  const row = parseSnapshotPosition(position)?.row ?? null;
  return idPrefix === undefined ? row : (row?.slice(2) ?? null);
}

/**
 * The tables that a start snapshot has not finished, each with the position after which to read it. The table of
 * `outbox` comes first. The others are sorted by name, so creating or dropping a table does not reorder them.
 */
export function unreadTables<Table extends { readonly outbox: Pick<OutboxTable, 'idPrefix'> }>(
  tables: readonly Table[],
  after: Position,
): (Table & { readonly after: Position })[] {
  const [mark, label, ...values] = parseSnapshotPosition(after)?.row ?? [];
  const current = mark === MARK && values.length > 0 ? `${label ?? ''}:` : '';
  const rank = ({ outbox }: Table): string => outbox.idPrefix ?? '';
  return tables
    .filter((table) => rank(table) >= current)
    .sort((a, b) => (rank(a) < rank(b) ? -1 : 1))
    .map((table) => ({ ...table, after: rank(table) === current ? after : SNAPSHOT_START }));
}
