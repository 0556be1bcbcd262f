import type { MysqlClient } from '@strandline/sql';
import { readExecutedBefore } from '../catalog/binlog.js';
import type { LogFiles } from '../catalog/log-files.js';
import type { ServerFacts } from '../catalog/server.js';
import { transactionStarts } from '../catalog/transaction-starts.js';
import { ExecutedGtidTracker, parseExecuted } from '../position/gtids.js';
import type { FilePosition, LogPoint } from '../position/position.js';
import { wrongGtidMode } from './stream-errors.js';

/**
 * Translates a position in this MySQL server's files to its current gtid_mode. Every change of the mode starts a new
 * file. Throws `MYSQL_GTID_MODE` if a dump by GTID would skip anonymous transactions.
 */
export async function inCurrentMode(
  sql: MysqlClient,
  facts: ServerFacts,
  files: LogFiles,
  point: LogPoint,
  watermark: string,
): Promise<LogPoint> {
  const { at, executed } = point;
  const later = files.after(at.file).map((file) => ({ file, offset: 4 }));
  if (!facts.gtids) return { at: await withoutGtids(sql, facts, point, later[0]), executed: '' };
  if (await startsAnonymous(sql, executed === '' ? [at, ...later] : later))
    throw wrongGtidMode('ON', watermark);
  return executed === '' ? { at, executed: await executedAt(sql, facts, at, later[0]) } : point;
}

/** Only the next transaction matters: once a dump has started, the server reports anonymous ones itself. */
export async function startsAnonymous(sql: MysqlClient, starts: readonly FilePosition[]): Promise<boolean> {
  for (const start of starts) {
    const first = await transactionStarts(sql, start).next();
    if (first.done !== true) return first.value.gtid === '';
  }
  return false;
}

async function executedAt(
  sql: MysqlClient,
  facts: ServerFacts,
  at: FilePosition,
  next?: FilePosition,
): Promise<string> {
  const before = await readExecutedBefore(sql, facts, at.file);
  if (next !== undefined && before === (await readExecutedBefore(sql, facts, next.file))) return before;
  const history = new ExecutedGtidTracker('mysql', before);
  for await (const { offset, gtid } of transactionStarts(sql, { file: at.file, offset: 4 })) {
    if (offset >= at.offset) break;
    if (gtid !== '') history.add(gtid);
  }
  return history.text;
}

/** A GTID position points at the start of its last transaction, which the server refuses to send with gtid_mode = OFF. */
async function withoutGtids(
  sql: MysqlClient,
  facts: ServerFacts,
  { at, executed }: LogPoint,
  next?: FilePosition,
): Promise<FilePosition> {
  if (executed === '' || next === undefined) return at;
  const beforeNext = await readExecutedBefore(sql, { ...facts, gtids: true }, next.file);
  return parseExecuted('mysql', executed).covers(beforeNext) ? next : at;
}
