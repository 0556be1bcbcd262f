import { StrandlineError } from '@strandline/core';

/** The error codes of this package. They are stable, so scripts and alerts may match on them. */
export type MysqlErrorCode =
  | 'MYSQL_CONFIG'
  | 'MYSQL_UNREACHABLE'
  /** New connections keep reaching different servers. */
  | 'MYSQL_BALANCED'
  | 'MYSQL_AUTHENTICATION'
  | 'MYSQL_DATABASE_MISSING'
  | 'MYSQL_VERSION'
  /** The private fields of zongji, or of the mysql2 that it loads, have changed. */
  | 'MYSQL_LIBRARY'
  | 'MYSQL_PRIVILEGE'
  /** The binlog is disabled, or its format has no rows. */
  | 'MYSQL_BINLOG_OFF'
  | 'MYSQL_BINLOG_FORMAT'
  | 'MYSQL_ROW_IMAGE'
  | 'MYSQL_ROW_METADATA'
  /** Server filters keep the table's rows out of the binlog. */
  | 'MYSQL_NOT_LOGGED'
  | 'MYSQL_TABLE_MISSING'
  | 'MYSQL_TABLE_ENGINE'
  | 'MYSQL_COLUMN_MISSING'
  /** The table map in the binlog does not match the table's columns. */
  | 'MYSQL_TABLE_CHANGED'
  /** An outbox write was logged as a statement, without rows. */
  | 'MYSQL_STATEMENT'
  /** The binlog has an incident event: the server failed to log some changes. */
  | 'MYSQL_INCIDENT'
  /** The binlog after the saved offset was purged. */
  | 'MYSQL_PURGED'
  /** The binlog does not reach back to the start of a replay or tail. */
  | 'MYSQL_HISTORY_GONE'
  /** The saved offset is ahead of the server's binlog. */
  | 'MYSQL_POSITION_AHEAD'
  /** The position is not in this Galera node's binlog, and its GTIDs do not identify a place there. */
  | 'MYSQL_NODE_CHANGED'
  /** Unread transactions were logged in another gtid_mode, and the server does not send them in this one. */
  | 'MYSQL_GTID_MODE'
  | 'MYSQL_POSITION'
  /** The saved offset belongs to another server, or another table. */
  | 'MYSQL_OFFSET_FOREIGN'
  /** The offset store has no offset for a pipeline that may have run before. */
  | 'MYSQL_OFFSET_MISSING'
  /** Another reader uses the same server id. */
  | 'MYSQL_SERVER_ID'
  /** Another process owns the pipeline. */
  | 'MYSQL_LOCK_HELD'
  /** Prepared XA transactions precede the first start, so their rows would not be delivered. */
  | 'MYSQL_XA_PREPARED'
  | 'MYSQL_SNAPSHOT_ORDER'
  | 'MYSQL_SNAPSHOT_FILTER'
  /** Too many rows were inserted since the start snapshot began for it to resume. */
  | 'MYSQL_SNAPSHOT_STALE'
  /** Pruning cannot determine the age of rows. */
  | 'MYSQL_PRUNE_TIME'
  /** Pruning needs a primary key. */
  | 'MYSQL_PRUNE_KEY'
  /** The user may not delete rows. */
  | 'MYSQL_PRUNE_PRIVILEGE'
  /** The server refused a query of the outbox table. */
  | 'MYSQL_QUERY'
  | 'MYSQL_ROW'
  | 'MYSQL_NULL_KEY'
  | 'MYSQL_DECODE'
  | 'MYSQL_STREAM';

export class MysqlSourceError extends StrandlineError<MysqlErrorCode> {
  override readonly name = 'MysqlSourceError';
}
