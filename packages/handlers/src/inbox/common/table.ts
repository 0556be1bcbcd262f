import type { InboxFacts, TableState } from './diagnose.js';
import { errorKind, isFromServer } from './driver-errors.js';
import { missingTableError, wrongTableError } from './errors.js';
import type { TableName } from './options.js';
import type { StoredRecord } from './origins.js';
import type { Script, Sql } from './sql.js';

/** Selects the records to delete, and limits their number. */
export interface Pruning {
  readonly inbox: string;
  /** ISO 8601 UTC with microseconds. */
  readonly settledBefore: string;
  /** Milliseconds. */
  readonly keep: number;
  readonly limit: number;
}

/** One database's statements about the inbox table, outside the transactions of events. */
export interface TableDialect {
  readonly quote: (table: TableName) => string;
  readonly literal: (text: string) => string;
  /** Expressions for hex digits as bytes, and for Unix milliseconds as a time. */
  readonly bytes: (hex: string) => string;
  readonly time: (milliseconds: number) => string;
  /** The reverse, for expressions. */
  readonly hex: (bytes: string) => string;
  readonly milliseconds: (time: string) => string;
  /** An expression that names the connection's database and server, for messages. */
  readonly database: string;
  /** An expression for the name of the database. It is empty where the table's own name includes that. */
  readonly databaseName: string;
  /** An expression for the time that a record gets. */
  readonly now: string;
  ddl(table: TableName): string[];
  /** What is wrong with the table's definition. Null if it is right, and undefined if there is no such table. */
  problemOf(sql: Sql, table: TableName): Promise<string | null | undefined>;
  mayCreate(sql: Sql, table: TableName): Promise<'yes' | 'no' | 'unknown'>;
  /** Those of `PRIVILEGES` that this user does not have. */
  lacking(sql: Sql, table: TableName): Promise<string[]>;
  /** A query whose answer is the same for two connections exactly if they reach one table. */
  place(table: TableName): string;
  /** A statement that deletes at most `limit` of the rows that match. */
  deleteSome(table: string, where: string, limit: number): string;
  /** Fails without waiting if an open transaction has inserted one of the records. It runs in a transaction that must be rolled back. */
  tryLock(
    sql: Sql,
    table: string,
    records: { readonly inbox: string; readonly digests: readonly string[] },
  ): Promise<void>;
  /** All records of the ids that have these digests. */
  related(sql: Sql, table: string, inbox: string, digests: readonly string[]): Promise<StoredRecord[]>;
  /** An expression for the time before which records have expired. */
  cutoff(pruning: Pruning): string;
  /** Conditions that leave out the records that must not expire. */
  readonly spared?: (sql: Sql, table: string, inbox: string) => Promise<string[]>;
  /** A statement that deletes the oldest of the records that match. */
  deleteOldest(table: string, where: string, pruning: Pruning): string;
}

/** What a table outside the application's schema needs beside its own DDL. */
export interface Placement {
  /** Creates the schema, if that may be missing. */
  readonly before: readonly string[];
  /** For an administrator who creates the table for the application's user. */
  readonly grants: readonly string[];
  /** Set if an ORM's migrations can meet the table: the statements that move it away from them. */
  readonly move: readonly string[] | null;
}

const AS_NAMED: Placement = { before: [], grants: [], move: null };

/** The inbox table, as the application's pool or ORM reaches it. */
export class InboxTable {
  /** Quoted. */
  readonly name: string;

  constructor(
    readonly dialect: TableDialect,
    readonly sql: Script,
    readonly table: TableName,
    readonly placement = AS_NAMED,
  ) {
    this.name = dialect.quote(table);
  }

  /**
   * Creates the table if it is missing and `create` is set, and checks its definition.
   * @throws `INBOX_SCHEMA`
   */
  async prepare(create: boolean): Promise<void> {
    let problem = await this.#problem();
    if (problem === undefined && create) {
      // Concurrent creation can fail even with IF NOT EXISTS. The table then exists, so look for it before reporting.
      const failure = await this.sql(...this.#ddl).then(
        () => null,
        (error: unknown) => ({ error }),
      );
      if (failure !== null && !isFromServer(failure.error)) throw failure.error;
      problem = await this.#problem();
      if (problem === undefined)
        throw missingTableError(`Cannot create the inbox table ${this.name}.`, this.#remedy, failure?.error);
    }
    if (problem === undefined)
      throw missingTableError(`The inbox table ${this.name} is missing.`, this.#remedy);
    if (problem !== null) throw wrongTableError(`The inbox table ${this.name} ${problem}.`, this.#remedy);
  }

  /** Reads the table's state and this user's privileges. Changes nothing. */
  async inspect(create: boolean): Promise<Omit<InboxFacts, 'user'>> {
    const { move } = this.placement;
    return { table: this.name, ddl: this.#remedy, create, move, state: await this.#state() };
  }

  async place(): Promise<string> {
    return String(await this.sql(this.dialect.place(this.table)));
  }

  get #ddl(): string[] {
    return [...this.placement.before, ...this.dialect.ddl(this.table)];
  }

  get #remedy(): string[] {
    return [...this.#ddl, ...this.placement.grants];
  }

  async #state(): Promise<TableState> {
    const problem = await this.#problem();
    if (problem === undefined)
      return { kind: 'missing', mayCreate: await this.dialect.mayCreate(this.sql, this.table) };
    if (problem !== null) return { kind: 'invalid', problem };
    return { kind: 'present', lacking: await this.dialect.lacking(this.sql, this.table) };
  }

  /** A table in a schema that this user may not use counts as missing, as it does on MySQL. The remedy covers both. */
  #problem(): Promise<string | null | undefined> {
    return this.dialect.problemOf(this.sql, this.table).catch((error: unknown) => {
      if (errorKind(error) === 'privilege' && this.placement.grants.length > 0) return undefined;
      throw error;
    });
  }
}
