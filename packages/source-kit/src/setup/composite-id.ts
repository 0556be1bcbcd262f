import { kindOf } from './facts.js';

interface KeyedTable {
  readonly columns: readonly {
    readonly name: string;
    readonly type: string;
    readonly isSerial?: boolean | undefined;
  }[];
  /** The columns of each unique index, including the primary key. */
  readonly uniqueKeys: readonly (readonly string[])[];
  /** Absent if it is not known. */
  readonly isPartitioned?: boolean | undefined;
}

/** Unlike a unique index on a part of the table's key, a new counter rejects no row that the application writes today. */
export const ID_COLUMN_ADVICE: string =
  'If the table has no such column, add one: "event_number bigint generated always as identity unique" on Postgres, or ' +
  '"event_number bigint not null auto_increment unique" on MySQL and MariaDB, where inserts must then name their columns. ' +
  'That rewrites the table. On a partitioned table, use a plain index instead of unique.';

/**
 * Says why events can share the id, if its column is only a part of a unique key, as `version` is of (aggregate_id, version).
 * Otherwise null.
 *
 * @param keyColumns the columns of the events' key
 */
export function partialIdProblem(
  table: KeyedTable,
  id: string,
  keyColumns: readonly string[],
): string | null {
  const columns = new Map(table.columns.map((column) => [column.name, column]));
  const kind = (name: string): string => kindOf(columns.get(name)?.type ?? '');
  const keys = table.uniqueKeys.filter((key) => key.includes(id));
  const [first] = keys;
  if (first === undefined || keys.some((key) => key.length === 1) || columns.get(id)?.isSerial === true)
    return null;
  // Partitioning forces its columns into every unique key, so (id, created_at) is no sign that ids repeat.
  const addsOnlyTime = keys.some((key) => key.every((name) => name === id || kind(name) === 'time'));
  const isForced =
    table.isPartitioned === true
      ? addsOnlyTime || kind(id) === 'uuid'
      : table.isPartitioned === undefined && addsOnlyTime;
  if (isForced && !keyColumns.includes(id)) return null;
  return `${id} is only a part of the unique key (${first.join(', ')}), so different events can share an id and an idempotency key`;
}

/** For `doctor`. */
export const PARTIAL_ID_REMEDY: string =
  'Unless the application never repeats a value of it, map the id to a column that is unique by itself. ' +
  ID_COLUMN_ADVICE;

/** Ends the SQL comment of a statement that makes the id unique. */
export const UNIQUE_ID_CAVEAT =
  ', and only if the application never repeats an id: such an insert would fail';
