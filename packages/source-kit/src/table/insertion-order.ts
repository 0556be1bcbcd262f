import { hasIdPath, type OutboxTable } from '../options/outbox-options.js';

export interface OrderCandidate {
  readonly name: string;
  /** `serial`: an integer that the server assigns. */
  readonly kind: 'serial' | 'integer' | 'time' | 'other';
}

interface InsertionOrder {
  /** Empty if no column gives the order. */
  readonly columns: readonly string[];
  /** Whether rows can be equal in all of them. */
  readonly canTie: boolean;
}

/** Names of a column that holds the time of the insert, unlike `processed_at` or `updated_at`. */
const CREATION_TIME = /^(date_?)?(creat|insert|occurr|added)|^(time_?stamp|ts)$/i;
/** Names that merely begin like a creation time, such as `created_by` and `creator_id`. */
export const NOT_A_TIME = /creator|occurrences|by(_?user)?$|id$|count$/i;

export function isCreationTime({ name, kind }: OrderCandidate): boolean {
  return kind !== 'other' && CREATION_TIME.test(name) && !NOT_A_TIME.test(name);
}

/** The columns that come closest to the order of insertion: `snapshotOrder`, an integer id, a serial, or a creation time. */
export function insertionOrder(
  outbox: Pick<OutboxTable, 'id' | 'snapshotOrder' | 'selectors'>,
  candidates: readonly OrderCandidate[],
): InsertionOrder {
  const kindOf = (column: string): string | undefined => named(candidates, column)?.kind;
  const isIdInteger = kindOf(outbox.id) === 'integer' || kindOf(outbox.id) === 'serial';
  if (outbox.snapshotOrder !== undefined) {
    const columns = [...new Set([...outbox.snapshotOrder, ...(isIdInteger ? [outbox.id] : [])])];
    const isUnique = (name: string): boolean =>
      kindOf(name) === 'serial' || (name === outbox.id && !hasIdPath(outbox));
    return { columns, canTie: !columns.some(isUnique) };
  }
  const counter = isIdInteger ? outbox.id : candidates.find(({ kind }) => kind === 'serial')?.name;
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
