import { hasIdPath, type OutboxTable, type SortedRow } from '@strandline/source-kit';
import { quoteName } from '@strandline/sql';

/** The sort keys that break ties in the order columns. */
export function tieBreakersOf(outbox: OutboxTable): readonly { name: string; sql: string }[] {
  // Transaction ids are assigned in the order of first writes, and one transaction's rows are mostly stored in order.
  const stored = [
    { name: 'xmin', sql: 'age(xmin) desc' },
    { name: 'ctid', sql: 'ctid' },
  ];
  if (outbox.snapshotOrder === undefined || hasIdPath(outbox)) return stored;
  // The id follows `snapshotOrder`, except for a UUID of version 4, which is random.
  const id = quoteName(outbox.id);
  const sql = `case when ${id}::text not like '________-____-4___-____-____________' then ${id} end`;
  return [{ name: `${outbox.id} unless it is random`, sql }, ...stored];
}

/** The system columns that `storedRow` takes, before the values of the order. */
export const SYSTEM_COLUMNS: readonly string[] = ['xmin', 'cmin', 'tableoid', 'ctid'];

/** Where a row is stored, and which statement wrote it. An update changes all of this. */
export interface StoredRow extends SortedRow {
  readonly transaction: number;
  /** Counts the statements of a transaction and its subtransactions. It is 0 in a row that was replayed from the WAL. */
  readonly statement: number;
  readonly partition: number;
  readonly page: number;
  readonly item: number;
}

export function storedRow([xmin, cmin, tableoid, ctid, ...values]: readonly (string | null)[]): StoredRow {
  const [page = 0, item = 0] = (ctid ?? '').slice(1, -1).split(',').map(Number);
  return {
    transaction: Number(xmin),
    statement: Number(cmin),
    partition: Number(tableoid),
    page,
    item,
    values,
  };
}

/** Whether the first of two rows that tie in the order's columns was inserted first. Neither may have been updated. */
export function wasStoredFirst(first: StoredRow, second: StoredRow): boolean {
  const isSamePage = first.partition === second.partition && first.page === second.page;
  // A later row can go to an earlier page that has free space.
  if (first.transaction === second.transaction)
    return first.statement === second.statement
      ? isSamePage && first.item < second.item
      : first.statement < second.statement;
  // Transaction ids wrap around at 32 bits.
  if (((second.transaction - first.transaction) | 0) < 0) return false;
  // Rows written after a savepoint have a later transaction id than rows written after its release. Equal timestamps,
  // to the microsecond, show that both belong to one transaction.
  if (first.values.some((value) => /:\d\d\.\d{4}/.test(value ?? '')))
    return first.statement < second.statement;
  return !(isSamePage && second.item < first.item);
}
