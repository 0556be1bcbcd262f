import { advise, strandline } from '@strandline/core';
import { isRefusedLogin, mayPass, TIME_LIMIT_REMEDY, type SqlErrorKind } from '@strandline/sql';
import { blocked, LettersError, notPrimary, PERHAPS_DROPPED, setUpOr, unavailable } from './errors.js';

/** ER_BINLOG_STMT_MODE_AND_ROW_ENGINE: at READ COMMITTED, InnoDB can log only rows. */
const STATEMENT_FORMAT = 1665;

/** Whether the store waits for the database. A time limit or an unknown error is no reason to reject a dead letter either. */
export function isUnavailable(kind: SqlErrorKind): boolean {
  return mayPass(kind) || kind === 'time-limit' || kind === 'unknown';
}

/** Turns a driver's error into a `LettersError`. It keeps the message but not the statement, which contains the payload. */
export function explain(
  name: string,
  kind: SqlErrorKind,
  error: unknown,
  store: {
    readonly ddl: readonly string[];
    readonly createsSchema?: boolean;
    readonly replicaSchema?: string | undefined;
  },
  isConnecting = false,
): LettersError {
  const { ddl } = store;
  const cause = withoutStatement(error);
  const reason = cause.message.replace(/\.$/, '');
  const details = { cause, transient: mayPass(kind) };
  if (kind === 'read-only') return notPrimary(name, reason, store.replicaSchema, cause);
  if (!isConnecting && (kind === 'locked' || kind === 'canceled')) return blocked(name, reason, cause);
  if (kind === 'time-limit')
    return new LettersError(
      'LETTERS_UNAVAILABLE',
      `The time limit of the dead-letter database at ${name} has ended a statement (${reason}).`,
      TIME_LIMIT_REMEDY,
      { cause, transient: true },
    );
  // These two are retried as well, but under codes that do not claim an outage.
  if (isUnavailable(kind) && kind !== 'unlisted' && kind !== 'locked-out')
    return unavailable(name, reason, cause);
  switch (isConnecting && isRefusedLogin(kind) ? 'login' : kind) {
    case 'login':
    case 'tls':
      return new LettersError(
        'LETTERS_CONFIG',
        `Cannot log in to the dead-letter database at ${name} (${reason}).`,
        'Check the user, password, database and TLS settings of the SQL store, which are those of deadLetters or else of the source.',
        details,
      );
    case 'database-missing':
    case 'table-missing':
      return new LettersError(
        'LETTERS_SCHEMA',
        `The dead-letter table at ${name} does not exist (${reason}). ${PERHAPS_DROPPED}`,
        setUpOr(
          store,
          `The pipeline creates it at start if its user has DDL rights. To create it manually, run:\n${script(ddl)}`,
        ),
        details,
      );
    case 'privilege':
      return new LettersError(
        'LETTERS_SCHEMA',
        `This user lacks the privileges to create or use the dead-letter table at ${name} (${reason}).`,
        setUpOr(
          store,
          'Grant select, insert, update and delete on the tables. If they do not exist, run this as a privileged ' +
            `user:\n${script(ddl)}`,
        ),
        details,
      );
    case 'columns':
      return new LettersError(
        'LETTERS_SCHEMA',
        `The dead-letter table at ${name} does not have the expected columns (${reason}).`,
        advise`If Strandline created these tables, run ${strandline('migrate', '--apply')}. If they belong to something else, choose another prefix. The expected definition is:\n${script(ddl)}`,
        details,
      );
    default:
      // A start writes here before the source has checked its server, so this must name the setting too.
      if ('errno' in cause && cause.errno === STATEMENT_FORMAT)
        return new LettersError(
          'LETTERS_CONFIG',
          `The dead-letter database at ${name} cannot be written while binlog_format is STATEMENT.`,
          advise`Set binlog_format to ROW on that server. If it has the outbox, ${strandline('doctor')} says how.`,
          { cause },
        );
      return new LettersError(
        'LETTERS_REFUSED',
        `The dead-letter database at ${name} rejected the statement (${reason}).`,
        details.transient
          ? "A running pipeline retries automatically and loses nothing. If this lasts, check the server's log."
          : 'Check the size limits of the database, such as max_allowed_packet on MySQL.',
        details,
      );
  }
}

function script(ddl: readonly string[]): string {
  return ddl.map((statement) => `${statement};`).join('\n');
}

function withoutStatement(error: unknown): Error {
  const { message, name, stack, code, errno }: Error & { code?: unknown; errno?: unknown } =
    error instanceof Error ? error : new Error(String(error));
  const first = error instanceof AggregateError && message === '' ? String(error.errors[0]) : message;
  const copy = new Error(first);
  copy.name = name;
  if (stack !== undefined) copy.stack = stack;
  return typeof code === 'string'
    ? Object.assign(copy, { code }, errno === undefined ? {} : { errno })
    : copy;
}
