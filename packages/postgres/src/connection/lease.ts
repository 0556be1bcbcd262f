import { leaseRenewal, scanLease } from '@strandline/source-kit';
import type pg from 'pg';
import { isIdleInTransaction, type Settings } from './session-settings.js';

/**
 * Makes the server enforce `scanLease`. The first setting also ends an exported snapshot. The second covers a backend that is blocked
 * sending a result, which no timeout of a statement interrupts.
 */
export function leaseSettings(silenceTimeout: number): Settings {
  const lease = String(scanLease(silenceTimeout));
  return { idle_in_transaction_session_timeout: lease, tcp_user_timeout: lease };
}

/** Keeps the session's transactions open for as long as this process runs, as while a cursor waits for a slow handler. */
export function renewLease(client: pg.Client, silenceTimeout: number): void {
  const timer = setInterval(() => {
    // An empty statement takes no snapshot. If it fails, so does the next one of the session's user.
    if (isIdleInTransaction(client)) client.query('-- alive').catch(() => undefined);
  }, leaseRenewal(silenceTimeout)).unref();
  client.connection.stream.once('close', () => {
    clearInterval(timer);
  });
}
