import {
  connectionFailure,
  QUERY_TIMEOUT,
  STATEMENT_TIMEOUT,
  type ConnectionTarget,
} from '@strandline/source-kit/setup';
import { isRefusedLogin, type MysqlClient, MysqlEndpoint, mysqlErrorKind } from '@strandline/sql';
import { lockWaits } from '../connection/connection.js';

type Work<T> = (sql: MysqlClient) => Promise<T>;

/** Opens a connection for reading the catalog. */
export function withReadSession<T>(database: ConnectionTarget, read: Work<T>): Promise<T> {
  return withClient(database, QUERY_TIMEOUT, read);
}

/** Opens a connection for the statements of a plan. The server commits each one separately. */
export function withWriteSession<T>(database: ConnectionTarget, write: Work<T>): Promise<T> {
  return withClient(database, STATEMENT_TIMEOUT, write);
}

async function withClient<T>(
  { url, target }: ConnectionTarget,
  queryTimeout: number,
  work: Work<T>,
): Promise<T> {
  let sql: MysqlClient;
  try {
    sql = await new MysqlEndpoint(url).open({
      // The types of the catalog's columns differ between servers, so every value is read as text.
      options: { connectTimeout: QUERY_TIMEOUT, typeCast: (field) => field.string() },
      queryTimeout,
      variables: [lockWaits(queryTimeout)],
    });
  } catch (cause) {
    throw connectError(cause, target);
  }
  try {
    return await work(sql);
  } catch (cause) {
    throw mysqlErrorKind(cause) === 'unreachable' ? connectError(cause, target) : cause;
  } finally {
    sql.destroy();
  }
}

export function connectError(cause: unknown, target: string): Error {
  return connectionFailure(cause, {
    server: `The server at ${target}`,
    isRefusedLogin: isRefusedLogin(mysqlErrorKind(cause)),
    loginRemedy:
      'Check the user, password and database, and that the account accepts connections from this host.',
  });
}
