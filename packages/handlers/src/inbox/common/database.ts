import type { HandlerContext, OutboxEvent } from '@strandline/core';
import type { AbortWatch } from './abort-watch.js';
import type { Method } from './before-call.js';
import type { Listen } from './listeners.js';
import type { StoredRecord } from './origins.js';
import type { Sql } from './sql.js';
import type { InboxTable, Pruning } from './table.js';

/** The rows to insert into the inbox table. */
export interface InboxRecords {
  readonly inbox: string;
  /** Lower-case hex, distinct and sorted. Transactions that lock records in the same order cannot deadlock on them. */
  readonly digests: readonly string[];
  /** The digests of records that must exist already, sorted. */
  readonly witnesses?: readonly string[];
  /** Milliseconds to add to the database's time, so that a record can be compared with the commits of events. */
  readonly lead?: number;
}

/** What the table held before a transaction's inserts. */
export interface Found {
  /** The digests that already existed. */
  readonly existing: readonly string[];
  /** The same for the further records, which a rebuild inserts. */
  readonly existingAlso: readonly string[];
  /** All records of the same ids as those. */
  readonly related: readonly StoredRecord[];
  /** The witnesses that did not exist. If there is one, the rest means nothing, and the transaction must be rolled back. */
  readonly lacking: readonly string[];
}

export const NONE_FOUND: Found = { existing: [], existingAlso: [], related: [], lacking: [] };

/** A connection of a driver's pool, which can be compared with a new one before it is used. */
export interface PooledConnection {
  /** The driver's connection, as the pool's events name it. */
  readonly driverConnection: object;
  /** Names this connection's server, outside a transaction. Null if that is unknown. */
  askServer(): Promise<string | null>;
  /** Names the server that a new connection of the pool would reach, within `SIDE_TIMEOUT`. Null if that is unknown. */
  askAddress(): Promise<string | null>;
}

/**
 * One connection of the application's pool or ORM, for one transaction at a time:
 *
 *     idle ──record──► in a transaction ──commit or rollback──► idle ──restore, release──► back in the pool
 *     in a transaction ──chain──► another `InboxConnection` has the connection, and is idle
 *     any state, when the connection's state is unknown ──destroy or abandon──► closed
 */
export interface InboxConnection<Tx> {
  /** Null for an ORM, which shows its connection only inside a transaction. */
  readonly pooled: PooledConnection | null;
  /** Names the server and its start time, once `record` has returned. Null if that is unknown. */
  readonly server: string | null;
  /** Whether a setting of the connection was changed, or an ORM's transaction holds it for a chain. */
  readonly needsRestore: boolean;
  /**
   * Begins the transaction and inserts the missing rows of `records` and `also`. Waits for open transactions that have
   * inserted one of them.
   *
   * @returns what existed of `records`
   * @throws `INBOX_ENDED` if one of them was committed by an effect that had not finished
   */
  record(records: InboxRecords, also: InboxRecords | undefined, ctx: HandlerContext): Promise<Found>;
  /** Calls the effect with the open transaction. */
  run(effect: (tx: Tx) => unknown): unknown;
  /**
   * Prepares the open transaction for the effects of several events. Null if they would not be safe.
   * @param longest milliseconds after which it will be abandoned
   */
  share(longest: number): Promise<Shared | null>;
  /** True if an effect is known, without a round trip, to have ended the transaction with nothing committed. */
  readonly hasEnded?: boolean;
  /**
   * Deletes some, but not all, of the rows that `record` has inserted.
   * @throws `INBOX_ROLLED_BACK` unless it finds them all
   */
  unrecord(records: InboxRecords): Promise<void>;
  /**
   * @throws `INBOX_ENDED` or `INBOX_ROLLED_BACK` if the transaction that `record` began has ended; `INBOX_COMMIT` if
   * the outcome of the commit is unknown.
   */
  commit(): Promise<void>;
  /** To be called when the effect has ended. Null if this transaction must end with `commit`. */
  chain?(): Chain<Tx> | null;
  /**
   * Follows a `commit` that cannot tell its own outcome. It needs no turn, because it has a connection only for a moment.
   * @throws `INBOX_ROLLED_BACK`
   */
  confirm?(ctx: HandlerContext): Promise<void>;
  /** @returns whether the effect had ended the transaction, and may have committed statements that no record accounts for */
  rollback(): Promise<boolean>;
  /** Asks the server whether this connection refuses writes. */
  isReadOnly(): Promise<boolean>;
  /** Restores the settings that the connection had when it left the pool. */
  restore(): Promise<void>;
  /** Deletes the oldest expired records, and returns their number. */
  prune(pruning: Pruning): Promise<number>;
  release(): void;
  destroy(): void;
  /** Ends the transaction while a statement may be running. That fails, and is ended on the server too. */
  abandon(): Abandonment;
}

