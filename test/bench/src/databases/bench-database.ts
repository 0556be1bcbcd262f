import type { KeyChoice } from './key-choice.js';
import type { DatabaseName } from './names.js';
import type { PayloadType } from './payload.js';

export interface BacklogOptions extends KeyChoice {
  /** Of the database, and the beginning of its readers' names. */
  readonly name: string;
  readonly rows: number;
  readonly perTransaction: number;
  readonly payload: PayloadType;
  /** The outbox also has the columns `uuid`, which is random, and `key_uuid`, a UUID for each key. */
  readonly hasUuids?: boolean;
  /** The outbox also has `created_at` and an index on any `uuid`, and is set up as `init --prune` does it. */
  readonly isPruned?: boolean;
  /** The outbox also has the column `headers`, whose `tenant` is the key modulo this number. */
  readonly tenants?: number;
}

/** How many rows each key has: what a complete reading has seen. */
export type RowsPerKey = Uint32Array;

/** A server of the run's own: nothing else writes its log, and it does no upkeep while something is measured. */
export interface BenchDatabase extends AsyncDisposable {
  readonly name: DatabaseName;
  /** Of the superuser. */
  readonly url: string;
  /** What is running, by name. */
  readonly versions: Readonly<Record<string, string>>;
  /** With zero rows it is an empty outbox, ready to be written to. One is there at a time. */
  createBacklog(options: BacklogOptions): Promise<Backlog>;
}

/** Rows that were committed before anybody reads, at the start of the log. */
export interface Backlog extends AsyncDisposable {
  readonly options: BacklogOptions;
  /** Of the superuser. */
  readonly url: string;
  /** Of the role that `strandline init` creates. */
  readonly pipelineUrl: string;
  readonly rowsPerKey: RowsPerKey;
  /** Runs `work` for a reader that is called `reader`, a name never used before, and that begins before the first row. */
  withReader<T>(work: (reader: string) => Promise<T>): Promise<T>;
  /** Counts the table's rows anew: the record that readings are compared with comes from the database. */
  count(): Promise<RowsPerKey>;
}

/** Counts as a query gives them, by key. */
export function rowsPerKeyOf(
  rows: readonly { readonly key: number; readonly rows: number }[],
  keys: number,
): RowsPerKey {
  const counts = new Uint32Array(keys);
  for (const row of rows) counts[row.key] = row.rows;
  return counts;
}
