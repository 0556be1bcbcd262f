import { advise, strandline, StrandlineError } from '@strandline/core';
import { codeOf, postgresErrorKind } from '@strandline/sql';
import { isTransient, isWaitedOut, loginError, statementError } from '../connection/connect-errors.js';
import { withSession } from '../connection/connection.js';
import { hasLostItsLog } from '../continuity/copied-slot.js';
import type { SessionRequest } from '../continuity/session-request.js';
import { PostgresSourceError } from '../config/errors.js';
import { slotLost, slotMissing } from '../catalog/slot.js';
import { recover } from '../config/remedies.js';

export const RECONNECTING = 'lost the connection to Postgres; reconnecting';

/**
 * Gives a failure of the stream its code. The server reports an invalidated slot and removed WAL with SQLSTATEs that also stand
 * for passing states, such as a slot that is being synchronized. A repair would then replace a good slot, so the slot decides.
 */
export async function explainStreamFailure(error: unknown, request: SessionRequest): Promise<unknown> {
  const { connector, slot, publication } = request;
  // Errors that already have a code, such as those of the offset store, pass through.
  if (error instanceof StrandlineError || !(error instanceof Error)) return error;
  if (isTransient(error)) return statementError(error, connector.target);
  // The stream's own login can be the first one since a password or a privilege has changed.
  const isLogin = (error as { readonly routine?: string }).routine === 'InitPostgres';
  if (isLogin || ['login', 'locked-out', 'tls'].includes(postgresErrorKind(error)))
    return loginError(error, connector);
  if (postgresErrorKind(error) === 'object-state') {
    const isGone = await withSession(connector, (sql) => hasLostItsLog(sql, request)).catch(() => false);
    if (isGone) return slotLost(slot, error.message, error);
  }
  return streamError(error, slot, publication);
}

function streamError(error: Error, slot: string, publication: string): Error {
  const { message } = error;
  switch (codeOf(error)) {
    // undefined_object: the slot is missing, or the publication did not exist at that LSN
    case '42704':
      if (message.includes('publication')) {
        return new PostgresSourceError(
          'PG_PUBLICATION_MISSING',
          `The publication ${publication} did not exist yet at the slot's position in the WAL (${message}), so the server cannot decode that part of the log.`,
          recover(slot),
          { cause: error },
        );
      }
      return slotMissing(slot, ` (${message})`, error);
    case '42501':
      return new PostgresSourceError(
        'PG_PRIVILEGE',
        `Postgres denied read access (${message}).`,
        advise`Run ${strandline('doctor')}, which prints the missing grants. start: 'snapshot' needs select on the outbox table, and bypassrls or a policy if it has row-level security.`,
        { cause: error },
      );
    default:
      return new PostgresSourceError(
        'PG_STREAM',
        `The server refused to stream from the slot ${slot} (${message}).`,
        "Check the server's log at this time for the cause.",
        { cause: error, transient: isWaitedOut(error) },
      );
  }
}
