/* What the outbox readers of `postgres()` and `mysql()` offer beyond the port, for a set-up and a first start. It is not public. */

/** One outbox table as it is now. */
export interface TableStamp {
  /** `schema.table` */
  readonly table: string;
  /** The start of its rows' event ids, and the column or field that has the rest. */
  readonly idPrefix: string;
  readonly idField: string;
  /** Changes only when another table takes the name. Empty if the server has no such value. */
  readonly identity: string;
  /** May change when the table is replaced or truncated, but also when it is rebuilt with all of its rows. */
  readonly storage: string;
  /** The server's clock, in Unix milliseconds. */
  readonly now: number;
  /** The columns that give the order of a key's rows, which may be none, and whether two rows can be equal in all of them. */
  readonly order: readonly string[];
  readonly canTie: boolean;
}

export interface StampedOutbox {
  stamps(): Promise<readonly TableStamp[]>;
  /** By id, the latest Unix millisecond that a row's creation time can stand for. A row without such a time is left out. */
  dates(ids: readonly string[]): Promise<ReadonlyMap<string, number>>;
  /** An `insertion` scan that reads all tables in one snapshot. */
  snapshot(): AsyncIterable<readonly string[]>;
}
