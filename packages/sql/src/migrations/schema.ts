/** Runs statements on one connection. `?` stands for a value. */
export interface MigrationSession {
  run(
    sql: string,
    values?: readonly (string | number | null)[],
  ): Promise<{ readonly rows: readonly Readonly<Record<string, unknown>>[] }>;
}

/** The tables that exist, each with its columns and their default expressions. */
export type Catalog = ReadonlyMap<string, ReadonlyMap<string, string | null>>;

/** The version markers of a store. They differ while a migration is unfinished. */
export interface StoredVersions {
  readonly lowest: number;
  readonly highest: number;
}

interface SchemaState {
  readonly catalog: Catalog;
  /** The last migration that finished; null before the version marker exists. */
  readonly version: number | null;
}

export interface Migration {
  readonly version: number;
  readonly description: string;
  /**
   * The statements that this migration still needs, ending with those that raise the version marker.
   *
   * MySQL commits each DDL statement, so `state` may be that of a run interrupted after any of them. All migrations of
   * a plan see the same state. A missing table is created in its latest shape, so that installing needs no ALTER
   * privilege; later migrations must leave such a table alone.
   */
  pending(state: SchemaState): readonly string[];
}

/** A set of tables that share one version. */
export interface VersionedSchema {
  readonly dialect: 'postgres' | 'mysql';
  /** Names the migration lock: at most 50 characters, and the same in every release. */
  readonly lock: string;
  /** The Postgres schema or MySQL database; null for the connection's default. */
  readonly namespace: string | null;
  /** Unquoted names of all tables of the latest version, in the order of their creation. */
  readonly tables: readonly string[];
  /** In ascending order of version. */
  readonly migrations: readonly Migration[];
  /** Reads the version marker; null if there is none yet. */
  storedVersions(session: MigrationSession, catalog: Catalog): Promise<StoredVersions | null>;
  newerError(version: number): Error;
  /** The wait for another process's migration timed out. */
  busyError(): Error;
}
