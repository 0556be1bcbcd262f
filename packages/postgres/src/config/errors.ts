import { StrandlineError } from '@strandline/core';

/** The error codes of this package. They are stable, so scripts and alerts may match on them. */
export type PostgresErrorCode =
  | 'PG_CONFIG'
  /** The server is unreachable or does not answer. */
  | 'PG_UNREACHABLE'
  | 'PG_AUTHENTICATION'
  | 'PG_DATABASE_MISSING'
  | 'PG_VERSION'
  /** The connection leads to a pooler instead of the server. */
  | 'PG_POOLER'
  | 'PG_WAL_LEVEL'
  /** The server is a hot standby. */
  | 'PG_READ_ONLY'
  | 'PG_PRIVILEGE'
  | 'PG_TABLE_MISSING'
  | 'PG_TABLE_UNLOGGED'
  /** Other tables inherit from the outbox, and their rows would not be delivered. */
  | 'PG_TABLE_INHERITED'
  | 'PG_TABLE_CHANGED'
  | 'PG_COLUMN_MISSING'
  | 'PG_PUBLICATION_MISSING'
  | 'PG_PUBLICATION_MISMATCH'
  | 'PG_PUBLICATION_CHANGED'
  | 'PG_SLOT_MISSING'
  | 'PG_SLOT_MISMATCH'
  /** The server has invalidated the slot: its log is gone. */
  | 'PG_SLOT_LOST'
  /** The slot is past the saved offset: it was advanced or recreated. */
  | 'PG_SLOT_ADVANCED'
  /** Another program reads the slot. */
  | 'PG_SLOT_IN_USE'
  | 'PG_SLOT_LIMIT'
  /** The slot does not retain the WAL that a replay or tail needs. */
  | 'PG_HISTORY_GONE'
  /** The offset store has no offset for a pipeline that may have run before. */
  | 'PG_OFFSET_MISSING'
  /** The saved offset belongs to another server, database or slot. */
  | 'PG_OFFSET_FOREIGN'
  /** The server's history branched off before the saved offset. */
  | 'PG_TIMELINE'
  /** The database was restored to a state before the saved offset. */
  | 'PG_RESTORED'
  /** The pipeline counts as a synchronous standby, so commits would wait for their own events. */
  | 'PG_SYNC_STANDBY'
  | 'PG_SNAPSHOT_ORDER'
  | 'PG_SNAPSHOT_FILTER'
  /** Too many rows were inserted since the start snapshot began for it to resume. */
  | 'PG_SNAPSHOT_STALE'
  /** Pruning cannot determine the age of rows. */
  | 'PG_PRUNE_TIME'
  /** Pruning needs a primary key. */
  | 'PG_PRUNE_KEY'
  /** The query for old rows exceeded the statement timeout. */
  | 'PG_PRUNE_SLOW'
  /** The source has no outbox table to prune. */
  | 'PG_PRUNE_TABLE'
  /** The user may not delete rows, or may not read replica lag. */
  | 'PG_PRUNE_PRIVILEGE'
  /** The server refused a query of the outbox table. */
  | 'PG_QUERY'
  | 'PG_ROW'
  /** A row refers to a large object that does not exist. */
  | 'PG_LARGE_OBJECT'
  | 'PG_NULL_KEY'
  | 'PG_MESSAGE'
  | 'PG_PROTOCOL'
  | 'PG_POSITION'
  /** The server permanently refused the stream. */
  | 'PG_STREAM';

export class PostgresSourceError extends StrandlineError<PostgresErrorCode> {
  override readonly name = 'PostgresSourceError';
}
