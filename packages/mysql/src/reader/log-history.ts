import type { MysqlClient } from '@strandline/sql';
import { readExecutedBefore } from '../catalog/binlog.js';
import { LogFiles } from '../catalog/log-files.js';
import { MysqlSourceError } from '../config/errors.js';
import { withSession } from '../connection/connection.js';
import type { LogPoint } from '../position/position.js';
import { creationTimeOf, isoTime } from '../protocol/file-creation.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { firstCommitOf } from './first-commit.js';

type LogOptions = Pick<LiveLogOptions, 'connector' | 'config' | 'facts' | 'serverId'>;

/** A binlog file and its creation time, in Unix seconds. */
interface DatedFile {
  readonly file: string;
  readonly begun: number;
}

/**
 * A point before everything that was logged at or after a time (Unix seconds). It is the start of a file created
 * before that second, because one second can span two files. Throws `MYSQL_HISTORY_GONE` if all such files have been purged.
 */
export async function pointBeforeTime(
  live: LogOptions,
  sql: MysqlClient,
  seconds: number,
): Promise<LogPoint> {
  const { facts } = live;
  const { names } = await LogFiles.read(sql, facts.server);
  const last = await lastBefore(names, seconds, (file) => creationTimeOf(live, sql, file));
  const { file, begun } =
    last === null ? await oldestOf(live, sql) : await withEarlierCommit(live, sql, names, last, seconds);
  const executed = await readExecutedBefore(sql, facts, file);
  if (last === null && hasPurged(file, executed))
    throw historyGone(`to ${isoTime(seconds)}`, { file, begun });
  return { at: { file, offset: 4, begun }, executed };
}

/**
 * The last file up to this one whose first commit precedes the time, or else the oldest. A file can be younger than it says: if an
 * insert runs from 10:00 to 10:05 and fills a file, the next one is dated 10:00.
 */
async function withEarlierCommit(
  live: LogOptions,
  sql: MysqlClient,
  names: readonly string[],
  last: DatedFile,
  seconds: number,
): Promise<DatedFile> {
  let index = names.indexOf(last.file);
  while (index > 0 && ((await firstCommitOf(live, sql, names[index] ?? '')) ?? Infinity) >= seconds)
    index -= 1;
  const file = names[index] ?? '';
  return file === last.file ? last : { file, begun: await creationTimeOf(live, sql, file) };
}

/** A binary search. Each probe is a short dump. */
async function lastBefore(
  names: readonly string[],
  seconds: number,
  creationTimeOf: (file: string) => Promise<number>,
): Promise<DatedFile | null> {
  let found: DatedFile | null = null;
  let [low, high] = [0, names.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    const file = names[middle] ?? '';
    const begun = await creationTimeOf(file);
    if (begun < seconds) {
      found = { file, begun };
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return found;
}

/** Whether there were files before the oldest one. Those from a time without GTIDs show only in its number. */
function hasPurged(file: string, executed: string): boolean {
  return executed !== '' || !/\.0*1$/.test(file);
}

async function oldestOf(live: LogOptions, sql: MysqlClient): Promise<DatedFile> {
  const [file = ''] = (await LogFiles.read(sql, live.facts.server)).names;
  return { file, begun: await creationTimeOf(live, sql, file) };
}

/** For a reader: turns `MYSQL_PURGED` into an error that states how far back the binlog reaches. */
export async function explainHistory(error: unknown, live: LogOptions): Promise<unknown> {
  if (!(error instanceof MysqlSourceError) || error.code !== 'MYSQL_PURGED') return error;
  try {
    const oldest = await withSession(live.connector, (sql) => oldestOf(live, sql));
    return historyGone('to the position', oldest, error);
  } catch {
    // The server has become unreachable. The original error is still accurate.
    return error;
  }
}

function historyGone(wanted: string, { file, begun }: DatedFile, cause?: MysqlSourceError): Error {
  // The file that a Galera node creates at its start can have the time 0.
  const oldest = begun === 0 ? ` is ${file}` : `, ${file}, was created at ${isoTime(begun)}`;
  return new MysqlSourceError(
    'MYSQL_HISTORY_GONE',
    `The binlog no longer reaches back ${wanted}: its oldest file${oldest}.`,
    `Read from 'earliest'${begun === 0 ? '' : `, or from ${isoTime(begun + 1)} or later`}. ` +
      'To keep the binlog longer in future, raise binlog_expire_logs_seconds.',
    { cause, position: cause?.position },
  );
}
