import type { OutboxEvent, Transaction } from '../../events/event.js';
import type { Position } from '../../position.js';

/** A row to read, and the parts of its event that the table does not store. */
export interface RowReference {
  /** As `event.id` has it. */
  readonly id: string;
  readonly position: Position;
  readonly transaction: Transaction;
}

/**
 * - `insertion`: all rows, in the reader's `order`.
 * - `all`: all rows, in any order.
 * - `filtered-out`: the rows that `outbox.snapshotWhere` excludes from the start snapshot, in any order.
 */
export type ScannedRows = 'insertion' | 'all' | 'filtered-out';

/** What gives the order of a key's rows in one table. */
export interface TableOrder {
  readonly table: string;
  /** Empty if nothing gives it. A scan sorts by these first, with NULL before any value. */
  readonly columns: readonly string[];
  /** The table's counter; null if it has none. */
  readonly counter: string | null;
}

/** A row's values in the columns of an order, as text. */
export type OrderValues = readonly (string | null)[];

/** A row's key, and the checksum of its content as `HistoryEntry` has it. */
export interface RowFingerprint {
  readonly key: string;
  readonly checksum: number;
}

/** Some rows of one table. A deleted row is left out. */
export interface OrderedRows extends TableOrder {
  /** By id. */
  readonly rows: ReadonlyMap<string, OrderValues>;
  /** A column that is expected to rise from row to row, even if it gives no order. It can show a fault, and prove nothing. */
  readonly rankedBy: string | null;
  /** By id, the values of that column, without NULL. */
  readonly ranks: ReadonlyMap<string, bigint>;
  /** The reader has other tables too. */
  readonly isOneOfSeveral?: boolean;
}

/** The rows with values up to `upTo` may be older than the counter, which therefore does not order them. */
export interface Boundary {
  readonly counter: string;
  readonly upTo: bigint;
}

/** By table; null for one without a counter. */
export type Boundaries = ReadonlyMap<string, Boundary | null>;

/** One table of a start snapshot. */
export interface SnapshotTable extends TableOrder {
  /** All columns by which its rows are delivered, for people. */
  readonly order: string;
  /** False if `columns` is one integer, which differs between the rows of a key. */
  readonly canTie: boolean;
  /** As `OutboxReader.boundaries`. */
  boundary(recorded: Boundaries): Promise<Boundary | null>;
  /** The undelivered rows, in that order. */
  rows(): AsyncIterable<
    readonly { readonly id: string; readonly key: string; readonly values: OrderValues }[]
  >;
}

/** Why a query must read a whole table. */
export interface ScanReason {
  readonly problem: string;
  readonly remedy: string;
}

/** What determines the time of a comparison for one table. */
export interface TableSize {
  readonly table: string;
  /** The server's estimate. */
  readonly rows: number;
  /** Null if an index finds a row by its id. */
  readonly slowLookUp: ScanReason | null;
}

/**
 * Queries the outbox table. It needs only the right to select from it, and works when the log has a gap or the slot is
 * gone. Make one call at a time. A lost connection is reopened once per call; after that the error is transient.
 */
export interface OutboxReader {
  /** As `event.table` has it. */
  readonly table: string;
  /**
   * One result for each reference, in the same order: the row as it is now, mapped as a streamed row is, or null if it
   * was deleted. Check `isUndeliverable`. All rows are held in memory, so ask for a few hundred at a time.
   *
   * @param isPaged the caller accepts results for only the first references, at least one, and asks again for the others. A reader
   * should then hold no more than about 8 MiB of rows.
   */
  read(rows: readonly RowReference[], isPaged?: boolean): Promise<readonly (OutboxEvent | null)[]>;
  /**
   * Maps the `columns` of undeliverable events with the present mapping, without reading their rows. The result is
   * null where a mapped column is not among them.
   */
  remap?(events: readonly OutboxEvent[]): Promise<readonly (OutboxEvent | null)[]>;
  /**
   * By id, the key and the checksum that the events of these rows have, if the server can compute them faster than `read` maps the
   * rows. Any row may be left out, and is then read. Takes some thousand ids.
   */
  fingerprints?(ids: readonly string[]): Promise<ReadonlyMap<string, RowFingerprint>>;
  /** Whether some row has no id. No scan lists such a row. */
  hasRowsWithoutId?(): Promise<boolean>;
  /** Whether the table is known to have the first row that its counter has numbered, or never to have had a row. */
  hasFirstRow?(): Promise<boolean>;
  /** Those of the ids that are in the table. */
  existing(ids: readonly string[]): Promise<readonly string[]>;
  /** The order of an `insertion` scan, for people: `created_at, id`. */
  readonly order: string;
  /** One result for each table that the ids belong to. A reader without this method vouches for the order of all rows. */
  orderValues?(ids: readonly string[]): Promise<readonly OrderedRows[]>;
  /**
   * The boundary of each table's counter: the lower of the recorded one and the highest value that a migration may have assigned. Later
   * scans sort the rows up to there as if they had no counter.
   */
  boundaries?(recorded: Boundaries): Promise<Boundaries>;
  /** One result for each table, from which `doctor` estimates the time of a repair. */
  sizes?(): Promise<readonly TableSize[]>;
  /** The ids of rows in one consistent snapshot, in pages. A scan is not retried. */
  scan(rows: ScannedRows): AsyncIterable<readonly string[]>;
  /**
   * Why a scan may miss whole tables, and what to do about it; null if it cannot. A reader without this method sees
   * every table, or fails.
   */
  readonly hiddenTables?: (() => Promise<string | null>) | undefined;
  /** A position at or after every row that this reader has seen so far. */
  logEnd(): Promise<Position>;
  /** Idempotent. */
  close(): Promise<void>;
}
