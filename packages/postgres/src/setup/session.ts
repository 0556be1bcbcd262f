import {
  endClient,
  isRefusedLogin,
  isRelayed,
  messageOf,
  PostgresEndpoint,
  postgresErrorKind,
  setPostgresSession,
  watchSocket,
} from '@strandline/sql';
import type pg from 'pg';
import {
  connectionFailure,
  QUERY_TIMEOUT,
  SetupError,
  STATEMENT_TIMEOUT,
  type ConnectionTarget,
} from '@strandline/source-kit/setup';
import { readBackendPid } from '../connection/connection.js';
import { connectToApplication } from '../connection/session-settings.js';

type Work<T> = (sql: pg.Client) => Promise<T>;

/**
 * Runs `read` in a read-only transaction. The timeout is set for the transaction only: behind a pooler, a session
 * setting would pass to other clients.
 */
export function withReadSession<T>(database: ConnectionTarget, read: Work<T>): Promise<T> {
  return withClient(database, 'read', async (sql) => {
    await sql.query('begin transaction isolation level repeatable read read only');
    await sql.query(`set local statement_timeout = ${String(QUERY_TIMEOUT)}`);
    const result = await read(sql);
    await sql.query('commit');
    return result;
  });
}

/** Opens a connection for the statements of a plan. The server commits each one separately, and they name their schemas. */
export function withWriteSession<T>(database: ConnectionTarget, write: Work<T>): Promise<T> {
  return withClient(database, 'write', async (sql) => {
    if (!isRelayed(sql, await readBackendPid(sql))) {
      await sql.query(setPostgresSession('session'));
      await watchSocket(sql, 'session');
    }
    return write(sql);
  });
}

async function withClient<T>(
  { url, target }: ConnectionTarget,
  use: 'read' | 'write',
  work: Work<T>,
): Promise<T> {
  let sql: pg.Client;
  try {
    const endpoint = new PostgresEndpoint(url);
    const session = {
      application_name: 'strandline init',
      connectionTimeoutMillis: QUERY_TIMEOUT,
      query_timeout: use === 'read' ? QUERY_TIMEOUT : STATEMENT_TIMEOUT,
    };
    ({ client: sql } = await (use === 'read'
      ? connectToApplication(endpoint, session)
      : endpoint.open(session)));
  } catch (cause) {
    throw connectError(cause, target);
  }
  try {
    return await work(sql);
  } catch (cause) {
    const kind = postgresErrorKind(cause instanceof SetupError ? cause.cause : cause);
    if (kind === 'canceled' || kind === 'locked') throw canceled(cause, target);
    throw kind === 'unreachable' ? connectError(cause, target) : cause;
  } finally {
    await endClient(sql);
  }
}

/** An administrator's own limits stay in force, because DDL that waits for a lock blocks the application behind it. */
function canceled(cause: unknown, target: string): Error {
  return new SetupError(
    'SETUP_UNREACHABLE',
    `Postgres at ${target} did not finish a statement in time (${messageOf(cause instanceof SetupError ? cause.cause : cause)}).`,
    'Run the command again when no long transaction holds a lock on the table, or raise statement_timeout and lock_timeout for this user.',
    { cause },
  );
}

export function connectError(cause: unknown, target: string): Error {
  return connectionFailure(cause, {
    server: `Postgres at ${target}`,
    isRefusedLogin: isRefusedLogin(postgresErrorKind(cause)),
    loginRemedy:
      'Check the user, password and database, and that pg_hba.conf allows this user from this host.',
  });
}
