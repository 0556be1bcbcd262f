import type { Offset } from '@strandline/core';
import type { MysqlClient } from '@strandline/sql';
import { readLogEnd } from '../catalog/binlog.js';
import { readTableAge } from '../catalog/definitions.js';
import { compareFiles, type LogPosition } from '../position/position.js';
import { DropTracker } from '../protocol/drop-tracker.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { scanStatements } from '../protocol/statement-scan.js';
import { checkBeforeDump } from './connect-log.js';

/** Milliseconds. The server has a table's creation time in whole seconds. */
const AGE_PRECISION = 1_000;

/**
 * The stream stops where the outbox was dropped, but would first deliver the dropped table's unread events. So if the table is
 * younger than the offset, as it also is after most ALTERs, a start looks through the unread log first.
 */
export async function refuseDroppedOutbox(
  live: Omit<LiveLogOptions, 'start'>,
  sql: MysqlClient,
  { savedAt }: Offset,
  from: LogPosition,
  signal: AbortSignal,
): Promise<void> {
  const { table, facts } = live;
  const { stopsAtDrop: pipeline } = live.config;
  if (table === null || pipeline === undefined) return;
  if ((await readTableAge(sql, table)) > Date.now() - Date.parse(savedAt) + AGE_PRECISION) return;
  const { start } = await checkBeforeDump(live, sql, from);
  const end = await readLogEnd(sql, facts);
  if (facts.gtids ? start.executed === end.executed : compareFiles(start.at, end.at) >= 0) return;
  const tracker = new DropTracker(table);
  const found = new AbortController();
  const statement = (text: string, database: string): void => {
    if (tracker.apply(text, database)) found.abort(tracker.error(pipeline));
  };
  const scan = { start: facts.gtids ? start : start.at, end: end.at, statement };
  // The dump that follows meets any other failure too, and explains it.
  await scanStatements(live, scan, AbortSignal.any([signal, found.signal])).catch(() => undefined);
  found.signal.throwIfAborted();
}