/** Ends a transaction in place of `commit`, and keeps its connection for another. */
export interface Chain<Tx> {
  /** Whether the next transaction's records can be sent with the commit. */
  readonly takesRecords: boolean;
  /**
   * @param next records that are expected to be new. The returned connection has them, so its `record` sends nothing.
   * @returns null if the transaction has committed, but the records were refused. The connection is then released.
   * @throws as `InboxConnection.commit`
   */
  commit(next: InboxRecords | null, ctx: HandlerContext): Promise<InboxConnection<Tx> | null>;
}

export interface Shared {
  readonly limit?: StatementLimit | undefined;
  readonly around?: AroundEffect | undefined;
}

/** A statement that lasts this long can fail because its transaction is shared, in a way that lets the transaction go on. */
export interface StatementLimit {
  readonly milliseconds: number;
  /** Sends a trivial statement, behind the one that is running. */
  readonly ping: () => Promise<unknown>;
}

/**
 * Runs one effect of a shared transaction, and completes what it has left to the commit, so that the next one sees that.
 * @param confine wraps a hook that this effect adds for after the commit, so that its error spares the hooks of other events
 */
export type AroundEffect = (effect: () => Promise<void>, confine: (hook: Method) => Method) => Promise<void>;

export interface Abandonment {
  /** Resolves when the transaction is rolled back, or its connection is closed. Never rejects. */
  readonly ended: Promise<void>;
  /** The pool gets the connection back only when the effect has ended. */
  readonly awaitsEffect: boolean;
}

/** For a transaction that has no connection of the pool any more, or none yet. */
export const DISCONNECTED: Abandonment = { ended: Promise.resolve(), awaitsEffect: false };

/** A transaction whose events are recorded, as the code that calls their effects sees it. */
export interface OpenTransaction {
  readonly abort: AbortWatch;
  readonly connection: Pick<InboxConnection<unknown>, 'share' | 'hasEnded'>;
  /** Leaves the records as if this event and all later ones had not been in the transaction. */
  readonly unrecordFrom: (event: OutboxEvent) => Promise<void>;
}

/** Between an effect and its connection. It closes when the effect ends. */
export interface Fence {
  readonly isClosed: boolean;
}

/** The database that holds the effects and the inbox table. */
export interface Database<Tx> {
  /**
   * Creates the table if it is missing, and checks its definition.
   * @throws `INBOX_SCHEMA`
   */
  prepare(): Promise<void>;
  open(): Promise<InboxConnection<Tx>>;
  /**
   * Runs `TableDialect.tryLock` on another connection, and rolls back.
   * @throws the server's error if an open transaction has inserted one of the records
   */
  tryLock(records: InboxRecords): Promise<void>;
  /** Runs statements on the primary, outside the transactions of events. They are committed when it resolves. */
  within<T>(work: (sql: Sql) => Promise<T>): Promise<T>;
  /** The most connections of the pool. Infinity if it is unknown. */
  readonly size: number;
  /** The number of callers that wait for a connection of the pool. Infinity if it is unknown. */
  readonly waiting: number;
  /** Whether one connection is kept free even if the pool is small. */
  readonly needsSpare: boolean;
  /** Whether its connections may offer a `chain`. Reading it can start the trial that finds that out. */
  readonly mayChain?: boolean;
  /** Finds the table, or the place for it. Changes nothing. */
  table(): Promise<InboxTable>;
  readonly listen?: Listen | undefined;
  /** Returns the `tx` for one effect. An ORM's connection does that by itself. */
  fence?(tx: Tx, fence: Fence): Tx;
}

/** Milliseconds for a question or a cancellation beside the transactions. Its server may be gone. */
export const SIDE_TIMEOUT = 5_000;

export function sideTimedOut(): Error {
  return new Error('The server did not answer in time.');
}

/** For a statement that an effect sends after its call has ended. */
export function transactionOver(): Error {
  return new Error('The transaction of the inbox has ended.');
}

/** For error events, and for failures of a clean-up. The next query of a broken connection fails with the same error. */
export function ignore(): void {
  // Nothing to do.
}

export function without(digests: readonly string[], others: readonly string[]): readonly string[] {
  if (others.length === 0) return digests;
  const excluded = new Set(others);
  return digests.filter((digest) => !excluded.has(digest));
}
