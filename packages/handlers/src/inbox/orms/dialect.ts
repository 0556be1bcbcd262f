import type { Hazard } from '@strandline/core';
import type { Found, InboxRecords, StatementLimit } from '../common/database.js';
import { twoTablesError } from '../common/errors.js';
import { inboxGrants } from '../statements/needs.js';
import type { TableName } from '../common/options.js';
import type { OrmTransaction } from './transactions.js';
import type { Script, Sql } from '../common/sql.js';
import { InboxTable, type TableDialect } from '../common/table.js';

/** What the inbox does in an ORM's transaction on one kind of database. It has nothing but SQL for that. */
export interface OrmDialect {
  readonly kind: 'postgres' | 'mysql';
  readonly table: TableDialect;
  readonly hazard?: Hazard | undefined;
  schemas(sql: Sql, table: TableName): Promise<Schemas>;
  move(from: TableName, to: TableName): string;
  session(transaction: OrmTransaction<unknown>, table: string): OrmSession;
  /**
   * Whether the statements of a chain work in this new transaction, which has sent nothing yet.
   * @param other runs a statement on another connection
   * @throws the server's error if it refuses them
   */
  tryChain(trial: OrmTransaction<unknown>, other: Script): Promise<boolean>;
  /** Whether `OrmSession.chain` takes records. */
  readonly chainsRecords: boolean;
}

/** Where a table of this name is, and could be. */
export interface Schemas {
  /** The schema in which a pool finds a table of the bare name; null if there is none. */
  readonly visible: string | null;
  /** The table's schema if it has one, and otherwise Strandline's own. */
  readonly target: string;
  readonly targetExists: boolean;
  readonly targetHasTable: boolean;
  /** Quoted. */
  readonly user: string;
}

/** The statements of one transaction. */
export interface OrmSession {
  /** Known once `record` has returned. */
  readonly server: string | null;
  /** False if the pool may reset the session between two checkouts, so that no effect expects to find another's variables. */
  readonly mayChain: boolean;
  record(records: InboxRecords, also?: InboxRecords): Promise<Found>;
  /** These two are as in `InboxConnection`. */
  limit?(longest: number): Promise<StatementLimit>;
  unrecord(records: InboxRecords): Promise<void>;
  /**
   * Whether the connection is known to have been opened after this time.
   * @param time on the monotonic clock
   */
  isNewerThan(time: number): Promise<boolean>;
  /** @throws as `InboxConnection.commit` */
  beforeCommit(): Promise<void>;
  /**
   * Commits in place of the ORM, and begins the next transaction. Until that has records, its `beforeCommit` lets the ORM end it.
   * @returns the session of that transaction, or the server's refusal if that may have been one of the commit or of the records
   * @throws as `InboxConnection.commit`
   */
  chain(next: InboxRecords | null): Promise<OrmSession | Error>;
  /** The error to throw if the ORM's commit has failed. */
  commitFailure(error: unknown): unknown;
  /** Leaves the connection as it was, apart from the ORM's own ROLLBACK. Returns as `InboxConnection.rollback`. */
  beforeRollback(): Promise<boolean>;
  /** Precedes `OrmTransaction.end`, which would otherwise wait for a call that the session holds. Never rejects. */
  beforeEnd?(how: 'commit' | 'rollback'): Promise<void>;
  /** After `beforeRollback`. */
  isReadOnly(): Promise<boolean>;
  /** Rolls back, and makes further writes on the connection fail until `beforeRollback`. */
  disarm(): Promise<void>;
  /** Ends the connection, behind any statement that is running on it. Never rejects. */
  disconnect(): Promise<void>;
  /** Ends the running statement, or the connection, from another connection to the same server. */
  interrupt(other: Sql, what: 'statement' | 'connection'): Promise<void>;
}

/**
 * An ORM's migrations drop or report any table in the application's schema that they do not know, so a table without a schema is
 * created in Strandline's own. One that exists is used where it is, because a pool's inbox may have its records there.
 *
 * @throws InboxError `INBOX_SCHEMA` if both places have one
 */
export async function placeTable(dialect: OrmDialect, sql: Script, named: TableName): Promise<InboxTable> {
  const { visible, target, targetExists, targetHasTable, user } = await dialect.schemas(sql, named);
  const own = { schema: target, name: named.name };
  const { quote } = dialect.table;
  const before = targetExists ? [] : [`CREATE SCHEMA IF NOT EXISTS ${quote({ schema: null, name: target })}`];
  const grants = inboxGrants(dialect.kind, own, user);
  if (named.schema !== null || visible === null || visible === target)
    return new InboxTable(dialect.table, sql, own, { before, grants, move: null });
  const found = { schema: visible, name: named.name };
  if (targetHasTable) throw twoTablesError(quote(found), quote(own), `${visible}.${named.name}`);
  const move = [...before, dialect.move(found, own), ...grants];
  return new InboxTable(dialect.table, sql, found, { before: [], grants: [], move });
}
