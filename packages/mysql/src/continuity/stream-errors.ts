import { advise, question, StrandlineError, type Remedy } from '@strandline/core';
import { errnoOf, mayPass, mysqlErrorKind } from '@strandline/sql';
import { GRANT_REPLICATION } from '../config/advice.js';
import { MysqlSourceError } from '../config/errors.js';
import { recover } from '../config/remedies.js';
import { timeLimitError } from '../connection/connect-errors.js';
import { purged } from '../protocol/log-errors.js';

/** ER_MASTER_FATAL_ERROR_READING_BINLOG / ER_SOURCE_FATAL_ERROR_READING_BINLOG: used for many unrelated faults. */
const FATAL_READING_BINLOG = 1236;

const SAME_ID = /same server_uuid|same server.id|server_uuid\/server_id/i;

/** A damaged binlog file, which reads the same at every attempt. */
const DAMAGED =
  /truncated|bogus|corrupt|crc|checksum|max_allowed_packet|too big|magic|sanity|invalid event|decrypt/i;

/** Converts a refusal of the dump into an error with a code and a remedy. */
export function streamError(error: unknown, position: string): Error {
  if (error instanceof StrandlineError) return error;
  const message = error instanceof Error ? error.message : String(error);
  // MySQL reports this as error 1236, and MariaDB under a number of its own.
  if (SAME_ID.test(message)) return serverIdInUse(message, position, error);
  if (errnoOf(error) === FATAL_READING_BINLOG) return fatalReading(message, position, error);
  const kind = mysqlErrorKind(error);
  if (kind === 'time-limit') return timeLimitError(error);
  if (kind === 'privilege' || kind === 'login') {
    return new MysqlSourceError(
      'MYSQL_PRIVILEGE',
      `The user lacks a privilege needed to read the binlog (${message}).`,
      GRANT_REPLICATION,
      { cause: error, position },
    );
  }
  return refused(message, position, error, mayPass(kind));
}

function fatalReading(message: string, position: string, cause: unknown): Error {
  if (/Cannot replicate anonymous/i.test(message)) return wrongGtidMode('ON', position, cause);
  if (/Cannot replicate GTID|GTID_MODE = \w+ instead of ON/i.test(message))
    return wrongGtidMode('OFF', position, cause);
  if (
    /impossible position|> file size|not in the master's binlog|greater than|has more GTIDs|ahead/i.test(
      message,
    )
  ) {
    return positionAhead(message, position, cause);
  }
  if (/purged|could not find first log file|too old/i.test(message)) return purged(message, position, cause);
  return refused(message, position, cause, !DAMAGED.test(message));
}

function refused(message: string, position: string, cause: unknown, transient: boolean): Error {
  return new MysqlSourceError(
    'MYSQL_STREAM',
    `The server refused to stream its binlog (${message}).`,
    "Check the server's log at this time for the cause.",
    { cause, position, transient },
  );
}

function serverIdInUse(message: string, position: string, cause: unknown): Error {
  return new MysqlSourceError(
    'MYSQL_SERVER_ID',
    `Another reader of the binlog uses the same server id (${message}).`,
    "Give this pipeline a unique id in the source's option serverId.",
    { cause, position },
  );
}

export function wrongGtidMode(mode: 'ON' | 'OFF', position: string, cause?: unknown): Error {
  return new MysqlSourceError(
    'MYSQL_GTID_MODE',
    `Unread transactions were logged ${mode === 'ON' ? 'without' : 'with'} GTIDs, and the server does not send them while gtid_mode is ${mode}.`,
    `Run: set global gtid_mode = ${mode}_PERMISSIVE; (on a managed server, change that parameter), then start the pipeline, and set the mode back to ${mode} once it has caught up.`,
    { cause, position },
  );
}

/*
 * Positions show that a binlog lacks something, but not why: the server may lag, may have the same rows under other GTIDs, or may
 * have lost them. Only the table can tell, so these errors state what was seen, and call no row lost.
 */

const AFTER_LOSS: Remedy = recover({
  around: (steps) =>
    question(
      'Is this server to stay as it is?',
      ['it is a replica that lags, or the wrong server', 'let it catch up, or correct the connection.'],
      [
        'the database was moved or restored here, has failed over, or its binlog was reset',
        advise`review the effects of handled events that the database no longer has. Then ${steps}`,
      ],
    ),
});

export function positionAhead(detail: string, position: string, cause?: unknown): Error {
  return new MysqlSourceError(
    'MYSQL_POSITION_AHEAD',
    `The position is ahead of the server's binlog (${detail}), so handled commits may have been lost.`,
    AFTER_LOSS,
    { cause, position },
  );
}

/** For a binlog in which no common point is known. */
export function otherLog(position: string): Error {
  return positionAhead("it is another server's, or was reset or restored", position);
}

/**
 * @param missing the GTIDs that the server lacks
 * @param hasEvents an event was handed over from that part, or after it
 */
export function lacksTransactions(missing: string, hasEvents: boolean, position: string): Error {
  return new MysqlSourceError(
    'MYSQL_POSITION_AHEAD',
    `The server lacks ${hasEvents ? 'commits that were already handled' : 'transactions that were already read'} (it has not executed ${missing}), so handled commits may have been lost.`,
    AFTER_LOSS,
    { position },
  );
}
