import { CHECK_THE_SERVER, StrandlineError } from '@strandline/core';
import {
  BLOCKED_REMEDY,
  codeOf,
  ConnectionError,
  connectionLimitRemedy,
  isTransientError,
  mayPass,
  messageOf,
  postgresErrorKind,
  ServerChange,
} from '@strandline/sql';
import { directAddress, grantReplication, serviceOfHost } from '../config/advice.js';
import { PostgresSourceError } from '../config/errors.js';

/** `connectError` for a caller that knows the role. */
export function loginError(
  cause: unknown,
  { target, role }: { readonly target: string; readonly role: string },
): PostgresSourceError {
  return connectError(cause, target, grantReplication(serviceOfHost(target), role));
}

/**
 * Explains a failed connection attempt or a failed first command.
 *
 * @param grant the remedy for a missing replication privilege, from a caller that knows the role and the service
 */
export function connectError(cause: unknown, target: string, grant?: string): PostgresSourceError {
  if (cause instanceof PostgresSourceError) return cause;
  if (cause instanceof ServerChange)
    return new PostgresSourceError('PG_UNREACHABLE', `At ${target}, ${cause.message}.`, cause.remedy, {
      cause,
      transient: true,
    });
  if (cause instanceof ConnectionError) {
    const code = cause.code === 'SQL_LOGIN' ? 'PG_AUTHENTICATION' : 'PG_UNREACHABLE';
    return new PostgresSourceError(code, cause.problem, cause.remedy, cause);
  }
  const code = codeOf(cause);
  const message = messageOf(cause);
  const kind = postgresErrorKind(cause);
  const details = { cause };
  if (isPoolerRefusal(code, message)) {
    return new PostgresSourceError(
      'PG_POOLER',
      `A connection pooler answers at ${target} (${message}).`,
      `Logical replication needs a direct connection. ${directAddress(serviceOfHost(target))}`,
      // A pooler that passes replication on says this while its server is away.
      { cause, transient: message.includes('cannot connect') },
    );
  }
  switch (kind) {
    case 'login':
    case 'locked-out':
      return new PostgresSourceError(
        'PG_AUTHENTICATION',
        `Postgres at ${target} refused the login (${message}).`,
        'Check the user name and password, that the role has the login attribute, and that pg_hba.conf allows this user to connect to the database from this host.',
        { cause, transient: mayPass(kind) },
      );
    case 'database-missing':
      return new PostgresSourceError(
        'PG_DATABASE_MISSING',
        `Postgres at ${target} has no such database (${message}).`,
        'Correct the database name in the URL.',
        details,
      );
    case 'privilege':
      return new PostgresSourceError(
        'PG_PRIVILEGE',
        `The user lacks the replication privilege on ${target} (${message}).`,
        grant ?? grantReplication(serviceOfHost(target), '<user>'),
        details,
      );
    default:
      return new PostgresSourceError(
        'PG_UNREACHABLE',
        `Postgres at ${target} is unreachable (${message}${code === '' ? '' : `, ${code}`}).`,
        connectionLimitRemedy(cause) ?? CHECK_THE_SERVER,
        { cause, transient: kind !== 'tls' },
      );
  }
}

/** Whether pg's `query_timeout` has expired. */
export function isOverdue(error: unknown): boolean {
  return error instanceof Error && error.message === 'Query read timeout';
}

/** Explains a transient error of a statement in an open session. These have no `lock_timeout`, so a lock shows as silence. */
export function statementError(cause: unknown, target: string): PostgresSourceError {
  if (!isOverdue(cause)) return connectError(cause, target);
  return new PostgresSourceError(
    'PG_UNREACHABLE',
    `Postgres at ${target} did not finish a statement in time (${messageOf(cause)}).`,
    BLOCKED_REMEDY,
    { cause, transient: true, blocked: true },
  );
}

/**
 * Poolers such as PgBouncer refuse the startup parameters of replication, or pass the session on to a server
 * connection that does not speak the protocol, where IDENTIFY_SYSTEM is a syntax error.
 */
function isPoolerRefusal(code: string, message: string): boolean {
  return (
    /unsupported startup parameter|pgbouncer|replication connections? (is|are) not (supported|allowed)/i.test(
      message,
    ) ||
    (code === '42601' && /IDENTIFY_SYSTEM/i.test(message))
  );
}

export function isTransient(error: unknown): boolean {
  return isTransientError(error, postgresErrorKind);
}

/** Whether a stream that has failed in this way connects again. */
export function isWaitedOut(error: unknown): boolean {
  return error instanceof StrandlineError ? error.transient : mayPass(postgresErrorKind(error));
}
