import type { GapKind, OffsetSeed } from '@strandline/core';
import { MysqlSourceError, type MysqlErrorCode } from '../config/errors.js';
import { identityOf } from '../continuity/identity.js';
import { formatPosition } from '../position/position.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { logBoundary } from '../stream/starting-point.js';

const GAPS: Partial<Record<MysqlErrorCode, GapKind>> = {
  MYSQL_HISTORY_GONE: 'lost',
  MYSQL_PURGED: 'lost',
  MYSQL_OFFSET_FOREIGN: 'unusable',
  MYSQL_POSITION_AHEAD: 'unusable',
  MYSQL_GTID_MODE: 'unusable',
  MYSQL_NOT_LOGGED: 'unusable',
  MYSQL_INCIDENT: 'unusable',
  MYSQL_STATEMENT: 'unusable',
  MYSQL_ROW_IMAGE: 'unusable',
  MYSQL_TABLE_CHANGED: 'unusable',
  MYSQL_DECODE: 'unusable',
};

export function gapOf(error: unknown): GapKind | null {
  return error instanceof MysqlSourceError && !error.transient ? (GAPS[error.code] ?? null) : null;
}

/** The server keeps nothing for a reader, so there is nothing to replace. */
export async function restartLog(live: Omit<LiveLogOptions, 'start'>): Promise<OffsetSeed> {
  return {
    identity: identityOf(live.facts, live),
    watermark: formatPosition(await logBoundary(live, 'now')),
  };
}
