import type { RowSuccession } from '@strandline/core';

/** The values by which a scan sorts a row. */
export interface SortedRow {
  readonly values: readonly (string | null)[];
}

/** A table whose rows can tie in the columns that give their order. */
interface SortedTable<Row extends SortedRow> {
  readonly table: string;
  readonly columns: readonly string[];
  read(ids: readonly string[]): Promise<ReadonlyMap<string, Row>>;
  /** Whether the server's own data shows that the first of two tied rows was inserted first. */
  breaksTie?(first: Row, second: Row): boolean;
  /** The columns have the start of each row's transaction, which precedes the lock of its key. Only a tie then has a known order. */
  readonly isTransactionStart?: boolean;
}

const REMEDY =
  'Set outbox.snapshotOrder if other columns give the order. For later gaps, add an auto-increment column.';

/** `OutboxReader.orderProblem` for one table. */
export async function orderProblem<Row extends SortedRow>(
  sorted: SortedTable<Row>,
  rows: readonly RowSuccession[],
): Promise<string | null> {
  const { table, columns } = sorted;
  if (columns.length === 0 && rows[0] !== undefined)
    return `No column of ${table} gives the order of its rows, such as row ${rows[0].id}. ${REMEDY}`;
  const pairs = rows.flatMap(({ id, previous }) => (previous === null ? [] : [[previous, id] as const]));
  if (pairs.length === 0) return null;
  const found = await sorted.read([...new Set(pairs.flat())]);
  for (const [firstId, secondId] of pairs) {
    const [first, second] = [found.get(firstId), found.get(secondId)];
    const subject = `Rows ${firstId} and ${secondId} of ${table} have the same key`;
    if (first === undefined || second === undefined)
      return `${subject}, and one was deleted before their order could be checked.`;
    if ([...first.values, ...second.values].includes(null))
      return `${subject}, and one has NULL in ${columns.join(', ')}, so their order is unknown. ${REMEDY}`;
    const isTie = first.values.every((value, index) => value === second.values[index]);
    if (isTie && !areSequentialUuids(firstId, secondId) && sorted.breaksTie?.(first, second) !== true)
      return `${subject} and the same ${columns.join(', ')}, so their order is unknown. ${REMEDY}`;
    if (!isTie && sorted.isTransactionStart === true)
      return `${subject}. ${columns.join(', ')} is only the start of their transactions, so their order is unknown. If a key's transactions never overlap, name it in outbox.snapshotOrder.`;
  }
  return null;
}

/** The first 20 hexadecimal digits of a UUIDv7: 12 of milliseconds, then 8 in which a generator may count. */
const UUID_V7 = /^([\da-f]{12})(7[\da-f]{3}[89ab][\da-f]{3})[\da-f]{12}$/i;

/**
 * Whether two UUIDv7 values were generated in this order. Within one millisecond, that is known only if the generator
 * uses a counter, as `@strandline/outbox` does. Such ids are close together, which random ones almost never are.
 */
function areSequentialUuids(first: string, second: string): boolean {
  const [a, b] = [first.replaceAll('-', ''), second.replaceAll('-', '')];
  const [, timeA, countA = ''] = UUID_V7.exec(a) ?? [];
  const [, timeB, countB = ''] = UUID_V7.exec(b) ?? [];
  if (timeA === undefined || timeB === undefined || a >= b) return false;
  const count = (digits: string): number =>
    Number.parseInt(digits.slice(1, 4), 16) * 0x4000 + (Number.parseInt(digits.slice(4), 16) & 0x3fff);
  return timeA !== timeB || count(countB) - count(countA) <= 64;
}
