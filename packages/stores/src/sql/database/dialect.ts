import type { Connected, SqlErrorKind } from '@strandline/sql';

/** A parameter of a statement. */
export type Value = string | number | Buffer | null;
export type Row = Readonly<Record<string, unknown>>;

export interface Result {
  readonly rows: readonly Row[];
  /** Rows that a statement has inserted, updated or deleted. */
  readonly changed: number;
}

export interface Statement {
  readonly sql: string;
  readonly values: readonly Value[];
}

/** Runs statements; `?` stands for a value. */
export interface SqlSession {
  /** On MySQL and MariaDB, `max_allowed_packet`. It limits each value, and the text of a statement without its values. */
  readonly maxValueBytes?: number | undefined;
  run(sql: string, values?: readonly Value[]): Promise<Result>;
}

/** One connection of a driver. Its statements have no timeout, and reject with the driver's errors. */
export interface Link extends SqlSession, Connected {
  /** Begins the transaction that even a single statement needs, if its session cannot keep the server's timeouts. */
  readonly beginSingle?: string;
}

/** The SQL and connection handling that differ between Postgres and MySQL. */
export interface Dialect {
  readonly kind: 'postgres' | 'mysql';
  /** For logs and errors: such as `postgres://host:5432/shop`, without credentials. */
  readonly name: string;
  /** Loads the driver and connects, allowing `connectTimeout` for each host. */
  link(signal: AbortSignal): Promise<Link>;
  /** Begins a transaction that is durable once it has committed. */
  readonly begin: string;
  /** An expression whose value changes when another server takes over, or a restart may have lost commits. */
  readonly server: string;
  /** A query for `CheckpointStore.instance`, which selects no row instead of null. */
  readonly selectInstance: string;
  /** A condition that is false on a replica. */
  readonly isPrimary: string;
  /** A link has gone through what may be a pooler, so no state may outlast a transaction. */
  mayBePooled: boolean;
  quoteName(name: string): string;
  /** The column type for text of any length. */
  readonly textType: string;
  /** Returns why the database cannot store dead letters, or null if it can. */
  checkDatabase(session: SqlSession): Promise<string | null>;
  /** An insert of `rows` rows that skips duplicates. */
  insertNew(table: string, columns: readonly string[], rows: number): string;
  /** An insert that covers every column and adds no row, for checking privileges. */
  copyNothing(table: string): string;
  /** The condition that `key_hash` is one of `count` values. */
  keyHashIn(count: number): string;
  /** The condition that a text column equals `?` exactly. */
  equals(column: string): string;
  readonly errorKind: (error: unknown) => SqlErrorKind;
}
