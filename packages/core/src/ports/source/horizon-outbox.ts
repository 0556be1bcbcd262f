/*
 * What the outbox reader of `postgres()` offers beyond the port, so that a check after a failover need not read the whole table. It is
 * not public.
 *
 * A _horizon_ is a transaction id below which every transaction has ended. The server stamps each version of a row with the id of the
 * transaction that wrote it, so a row that is inserted or updated after the horizon was read is _recent_, whatever its values are. An
 * older row can look recent too.
 */

/**
 * Stands for a set of rows: their number, and the sum of a 64-bit hash of each. The hash covers the row's id, the partition that
 * stores it, and whatever besides the row decides which event it becomes, such as the table's columns.
 */
export interface RowTally {
  readonly rows: number;
  readonly sum: bigint;
}

/** A page of `scanSince`. The tallies of all pages add up to those of the whole scan. The server's pass over a table yields pages without ids. */
export interface RecentPage {
  readonly ids: readonly string[];
  /** Of the rows that are listed, and of the others. */
  readonly recent: RowTally;
  readonly older: RowTally;
}

export interface HorizonOutbox {
  /** The present horizon, and the server as `CheckpointStore.instance` names it. Null if an event can change while its row does not, or no index finds a row by its id. */
  horizon(): Promise<{ readonly horizon: bigint; readonly server: string } | null>;
  /**
   * For a reader in the background. From now on, `scanSince`, `scan('all')` and the queries by id hold a lock only for an instant, and
   * do not queue for one, if the table can have a horizon. A scan is slower, lists its rows in any order, and throws `PG_TABLE_CHANGED`
   * if a migration has forced it to end.
   */
  giveWay?(): Promise<void>;
  /** An `insertion` scan of the recent rows. Without a horizon all rows are recent, and come in any order. */
  scanSince(horizon: bigint | null): AsyncIterable<RecentPage>;
  /** Of the recent rows that have these ids. */
  tally(ids: readonly string[], horizon: bigint | null): Promise<RowTally>;
}

export const NO_ROWS: RowTally = { rows: 0, sum: 0n };

export function addTallies(a: RowTally, b: RowTally, sign: 1 | -1 = 1): RowTally {
  return { rows: a.rows + sign * b.rows, sum: a.sum + BigInt(sign) * b.sum };
}
