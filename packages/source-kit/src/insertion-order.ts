import { hasIdPath, type OutboxTable } from './outbox-options.js';

export interface OrderCandidate {
  readonly name: string;
  readonly kind: 'integer' | 'time' | 'other';
}

/** Names of a column that holds the time of the insert, unlike `processed_at` or `updated_at`. */
const CREATION_TIME = /^(date_?)?(creat|insert|occurr|added)|^(time_?stamp|ts)$/i;

/**
 * The columns whose order comes closest to the order of insertion: `snapshotOrder`, an integer id, or a creation time.
 * Empty if the table has none of these.
 */
export function insertionOrder(outbox: OutboxTable, columns: readonly OrderCandidate[]): readonly string[] {
  if (outbox.snapshotOrder !== undefined)
    return [...new Set([...outbox.snapshotOrder, ...(hasIdPath(outbox) ? [] : [outbox.id])])];
  const id = columns.find(({ name }) => name.toLowerCase() === outbox.id.toLowerCase());
  if (id?.kind === 'integer') return [outbox.id];
  const time = columns.find(({ name, kind }) => kind !== 'other' && CREATION_TIME.test(name));
  return time === undefined ? [] : [time.name];
}
