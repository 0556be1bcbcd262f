/*
 * A server does not notice that a client has closed its socket until it has something to send. A statement that we give up on
 * would keep its connection and its place in the queue of a lock, and every retry would add one more. So:
 *
 * - The server gives up on a lock shortly before the client would. That also holds if the client is killed or cut off.
 * - Postgres is told to watch the socket. MySQL has no such setting, so `MysqlClient` kills the statements that it abandons.
 */
import type pg from 'pg';
import { isTransientKind } from '../errors/kinds.js';
import { postgresErrorKind } from '../errors/postgres.js';
import { selectAtLogin } from './session-settings.js';

/** Milliseconds that the server may wait for a lock, so that its error arrives within the client's timeout. */
export function lockTimeout(statementTimeout: number): number {
  return Math.ceil(0.8 * statementTimeout);
}

/** `lockTimeout` in whole seconds, as MySQL and MariaDB take it. */
export function lockSeconds(statementTimeout: number): string {
  return String(Math.max(1, Math.floor(lockTimeout(statementTimeout) / 1_000)));
}

/**
 * Makes Postgres end this session's statement within a second of the socket's closing. Returns the setting, or none if the
 * server refuses it, as on Windows. Call it outside a transaction.
 *
 * @param scope `probe` changes nothing, for a session that a pooler may lend to others
 */
export async function watchSocket(
  client: Pick<pg.Client, 'query'>,
  scope: 'session' | 'probe',
): Promise<Record<string, string>> {
  const [name, value] = ['client_connection_check_interval', '1000'];
  try {
    await selectAtLogin(client, `select set_config('${name}', '${value}', ${String(scope === 'probe')})`);
    return { [name]: value };
  } catch (error) {
    if (isTransientKind(postgresErrorKind(error))) throw error;
    return {};
  }
}

/** The remedy for a statement that has waited in vain. */
export const BLOCKED_REMEDY =
  'Look for a backup, a migration or an open transaction that holds a lock, and check the load and the network. A pipeline waits until this ends.';
