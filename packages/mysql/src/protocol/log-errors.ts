import { advise, asSentence, givingUp, joined, question } from '@strandline/core';
import { MysqlSourceError, type MysqlErrorCode } from '../config/errors.js';
import { completeUpTo, recover, recoverAfter, REREAD, setOffset } from '../config/remedies.js';
import type { FilePosition } from '../position/position.js';

/** A transaction whose outbox rows cannot be read from the log. The stream stops before it. */
export interface Gap {
  readonly code: MysqlErrorCode;
  readonly problem: string;
  readonly remedy: string;
}

export const SEE_PROGRAMS = 'grant select, trigger, show view, execute on *.* to <user>;';

/** @param position before the transaction @param after the position that skips it */
export function gapError(
  { code, problem, remedy }: Gap,
  at: FilePosition,
  position: string,
  after: string,
): Error {
  return new MysqlSourceError(
    code,
    `The transaction at ${text(at)} ${problem}.`,
    recover({
      around: (steps) => advise`${remedy} Then ${steps}`,
      withoutHistory: question(
        `${remedy} Must the rows of this transaction be delivered?`,
        ['they must', REREAD],
        [
          'it has none, or you handle them yourself',
          givingUp(advise`run ${setOffset(after)}.`, 'the events of this transaction'),
        ],
      ),
    }),
    { position },
  );
}

export function purged(detail: string, position: string, cause?: unknown): Error {
  return new MysqlSourceError(
    'MYSQL_PURGED',
    `The server's binlog lacks transactions that follow the position (${detail}).${completeUpTo(position)}`,
    recover({
      around: (steps) =>
        joined([asSentence(steps), 'To keep the binlog longer, raise binlog_expire_logs_seconds.']),
    }),
    { cause, position },
  );
}

export function damaged(at: FilePosition, position: string): Error {
  return new MysqlSourceError(
    'MYSQL_DECODE',
    `An event in the transaction at ${text(at)} does not match its checksum.`,
    recover({
      around: (steps) =>
        advise`Start again, in case it was damaged in transit. If the error recurs, ${steps}`,
    }),
    { position },
  );
}

/** An incident event: the server could not log something. */
export function incident(at: FilePosition, position: string): Error {
  return new MysqlSourceError(
    'MYSQL_INCIDENT',
    `The binlog has an incident event at ${text(at)}: the server failed to log some changes.`,
    recover(),
    { position },
  );
}

/** Whether zongji or Node threw this for malformed bytes. Such errors can have a `code`, as connection errors do. */
function isDecodingError(error: unknown): boolean {
  if (error instanceof RangeError || error instanceof TypeError || error instanceof SyntaxError) return true;
  // zlib's errors, from MariaDB's compressed rows.
  return String((error as { readonly code?: unknown }).code).startsWith('Z_');
}

/** Returns a connection error unchanged, because it may be transient. Any other error becomes `MYSQL_DECODE`. */
export function faultOf(error: unknown): unknown {
  if (error instanceof MysqlSourceError) return error;
  const { code, errno } = error as { readonly code?: unknown; readonly errno?: unknown };
  const isConnectionError = code !== undefined || errno !== undefined || /connection/i.test(String(error));
  return isConnectionError && !isDecodingError(error) ? error : undecodable(error);
}

function undecodable(cause: unknown): Error {
  return new MysqlSourceError(
    'MYSQL_DECODE',
    `Cannot decode a binlog event (${cause instanceof Error ? cause.message : String(cause)}).`,
    'The stream stopped before its transaction. Map other columns if the ' +
      'message names an unsupported type, and report the error as a bug.',
    { cause },
  );
}

export function missingColumnNames(label: string): Error {
  return new MysqlSourceError(
    'MYSQL_ROW_METADATA',
    `The binlog has no column names for ${label} (binlog_row_metadata = MINIMAL).`,
    'Set binlog_row_metadata = FULL. To read rows logged before that, set ' +
      "metadata: 'minimal' on the source; this works if the table has not been altered since.",
  );
}

/** For rows that were logged without column names. */
export function layoutMismatch(problem: string, cause?: unknown): Error {
  return new MysqlSourceError(
    'MYSQL_TABLE_CHANGED',
    `The outbox table as recorded in the binlog ${problem}.`,
    recoverAfter(
      'Its rows cannot be decoded with the current columns. Set binlog_row_metadata = FULL, which prevents that for later rows.',
    ),
    { cause },
  );
}

export function unknownEvent(type: number, at: FilePosition, position: string): Error {
  return new MysqlSourceError(
    'MYSQL_DECODE',
    `The binlog has an event of the unknown type ${String(type)} at ${text(at)}.`,
    'The stream stopped before it. Upgrade Strandline to a release that supports this server version.',
    { position },
  );
}

export function unproven(at: FilePosition, position: string): Error {
  return new MysqlSourceError(
    'MYSQL_DECODE',
    `The transaction at ${text(at)} has outbox rows but no readable commit.`,
    'The stream stopped before it. Report it with the output of SHOW BINLOG EVENTS around that position.',
    { position },
  );
}

/**
 * @param path whether the programs that lead from the statement to the outbox are known, or may be hidden from this
 * user
 */
export function changedByStatement(verb: string, path: 'known' | 'hidden'): Gap {
  const useRows = 'Set binlog_format = ROW, globally and for the sessions that write the outbox.';
  const logged = `was logged as a statement (${verb}), without rows`;
  if (path === 'known')
    return { code: 'MYSQL_STATEMENT', problem: `may insert into the outbox and ${logged}`, remedy: useRows };
  return {
    code: 'MYSQL_STATEMENT',
    problem: `${logged}, and this user cannot see whether a trigger, view or routine leads from it to the outbox`,
    remedy: `To have that checked at the next start, run: ${SEE_PROGRAMS} ${useRows}`,
  };
}

export function replacedByView(label: string): Gap {
  return {
    code: 'MYSQL_TABLE_CHANGED',
    problem: `replaces ${label} with a view of another table, whose rows are not read`,
    remedy: 'Set outbox.table to the table that the application writes.',
  };
}

/** @param index the index of a mapped column that the row image lacks */
export function partialImage(index: number): Gap {
  return {
    code: 'MYSQL_ROW_IMAGE',
    problem: `has an outbox row that lacks the mapped column number ${String(index + 1)}`,
    remedy: 'Set binlog_row_image = FULL, globally and for the sessions that write the outbox.',
  };
}

/** A MariaDB column whose type at the time of the row is in neither the binlog nor the catalog. */
export function unknownType(label: string, column: string): Gap {
  return {
    code: 'MYSQL_TABLE_CHANGED',
    problem:
      `has a row of ${label} whose column ${column} cannot be decoded: MariaDB does not log its exact type, the ` +
      'column has since been redefined or is not visible to this user, and its earlier definition is not in the binlog',
    remedy: 'Let the pipeline catch up before you change the type of such a column.',
  };
}

function text({ file, offset }: FilePosition): string {
  return `${file}:${String(offset)}`;
}
