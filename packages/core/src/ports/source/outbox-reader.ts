import type { OutboxEvent, Transaction } from '../../events/event.js';
import type { Position } from '../../position.js';

/** A row to read, and the parts of its event that the table does not store. */
export interface RowReference {
  /** As `event.id` has it. */
  readonly id: string;
  readonly position: Position;
  readonly transaction: Transaction;
}

/** A row, and the row of the same key that an `insertion` scan has before it. */
export interface RowSuccession {
  readonly id: string;
  readonly previous: string | null;
}

/**
 * - `insertion`: all rows, in the reader's `order`.
 * - `all`: all rows, in any order.
 * - `filtered-out`: the rows that `outbox.snapshotWhere` excludes from the start snapshot, in any order.
 */
export type ScannedRows = 'insertion' | 'all' | 'filtered-out';

/** The values by which some rows of one table could be ordered. */
export interface OrderedRows {
  readonly table: string;
  /**
   * The columns that may give the order, beginning with the one that a scan uses. `isPresumed` is false for an integer that
   * the server does not assign one at a time, because the application may take such values in blocks.
   */
  readonly columns: readonly { readonly name: string; readonly isPresumed: boolean }[];
  /** By id, the values of those columns. NULL is left out, and so is a deleted row. */
  readonly rows: ReadonlyMap<string, Readonly<Record<string, bigint>>>;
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
  /** Whether some row has no id. No scan lists such a row. */
  hasRowsWithoutId?(): Promise<boolean>;
  /** Those of the ids that are in the table. */
  existing(ids: readonly string[]): Promise<readonly string[]>;
  /** The order of an `insertion` scan, for people: `created_at, id`. It approximates the commit order. */
  readonly order: string;
  /**
   * Why `order` may not be the order in which these rows were inserted, and what would give it; null if it is. The text
   * has ids, but no other values. A reader without this method vouches for the order of all rows.
   *
   * @param isStrict also reports a doubt that a repair accepts, because a repair has no other way to deliver the rows
   */
  readonly orderProblem?:
    | ((rows: readonly RowSuccession[], isStrict?: boolean) => Promise<string | null>)
    | undefined;
  /** One result for each table that the ids belong to. */
  orderValues?(ids: readonly string[]): Promise<readonly OrderedRows[]>;
  /** From now on, `order` does without this column. */
  avoid?(table: string, column: string): Promise<void>;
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
