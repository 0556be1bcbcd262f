import { causesOf, readVerbatim } from '@strandline/core';
import { codeOf, postgresErrorKind } from '@strandline/sql';
import type { StatementLimit } from './database.js';
import { isFromServer } from './driver-errors.js';
import { commitError, InboxEndedError, rolledBackError } from './errors.js';
import type { Sql } from './sql.js';

/*
 * A commit from inside the effect, such as that of a nested transaction, would keep the records with the first half of the effect.
 * After a failure or a crash, the retry would then skip the event.
 *
 * So the transaction holds a cursor that fails when it is read. COMMIT reads a cursor WITH HOLD to its end, and therefore rolls
 * back. The inbox closes the cursor just before its own commit, which also shows that the transaction is still the same one.
 */

/** In two parts, because an ORM's error can quote a statement, and only the server's may have the whole sentence. */
const REFUSAL = ['an effect must not commit', ' the transaction of its Strandline inbox'];
const IN_FAILED_TRANSACTION = '25P02';
const NO_CURSOR = '34000';

export const OPEN_GUARD = `DECLARE strandline_inbox CURSOR WITH HOLD FOR SELECT pg_catalog.current_setting('${REFUSAL.join("' || '")}')`;
export const CLOSE_GUARD = 'CLOSE strandline_inbox';
export const HAS_GUARD = "EXISTS (SELECT FROM pg_catalog.pg_cursors WHERE name = 'strandline_inbox')";

/**
 * For a shared transaction, which holds many locks. Postgres looks for a deadlock only after a second, ends one at a time, and may
 * choose the application's transaction as the victim. Giving up sooner avoids all three.
 *
 * `statement_timeout` ends a statement that the inbox cannot cancel, as in a pool of one connection. It comes a second after the
 * transaction is abandoned at the earliest.
 *
 * A shorter limit of the client's stays. Sharing makes its statements wait longer, so it counts as one of ours.
 */
export async function limitShared(sql: Sql, longest: number): Promise<StatementLimit> {
  const current = (name: string): string =>
    `nullif(ceil(1000 * extract(epoch FROM pg_catalog.current_setting(${name})::interval)), 0)`;
  const [[shortest] = []] =
    await sql(`SELECT least(min(ms), ${current("'deadlock_timeout'")})::text AS shortest,
      count(pg_catalog.set_config(name, ms::text, true))::text AS settings
    FROM (SELECT name, least(most, ${current('name')})::bigint AS ms
      FROM (VALUES ('lock_timeout', 250), ('statement_timeout', ${String(Math.ceil(longest) + 1_000)})) AS limits (name, most)) AS chosen`);
  return { milliseconds: Number(shortest), ping: () => sql('SELECT 1 AS answer') };
}

/**
 * Always fails, and aborts the transaction. Part of a failed effect may go on, as in `Promise.all`. Its next statement then
 * fails too, whereas after a ROLLBACK it would commit by itself.
 */
export const TRIP_GUARD = 'FETCH strandline_inbox';

/** Whether the error, or one that it wraps, is that of a commit which the guard has refused. */
export function isRefusedCommit(error: unknown): boolean {
  return [error, ...causesOf(error)].some((one) => readVerbatim(one).message.includes(REFUSAL.join('')));
}

export function isInFailedTransaction(error: unknown): boolean {
  return codeOf(error) === IN_FAILED_TRANSACTION;
}

/** Whether a statement on the guard has run outside a transaction, or in another one. */
export function isGuardGone(error: unknown): boolean {
  return codeOf(error) === NO_CURSOR;
}

/**
 * The error to throw if `CLOSE_GUARD` or the commit behind it has failed.
 * @param inDoubt makes the error for an unknown outcome
 */
export function commitFailure(error: unknown, inDoubt: (cause: unknown) => Error = commitError): unknown {
  if (!isFromServer(error)) return inDoubt(error);
  if (isInFailedTransaction(error)) return rolledBackError(error);
  if (isGuardGone(error)) return new InboxEndedError(error);
  // After these, the commit may have happened. Other errors, such as a deferred constraint's, are a refusal.
  const kind = postgresErrorKind(error);
  return kind === 'unreachable' || kind === 'server-failure' ? inDoubt(error) : error;
}
