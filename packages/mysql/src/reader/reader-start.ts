import type { LogStart, Position } from '@strandline/core';
import type { MysqlClient } from '@strandline/sql';
import { readLogEnd, readLogStart } from '../catalog/binlog.js';
import { refusePrepared } from '../catalog/undecided-xa.js';
import { MysqlSourceError } from '../config/errors.js';
import { checkIdentity, type MysqlIdentity } from '../continuity/identity.js';
import { resumePoint } from '../continuity/resume-point.js';
import { parseLogPosition, positionAt, type LogPoint, type LogPosition } from '../position/position.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { creationTimeOf } from '../protocol/file-creation.js';
import { preparedEarlier } from './earlier-prepares.js';
import { pointBeforeTime } from './log-history.js';

/** Where a reader begins. */
export interface ReaderStart {
  readonly position: LogPosition;
  /** Events at or before this position are skipped. */
  readonly after: LogPosition | null;
  /** Events that committed before this time, in Unix seconds, are skipped. */
  readonly since: number | null;
  /** An XA transaction that commits later was prepared in a file that has been purged. */
  readonly mayLackEarlier?: boolean;
}

/** Resolves a start in the current log. Connecting then checks whether the log can be read from there. */
export async function readerStart(
  live: Omit<LiveLogOptions, 'start'>,
  identity: MysqlIdentity,
  sql: MysqlClient,
  from: LogStart,
  signal: AbortSignal,
): Promise<ReaderStart> {
  const { facts, config } = live;
  const at = (start: LogPoint, since: number | null = null): ReaderStart => ({
    position: positionAt(facts.server, start),
    after: null,
    since,
  });
  if (from === 'earliest') return at(await readLogStart(sql, facts));
  if (from === 'now') {
    await refusePrepared(sql, config);
    return at(await readLogEnd(sql, facts));
  }
  if ('time' in from) {
    const since = secondsOf(from.time);
    const point = await pointBeforeTime(live, sql, since);
    const { at: end } = await readLogEnd(sql, facts);
    const earlier = await preparedEarlier(live, { start: point.at, end }, signal);
    if (earlier.size === 0) return at(point, since);
    const oldest = await readLogStart(sql, facts);
    const purged = await preparedEarlier(live, { start: oldest.at, end }, signal);
    return { ...at(oldest, since), mayLackEarlier: !purged.isDisjointFrom(earlier) };
  }
  checkIdentity({ identity: from.identity, watermark: from.after }, identity);
  const saved = { identity: from.identity, watermark: from.after, completed: [] };
  const point = await resumePoint(
    { sql, facts, creationTimeOf: (file) => creationTimeOf(live, sql, file) },
    saved,
  );
  const after = parseLogPosition(point.watermark);
  if (after === null) throw inSnapshot(from.after);
  return { position: after, after, since: null };
}

/** The log has whole seconds, so everything that committed in the same second is read too. */
function secondsOf(time: string): number {
  const milliseconds = Date.parse(time);
  if (!Number.isNaN(milliseconds)) return Math.floor(milliseconds / 1_000);
  throw new MysqlSourceError(
    'MYSQL_POSITION',
    `${JSON.stringify(time)} is not a valid time.`,
    'Use ISO 8601, such as 2026-07-24T18:00:00Z.',
  );
}

function inSnapshot(position: Position): Error {
  return new MysqlSourceError(
    'MYSQL_HISTORY_GONE',
    'The position is in the start snapshot, which was read from the table and is not in the binlog.',
    "Read from 'earliest', from a time, or from a position after the snapshot.",
    { position },
  );
}
