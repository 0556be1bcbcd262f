import { isCreationTime } from '@strandline/source-kit';
import { candidateOf } from './row-order.js';
import type { ColumnFacts } from './table.js';

/** Parts of the names of the columns that a polling relay updates. */
const PROGRESS =
  /^is_|stat(us|e)$|publish|process|sent|deliver|dispatch|relay|consum|handled|complet|done|archiv|delet|updat|modif|attempt|retr(y|ies)|locked|claim/i;

/**
 * The partitioning columns that can mark a row's progress, and so get updated. Postgres logs the move of a row to another partition as a
 * delete and an insert, and that insert looks like a new event. MySQL and MariaDB log it as an update.
 */
export function progressColumns(columns: readonly ColumnFacts[]): string[] {
  return columns
    .filter((column) => {
      const { name, typeName, isNullable = false, isPartitionKey = false } = column;
      if (!isPartitionKey || isCreationTime(candidateOf(column))) return false;
      return typeName === 'boolean' || (isNullable && /^(time|date)/.test(typeName)) || PROGRESS.test(name);
    })
    .map(({ name }) => name);
}

/**
 * Whether recovery looks for a repeat of every id, at the cost of a look-up for each batch. An outbox that is partitioned only by its id
 * or creation time is spared that. If such a column is updated after all, the row arrives again under its old idempotency key.
 */
export function rowsMayMove(columns: readonly ColumnFacts[], id: string): boolean {
  return columns.some(
    (one) => one.isPartitionKey === true && one.name !== id && !isCreationTime(candidateOf(one)),
  );
}
