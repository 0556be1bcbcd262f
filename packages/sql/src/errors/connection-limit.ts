import { codeOf, messageOf } from './driver-error.js';
import { errnoOf } from './mysql.js';

/** A limit per user that leaves room for one pipeline and a command beside it, on either database. */
export const ADVISED_CONNECTIONS = 20;

const RAISE = 'Close other sessions, or allow more connections:';

/** The remedy if the server refused a connection because of a limit; otherwise null. */
export function connectionLimitRemedy(error: unknown): string | null {
  const message = messageOf(error);
  if (codeOf(error) === '53300') return postgresRemedy(message);
  const errno = errnoOf(error);
  // ER_CON_COUNT_ERROR
  if (errno === 1040) return `${RAISE} raise max_connections on the server.`;
  // ER_TOO_MANY_USER_CONNECTIONS comes from the server's variable, and ER_USER_LIMIT_REACHED from the account.
  if (errno === 1203)
    return `${RAISE} set global max_user_connections = @@global.max_user_connections + ${String(ADVISED_CONNECTIONS)};`;
  if (errno !== 1226) return null;
  if (message.includes('max_user_connections')) {
    const limit = /\(current value: (\d+)\)/.exec(message)?.[1];
    const raised = limit === undefined ? 0 : Number(limit) + ADVISED_CONNECTIONS;
    return `${RAISE} alter user <user> with max_user_connections ${String(raised)};`;
  }
  return "Remove the account's hourly limits: alter user <user> with max_connections_per_hour 0 max_queries_per_hour 0 max_updates_per_hour 0;";
}

/** One SQLSTATE covers every limit, and only the message tells them apart. */
function postgresRemedy(message: string): string {
  const [, kind, name = ''] = /too many connections for (role|database) (".*")/.exec(message) ?? [];
  // The message does not state the limit, so any number could lower it.
  if (kind !== undefined) return `${RAISE} alter ${kind} ${name} connection limit -1;`;
  if (message.includes('max_wal_senders'))
    return 'Stop another reader of the WAL, or raise max_wal_senders and restart the server.';
  return `${RAISE} raise max_connections and restart the server, or raise the connection limit of the role or database.`;
}
