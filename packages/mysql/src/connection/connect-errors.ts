import { CHECK_THE_SERVER } from '@strandline/core';
import {
  BLOCKED_REMEDY,
  codeOf,
  ConnectionError,
  connectionLimitRemedy,
  errnoOf,
  isTransientError,
  mayPass,
  messageOf,
  mysqlErrorKind,
  ServerChange,
  TIME_LIMIT_REMEDY,
} from '@strandline/sql';
import { GRANT_REPLICATION } from '../config/advice.js';
import { MysqlSourceError } from '../config/errors.js';

/** The account has no access to the URL's database. The server refuses the login for that. */
const ER_DBACCESS_DENIED_ERROR = 1044;

/** Explains a failed connection attempt or a failed first command. */
export function connectError(cause: unknown, target: string): MysqlSourceError {
  if (cause instanceof MysqlSourceError) return cause;
  if (cause instanceof ServerChange)
    return new MysqlSourceError('MYSQL_UNREACHABLE', `At ${target}, ${cause.message}.`, cause.remedy, {
      cause,
      transient: true,
    });
  if (cause instanceof ConnectionError) {
    const code = cause.code === 'SQL_LOGIN' ? 'MYSQL_AUTHENTICATION' : 'MYSQL_UNREACHABLE';
    return new MysqlSourceError(code, cause.problem, cause.remedy, cause);
  }
  const code = codeOf(cause);
  const message = messageOf(cause);
  const kind = errnoOf(cause) === ER_DBACCESS_DENIED_ERROR ? 'login' : mysqlErrorKind(cause);
  switch (kind) {
    case 'login':
    case 'locked-out':
      return new MysqlSourceError(
        'MYSQL_AUTHENTICATION',
        `The server at ${target} refused the login (${message}).`,
        'Check the user name and password, and that the account is unlocked and may connect from this host.',
        { cause, transient: mayPass(kind) },
      );
    case 'database-missing':
      return new MysqlSourceError(
        'MYSQL_DATABASE_MISSING',
        `The server at ${target} has no such database (${message}).`,
        'Correct the database name in the URL.',
        { cause },
      );
    case 'privilege':
      return new MysqlSourceError(
        'MYSQL_PRIVILEGE',
        `The user lacks a required privilege at ${target} (${message}).`,
        GRANT_REPLICATION,
        { cause },
      );
    default:
      return new MysqlSourceError(
        'MYSQL_UNREACHABLE',
        `The server at ${target} is unreachable (${message}${code === '' ? '' : `, ${code}`}).`,
        connectionLimitRemedy(cause) ?? CHECK_THE_SERVER,
        { cause, transient: kind !== 'tls' },
      );
  }
}

/** Explains a transient error of a statement in an open session. */
export function statementError(cause: unknown, target: string): MysqlSourceError {
  if (mysqlErrorKind(cause) !== 'locked') return connectError(cause, target);
  return new MysqlSourceError(
    'MYSQL_UNREACHABLE',
    `The server at ${target} did not grant a lock in time (${messageOf(cause)}).`,
    BLOCKED_REMEDY,
    { cause, transient: true, blocked: true },
  );
}

export function timeLimitError(cause: unknown): MysqlSourceError {
  return new MysqlSourceError(
    'MYSQL_STREAM',
    `The server's time limit has ended a query (${messageOf(cause)}).`,
    TIME_LIMIT_REMEDY,
    { cause },
  );
}

export function isTransient(error: unknown): boolean {
  return isTransientError(error, mysqlErrorKind);
}
