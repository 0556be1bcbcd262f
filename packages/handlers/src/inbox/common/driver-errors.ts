import { causesOf, readVerbatim, StrandlineError, withoutBoundValues } from '@strandline/core';
import {
  codeOf,
  errnoOf,
  isContention,
  messageOf,
  mysqlErrorKind,
  postgresErrorKind,
  type SqlErrorKind,
} from '@strandline/sql';

type Fields = Readonly<Record<string, unknown>>;

/** Wrappers around one error. A longer chain is a cycle. */
const DEPTH = 5;

/**
 * An ORM has failed one of the inbox's own statements without an error from the server. Each library words a lost connection or
 * a full pool differently, and nothing else fails such a statement.
 */
class NoAnswerError extends Error {
  override readonly name = 'NoAnswerError';
}

/** Only errors that come from the server have `severity` in pg, and `sqlState` in mysql2. */
export function errorField(error: unknown, field: 'severity' | 'sqlState' | 'fatal'): unknown {
  return fieldsOf(error)[field];
}

export function isFromServer(error: unknown): boolean {
  const severity = errorField(error, 'severity');
  // Prisma 8's own errors have a severity too, in lower case.
  return (severity !== undefined && severity !== 'error') || errnoOf(error) !== 0;
}

/** Classifies an error of either driver. Only mysql2 gives the server's errors a number, and marks a lost connection as fatal. */
export function errorKind(error: unknown): SqlErrorKind {
  if (error instanceof NoAnswerError) return 'unreachable';
  return errnoOf(error) !== 0 || errorField(error, 'fatal') === true
    ? mysqlErrorKind(error)
    : postgresErrorKind(error);
}

/**
 * Only a hint: the error may come from another connection that the effect used, and MySQL also reports 1290 for other
 * options.
 */
export function suggestsReadOnly(error: unknown): boolean {
  return errorKind(serverErrorIn(error) ?? error) === 'read-only';
}

/** Whether an effect or its commit has failed by a deadlock, a lock timeout or a serialization failure. */
export function isConflict(error: unknown): boolean {
  const found = serverErrorIn(error);
  if (found !== null) return isContention(errorKind(found));
  // Prisma 6 has only a code of its own for a deadlock in a model's method, and only a text for a lock timeout.
  const { code, message } = readVerbatim(error);
  return code === 'P2034' || /code: "(?:55P03|40P01)"/.test(message);
}

/** What a driver would have thrown for one of the inbox's own statements. An ORM's message may quote the whole statement. */
export function unwrapped(error: unknown, statement = ''): Error {
  if (error instanceof StrandlineError) return error;
  // Knex puts it in front of the driver's own message.
  if (error instanceof Error && error.message.startsWith(`${statement} - `))
    error.message = error.message.slice(`${statement} - `.length);
  const cause = causesOf(error).at(-1) ?? error;
  // The values go first, because the last line alone may not show that it is one.
  const reason = withoutBoundValues(messageOf(cause), fieldsOf(cause)).trim().split('\n').at(-1) ?? '';
  return serverErrorIn(error) ?? new NoAnswerError(reason === '' ? codeOf(cause) : reason, { cause });
}

/** The server's error: Drizzle and Prisma 8 have it as `cause`, Sequelize as `original`, and TypeORM as `driverError`. */
function serverErrorIn(error: unknown): Error | null {
  let next = error;
  for (let depth = 0; depth < DEPTH && !(next instanceof StrandlineError); depth += 1) {
    if (readVerbatim(next).isError && isFromServer(next)) return next as Error;
    const { cause, original, driverError, meta, originalCode, originalMessage, state } = fieldsOf(next);
    // Prisma keeps only a description: that of its driver adapter, or before version 7 the engine's in `meta`.
    const { driverAdapterError, code, message } = fieldsOf(meta);
    if (typeof originalCode === 'string') return described(originalCode, originalMessage, state);
    if (driverAdapterError === undefined && typeof code === 'string') return described(code, message, state);
    next = driverAdapterError ?? driverError ?? original ?? cause;
  }
  return null;
}

/** Null unless the code is a MySQL server's number or a SQLSTATE. The MariaDB driver's own numbers begin with 45. */
function described(code: string, message: unknown, sqlState: unknown): Error | null {
  const error = new Error(String(message));
  if (/^\d{4}$/.test(code))
    return Object.assign(error, { errno: Number(code), sqlState: sqlState ?? 'HY000' });
  return /^(?!45)[\dA-Z]{5}$/.test(code) ? Object.assign(error, { code, severity: 'ERROR' }) : null;
}

function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {};
}
