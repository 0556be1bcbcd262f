import { StrandlineError } from '@strandline/core';

/** The error codes of this package. They are stable, so scripts and alerts may match on them. */
export type MysqlErrorCode =
  /** An option or the URL is invalid, the pipeline name is in use, or `foldKeys` is needed. Correct the option that the message names. */
  | 'MYSQL_CONFIG'
  /**
   * The server is unreachable, locked or silent, or TLS failed. Check the host, port, network and TLS parameters. A running
   * pipeline retries.
   */
  | 'MYSQL_UNREACHABLE'
  /** New connections keep reaching different servers. Transient. Use an address that leads to one server. */
  | 'MYSQL_BALANCED'
  /** The login was refused. Check the credentials, `ssl-mode` and the account's host. */
  | 'MYSQL_AUTHENTICATION'
  /** The database does not exist. Correct its name in the URL. */
  | 'MYSQL_DATABASE_MISSING'
  /** The server is older than MySQL 8.0 or MariaDB 10.6, or has `binlog_storage_engine` set. Upgrade it, or remove that setting. */
  | 'MYSQL_VERSION'
  /** The private fields of the installed zongji or `mysql2` have changed. Remove any override of Strandline's `mysql2` version. */
  | 'MYSQL_LIBRARY'
  /** The user lacks a privilege. Run the `grant` in the message. */
  | 'MYSQL_PRIVILEGE'
  /** Binary logging is disabled. Restart the server with `log_bin` and a unique `server_id`. */
  | 'MYSQL_BINLOG_OFF'
  /** `binlog_format` is not `ROW`. Set it, and reconnect the application's sessions. */
  | 'MYSQL_BINLOG_FORMAT'
  /**
   * `binlog_row_image` is not `FULL`, or a logged row lacks a mapped column. Set it to `FULL`. For rows already logged, follow
   * the message.
   */
  | 'MYSQL_ROW_IMAGE'
  /** The binlog has no column names. Set `binlog_row_metadata = FULL`, or use `metadata: 'minimal'`. */
  | 'MYSQL_ROW_METADATA'
  /** A filter, or a setting of a replica or Galera node, keeps outbox rows out of the binlog. Change it, or connect to the primary. Then recover the gap. */
  | 'MYSQL_NOT_LOGGED'
  /**
   * The server is or was a replica whose parallel appliers do not keep commit order. Connect to the primary, or set
   * `replica_preserve_commit_order = ON` and take the unread rows from the table, as the message says.
   */
  | 'MYSQL_COMMIT_ORDER'
  /** The outbox table does not exist, is a view, or is hidden from the user. Create it, grant `select` on it, or correct `outbox.table`. */
  | 'MYSQL_TABLE_MISSING'
  /** The table is not InnoDB. Run `alter table … engine = InnoDB`. */
  | 'MYSQL_TABLE_ENGINE'
  /** A mapped column does not exist. Correct the mapping, or add the column. */
  | 'MYSQL_COLUMN_MISSING'
  /**
   * Logged rows have unknown columns or types, or the table kept changing during a query. Restart. If it recurs, recover the
   * gap and set `binlog_row_metadata = FULL`.
   */
  | 'MYSQL_TABLE_CHANGED'
  /**
   * A write that may affect the outbox was logged as a statement. Set `binlog_format = ROW` for every session. Then skip the
   * transaction or recover the gap.
   */
  | 'MYSQL_STATEMENT'
  /** The server reports that it failed to log some changes. Recover the gap. */
  | 'MYSQL_INCIDENT'
  /**
   * The binlog after the offset was purged. Connect to a server that still has it, or recover the gap. Raise
   * `binlog_expire_logs_seconds`.
   */
  | 'MYSQL_PURGED'
  /**
   * The binlog does not reach back to the start of a replay or tail. Start later. For the future, configure `history` or keep
   * the binlog longer. `verify` reports a purged binlog with this code, and its `causeCode`.
   */
  | 'MYSQL_HISTORY_GONE'
  /**
   * The server lacks transactions that were read. Transient on a replica that can catch up. Otherwise run the printed
   * `alter table`, then `strandline verify --repair`.
   */
  | 'MYSQL_POSITION_AHEAD'
  /**
   * This Galera node does not have the binlog of the position. Connect to the former node, or recover the gap. Set
   * `wsrep_gtid_mode = ON`.
   */
  | 'MYSQL_NODE_CHANGED'
  /** Unread transactions were logged under another `gtid_mode`. Use the permissive mode in the message until the pipeline has caught up. */
  | 'MYSQL_GTID_MODE'
  /** A position, GTID set or time is malformed. Use a position that Strandline printed, or an ISO 8601 time. */
  | 'MYSQL_POSITION'
  /** The offset belongs to another server or table. Correct the URL, or recover the gap. */
  | 'MYSQL_OFFSET_FOREIGN'
  /**
   * The pipeline has no offset, and may have run before. For a new pipeline, set `firstStart`. Otherwise restore the offset
   * store, or recover the gap.
   */
  | 'MYSQL_OFFSET_MISSING'
  /** Another binlog reader uses the same server id. Set a unique `serverId`. */
  | 'MYSQL_SERVER_ID'
  /** Another process owns the pipeline. Stop it, or set `standby: 'wait'`. */
  | 'MYSQL_LOCK_HELD'
  /**
   * XA transactions are prepared at the first start, so their rows would be missed. Commit or roll them back, or start from
   * `'earliest'`.
   */
  | 'MYSQL_XA_PREPARED'
  /** The start snapshot cannot sort the table, or began in another order. Correct `outbox.snapshotOrder`, or add a primary key. */
  | 'MYSQL_SNAPSHOT_ORDER'
  /** `outbox.snapshotWhere` is not a valid condition. Write only the SQL that would follow `WHERE`, with strings in single quotes. */
  | 'MYSQL_SNAPSHOT_FILTER'
  /** Too many rows were inserted for an interrupted snapshot to resume. Take a new snapshot with the commands in the message. */
  | 'MYSQL_SNAPSHOT_STALE'
  /** No column gives the age of a row. Set `prune.createdAt`, or `keep: 0`. */
  | 'MYSQL_PRUNE_TIME'
  /** The table has no primary key. Add one. */
  | 'MYSQL_PRUNE_KEY'
  /** The user may not delete rows. Run the `grant` in the message. */
  | 'MYSQL_PRUNE_PRIVILEGE'
  /** The server rejected a query of the outbox. Check the column names and conditions in `outbox`. */
  | 'MYSQL_QUERY'
  /**
   * A row cannot be mapped: its id is NULL, a JSON path is unreadable, or the key function failed. Correct the mapping, or
   * skip the event.
   */
  | 'MYSQL_ROW'
  /** A row has no key. Set `nullKey: 'unordered'`, map another key, or skip the event. */
  | 'MYSQL_NULL_KEY'
  /**
   * A binlog event is damaged, or has an unsupported type or charset. Restart, read from another server, or change the column
   * that the message names.
   */
  | 'MYSQL_DECODE'
  /** The server refused to stream the binlog, or its time limit ended a query. Transient unless known to be final. Check the server's log. */
  | 'MYSQL_STREAM';

export class MysqlSourceError extends StrandlineError<MysqlErrorCode> {
  override readonly name = 'MysqlSourceError';
}
