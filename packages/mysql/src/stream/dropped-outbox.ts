import type { Offset } from '@strandline/core';
import type { StartRequest } from '@strandline/source-kit';
import type { MysqlClient } from '@strandline/sql';
import { readLogEnd } from '../catalog/binlog.js';
import { readTableAge } from '../catalog/definitions.js';
import { effectsOf } from '../catalog/statement-effects.js';
import { compareFiles, type LogPosition } from '../position/position.js';
import { DropTracker } from '../protocol/drop-tracker.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { scanStatements } from '../protocol/statement-scan.js';
import { checkBeforeDump } from './connect-log.js';

/** Milliseconds. The server has a table's creation time in whole seconds. */
const AGE_PRECISION = 1_000;
/** Milliseconds. A drop at which a start has already stopped directly follows the offset. */
const GLANCE = 500;

/**
 * The stream delivers the unread events of a dropped outbox, and then stops. A dry run reports that stop, and a start stops at once if
 * the whole database was dropped. Both look through the unread log if the table is younger than the offset, as it also is after most ALTERs.
 */
export async function refuseDroppedOutbox(
  live: Omit<LiveLogOptions, 'start'>,
  sql: MysqlClient,
  { savedAt }: Offset,
  from: LogPosition,
  { signal, dryRun = false, isConfirmed = false }: StartRequest,
): Promise<void> {
  const { table, facts } = live;
  const { stopsAtDrop: stop } = live.config;
  if (table === null || stop === undefined || stop.isDoubt || isConfirmed) return;
  const isOlder = (await readTableAge(sql, table)) > Date.now() - Date.parse(savedAt) + AGE_PRECISION;
  if (isOlder && !dryRun) return;
  const { start } = await checkBeforeDump(live, sql, from);
  const end = await readLogEnd(sql, facts);
  if (facts.gtids ? start.executed === end.executed : compareFiles(start.at, end.at) >= 0) return;
  const tracker = new DropTracker(table);
  const found = new AbortController();
  const statement = (text: string, database: string): void => {
    if (!tracker.apply(text, database)) return;
    if (dryRun || effectsOf(text, database).some(({ kind }) => kind === 'dropDatabase'))
      found.abort(tracker.error(stop.pipeline));
  };
  const scan = { start: facts.gtids ? start : start.at, end: end.at, statement };
  const ends = [signal, found.signal, ...(isOlder ? [AbortSignal.timeout(GLANCE)] : [])];
  // The checks that follow meet any other failure too, and explain it.
  await scanStatements(live, scan, AbortSignal.any(ends)).catch(() => undefined);
  found.signal.throwIfAborted();
}
