import { hasIdPath, type OutboxTable } from '../options/outbox-options.js';

import { isCreationTime, type OrderCandidate } from './known-order.js';

interface InsertionOrder {
  /** Empty if no column gives the order. */
  readonly columns: readonly string[];
  /** Whether rows can be equal in all of them. */
  readonly canTie: boolean;
}

/** The columns that come closest to the order of insertion: `snapshotOrder`, an integer id, a serial, or a creation time. */
export function insertionOrder(
  outbox: Pick<OutboxTable, 'id' | 'snapshotOrder' | 'selectors'>,
  candidates: readonly OrderCandidate[],
): InsertionOrder {
  const kindOf = (column: string): string | undefined => named(candidates, column)?.kind;
  const isIdInteger = kindOf(outbox.id) === 'integer' || kindOf(outbox.id) === 'counter';
  if (outbox.snapshotOrder !== undefined) {
    const columns = [...new Set([...outbox.snapshotOrder, ...(isIdInteger ? [outbox.id] : [])])];
    const isUnique = (name: string): boolean =>
      kindOf(name) === 'counter' || (name === outbox.id && !hasIdPath(outbox));
    return { columns, canTie: !columns.some(isUnique) };
  }
  const counter = isIdInteger ? outbox.id : candidates.find(({ kind }) => kind === 'counter')?.name;
  if (counter !== undefined) return { columns: [counter], canTie: false };
  const time = candidates.find(isCreationTime);
  return { columns: time === undefined ? [] : [time.name], canTie: true };
}

export function named<Column extends OrderCandidate>(
  columns: readonly Column[],
  name: string,
): Column | undefined {
  return columns.find((column) => column.name.toLowerCase() === name.toLowerCase());
}
