import { StrandlineError } from '@strandline/core';
import { codeOf, firstOf, messageOf, TLS_REFUSAL } from './driver-error.js';
import type { SqlErrorKind } from './kinds.js';

/** https://dev.mysql.com/doc/mysql-errors/9.0/en/server-error-reference.html */
const KINDS: Readonly<Record<number, SqlErrorKind>> = {
  1047: 'unreachable', // ER_UNKNOWN_COM_ERROR: a Galera node that is not ready
  1053: 'unreachable', // ER_SERVER_SHUTDOWN
  1077: 'unreachable', // ER_NORMAL_SHUTDOWN
  1078: 'unreachable', // ER_GOT_SIGNAL
  1079: 'unreachable', // ER_SHUTDOWN_COMPLETE
  1080: 'unreachable', // ER_FORCING_CLOSE
  1152: 'unreachable', // ER_ABORTING_CONNECTION
  1154: 'unreachable', // ER_NET_READ_ERROR_FROM_PIPE
  1158: 'unreachable', // ER_NET_READ_ERROR
  1159: 'unreachable', // ER_NET_READ_INTERRUPTED
  1160: 'unreachable', // ER_NET_ERROR_ON_WRITE
  1161: 'unreachable', // ER_NET_WRITE_INTERRUPTED
  1927: 'unreachable', // ER_CONNECTION_KILLED (MariaDB)
  3032: 'unreachable', // ER_SERVER_OFFLINE_MODE
  3168: 'unreachable', // ER_SERVER_ISNT_AVAILABLE
  3169: 'unreachable', // ER_SESSION_WAS_KILLED
  4031: 'unreachable', // ER_CLIENT_INTERACTION_TIMEOUT
  // Client errors, which a proxy passes on when it has lost its server, and ProxySQL's own.
  2002: 'unreachable',
  2003: 'unreachable',
  2006: 'unreachable',
  2013: 'unreachable',
  9001: 'unreachable',
  9002: 'unreachable',

  // A primary that leaves its replication group reports these at COMMIT.
  1180: 'server-failure', // ER_ERROR_DURING_COMMIT
  3100: 'server-failure', // ER_RUN_HOOK_ERROR

  1021: 'resource-limit', // ER_DISK_FULL
  1040: 'resource-limit', // ER_CON_COUNT_ERROR
  1041: 'resource-limit', // ER_OUT_OF_RESOURCES
  1114: 'resource-limit', // ER_RECORD_FILE_FULL
  1206: 'resource-limit', // ER_LOCK_TABLE_FULL
  // An account's limits count simultaneous connections or uses per hour, so they clear without an operator.
  // https://dev.mysql.com/doc/refman/8.0/en/user-resources.html
  1203: 'resource-limit', // ER_TOO_MANY_USER_CONNECTIONS
  1226: 'resource-limit', // ER_USER_LIMIT_REACHED

  1020: 'conflict', // ER_CHECKREAD: with MariaDB's innodb_snapshot_isolation, the row is newer than the snapshot
  1213: 'conflict', // ER_LOCK_DEADLOCK
  1412: 'conflict', // ER_TABLE_DEF_CHANGED: the table or index is newer than the transaction's snapshot
  3101: 'conflict', // ER_TRANSACTION_ROLLBACK_DURING_COMMIT
  1205: 'locked', // ER_LOCK_WAIT_TIMEOUT
  3572: 'locked', // ER_LOCK_NOWAIT
  1317: 'canceled', // ER_QUERY_INTERRUPTED

  // Not transient: the remedy is a higher limit or a faster query (https://mariadb.com/kb/en/e3024/). A snapshot that
  // exceeds max_execution_time would otherwise start again forever.
  3024: 'time-limit', // ER_QUERY_TIMEOUT
  1969: 'time-limit', // ER_STATEMENT_TIMEOUT (MariaDB)

  1290: 'read-only', // ER_OPTION_PREVENTS_STATEMENT
  1792: 'read-only', // ER_CANT_EXECUTE_IN_READ_ONLY_TRANSACTION
  1836: 'read-only', // ER_READ_ONLY_MODE
  1874: 'read-only', // ER_INNODB_READ_ONLY

  1129: 'locked-out', // ER_HOST_IS_BLOCKED: after network errors, until the host cache is flushed
  // ER_HOST_NOT_PRIVILEGED: no account matches the client's host. The server's DNS lookup may have failed, and it repeats
  // that at the next attempt. https://dev.mysql.com/doc/refman/8.0/en/performance-schema-host-cache-table.html
  1130: 'locked-out',
  3118: 'locked-out', // ER_ACCOUNT_HAS_BEEN_LOCKED
  4151: 'locked-out', // ER_ACCOUNT_HAS_BEEN_LOCKED (MariaDB)

  1045: 'login', // ER_ACCESS_DENIED_ERROR
  1251: 'login', // ER_NOT_SUPPORTED_AUTH_MODE
  1524: 'login', // ER_PLUGIN_IS_NOT_LOADED: MySQL 8.4 gives an unknown user a random plugin, and one of them is disabled
  1698: 'login', // ER_ACCESS_DENIED_NO_PASSWORD_ERROR
  1820: 'login', // ER_MUST_CHANGE_PASSWORD
  1862: 'login', // ER_MUST_CHANGE_PASSWORD_LOGIN

  1044: 'privilege', // ER_DBACCESS_DENIED_ERROR
  1142: 'privilege', // ER_TABLEACCESS_DENIED_ERROR
  1143: 'privilege', // ER_COLUMNACCESS_DENIED_ERROR
  1227: 'privilege', // ER_SPECIFIC_ACCESS_DENIED_ERROR
  1370: 'privilege', // ER_PROCACCESS_DENIED_ERROR

  1049: 'database-missing', // ER_BAD_DB_ERROR
  1046: 'table-missing', // ER_NO_DB_ERROR
  1146: 'table-missing', // ER_NO_SUCH_TABLE
  1054: 'columns', // ER_BAD_FIELD_ERROR
  1136: 'columns', // ER_WRONG_VALUE_COUNT_ON_ROW
  1364: 'columns', // ER_NO_DEFAULT_FOR_FIELD

  // Their SQLSTATE does not show that they are final.
  1153: 'rejected', // ER_NET_PACKET_TOO_LARGE
  1197: 'rejected', // ER_TRANS_CACHE_FULL
  1236: 'rejected', // ER_SOURCE_FATAL_ERROR_READING_BINLOG: the source tells its causes apart
  1301: 'rejected', // ER_WARN_ALLOWED_PACKET_OVERFLOWED
  1366: 'rejected', // ER_TRUNCATED_WRONG_VALUE_FOR_FIELD
  3231: 'rejected', // ER_WRITE_SET_EXCEEDS_LIMIT
};

