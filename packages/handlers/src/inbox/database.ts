import { errnoOf, mysqlErrorKind, postgresErrorKind, type SqlErrorKind } from '@strandline/sql';
import type { InboxFacts } from './diagnose.js';
import type { StoredRecord } from './origins.js';

/** Selects the records to delete, and limits their number. */
export interface Pruning {
  readonly inbox: string;
  /** ISO 8601 UTC with microseconds. */
  readonly settledBefore: string;
  /** Milliseconds. */
  readonly keep: number;
  readonly limit: number;
}

/** The rows to insert into the inbox table. */
export interface Records {
  readonly inbox: string;
  /** Lower-case hex, distinct and sorted. Transactions that lock records in the same order cannot deadlock on them. */
  readonly digests: readonly string[];
  /** Whether some are origin records, so that an existing digest does not settle whether its event is new. */
  readonly hasOrigins?: boolean;
}

/** What the table held before a transaction's inserts. */
export interface Found {
  /** The digests that already existed. */
  readonly existing: readonly string[];
  /** With `hasOrigins`: all records of the same ids as those. */
  readonly related: readonly StoredRecord[];
}

export const NONE_FOUND: Found = { existing: [], related: [] };

/**
 * One pooled connection, for one transaction at a time:
 *
 *     idle ──record──► in a transaction ──commit or rollback──► idle ──restore, release──► back in the pool
 *     any state, when the connection's state is unknown ──destroy or abandon──► closed
 */
export interface InboxConnection<Tx> {
  /** The connection that the effect receives. */
  readonly tx: Tx;
  /** Names the server and its start time, once `record` has returned. Null if that is unknown. */
  readonly server: string | null;
  /** The driver's connection, as the pool's events name it. */
  readonly driverConnection: object;
  /** Whether a setting of the connection was changed. */
  readonly needsRestore: boolean;
  /**
   * Begins the transaction and inserts the missing rows of `records` and `also`. Waits for open transactions that have
   * inserted one of them.
   *
   * @returns what existed of `records`
   */
  record(records: Records, also?: Records): Promise<Found>;
  /**
   * @throws `INBOX_ENDED` or `INBOX_ROLLED_BACK` if the transaction that `record` began has ended; `INBOX_COMMIT` if
   * the outcome of the commit is unknown.
   */
  commit(): Promise<void>;
  rollback(): Promise<void>;
  /** Asks the server whether this connection refuses writes. */
  isReadOnly(): Promise<boolean>;
  /** Names this connection's server, outside a transaction. Null if that is unknown. */
  askServer(): Promise<string | null>;
  /** Names the server that a new connection of the pool would reach, within `SIDE_TIMEOUT`. Null if that is unknown. */
  askAddress(): Promise<string | null>;
  /** Restores the settings that the connection had when it left the pool. */
  restore(): Promise<void>;
  /** Deletes the oldest expired records, and returns their number. */
  prune(pruning: Pruning): Promise<number>;
  release(): void;
  destroy(): void;
  /** Closes the connection while a statement may be running. That fails at once, and is ended on the server too. */
  abandon(): void;
}

/** The database that holds the effects and the inbox table. */
export interface Database<Tx> {
  /**
   * Creates the table if it is missing, and checks its definition.
   * @throws `INBOX_SCHEMA`
   */
  prepare(): Promise<void>;
  open(): Promise<InboxConnection<Tx>>;
  /** The most connections of the pool. Infinity if it is unknown. */
  readonly size: number;
  /** The number of callers that wait for a connection of the pool. Infinity if it is unknown. */
  readonly waiting: number;
  /** Reads the state of the table and this user's privileges on it. Changes nothing. */
  inspect(): Promise<InboxFacts>;
}

/** Milliseconds for a question or a cancellation beside the transactions. Its server may be gone. */
export const SIDE_TIMEOUT = 5_000;

export function sideTimedOut(): Error {
  return new Error('The server did not answer in time.');
}

/** For error events, and for failures of a clean-up. The next query of a broken connection fails with the same error. */
export function ignore(): void {
  // Nothing to do.
}

/** Only errors that come from the server have `severity` in pg, and `sqlState` in mysql2. */
export function errorField(error: unknown, field: 'severity' | 'sqlState' | 'fatal'): unknown {
  return typeof error === 'object' && error !== null ? (error as Record<string, unknown>)[field] : undefined;
}

/** Classifies an error of either driver. Only mysql2 gives the server's errors a number, and marks a lost connection as fatal. */
export function errorKind(error: unknown): SqlErrorKind {
  return errnoOf(error) !== 0 || errorField(error, 'fatal') === true
    ? mysqlErrorKind(error)
    : postgresErrorKind(error);
}

/**
 * Only a hint: the error may come from another connection that the effect used, and MySQL also reports 1290 for other
 * options.
 */
export function suggestsReadOnly(error: unknown): boolean {
  return errorKind(error) === 'read-only';
}

export function without(digests: readonly string[], others: readonly string[]): readonly string[] {
  if (others.length === 0) return digests;
  const excluded = new Set(others);
  return digests.filter((digest) => !excluded.has(digest));
}