/** The SQLSTATE classes of bad data, violated constraints, invalid syntax, and the SIGNAL of a trigger. */
const STATEMENT_FAULT = /^(2[1-3]|4[245])/;

/** Some of mysql2's own errors have no code, and neither have those of `MysqlClient`. */
const LOST_CONNECTION = /connection|closed|socket|timeout|ECONN|EPIPE/i;

/** The server's error number, or 0. Socket errors have an `errno` too, outside the server's range. */
export function errnoOf(error: unknown): number {
  const errno = (firstOf(error) as { readonly errno?: unknown } | null)?.errno;
  return typeof errno === 'number' && errno > 0 && errno < 10_000 ? errno : 0;
}

export function mysqlErrorKind(error: unknown): SqlErrorKind {
  if (error instanceof StrandlineError) return 'unknown';
  const errno = errnoOf(error);
  if (errno !== 0) {
    const { sqlState = '' } = firstOf(error) as { readonly sqlState?: string };
    return KINDS[errno] ?? (STATEMENT_FAULT.test(sqlState) ? 'rejected' : 'unlisted');
  }
  const code = codeOf(error);
  if (code !== '') return TLS_REFUSAL.test(code) ? 'tls' : 'unreachable';
  return LOST_CONNECTION.test(messageOf(error)) ? 'unreachable' : 'unknown';
}
