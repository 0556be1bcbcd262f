import type { GapKind, OffsetSeed, OpenRequest, RepairLock } from '@strandline/core';
import { catchUp } from '../catalog/galera.js';
import { anchorOf, findSourceTables } from '../catalog/source-tables.js';
import type { MysqlConfig } from '../config/config.js';
import { MysqlSourceError, type MysqlErrorCode } from '../config/errors.js';
import { withSession, type Connector } from '../connection/connection.js';
import { OwnershipLock } from '../connection/lock.js';
import { identityOf } from '../continuity/identity.js';
import { formatPosition } from '../position/position.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { logBoundary } from '../stream/starting-point.js';

const GAPS: Partial<Record<MysqlErrorCode, GapKind>> = {
  MYSQL_HISTORY_GONE: 'lost',
  MYSQL_PURGED: 'lost',
  MYSQL_NODE_CHANGED: 'lost',
  MYSQL_OFFSET_FOREIGN: 'unusable',
  MYSQL_POSITION_AHEAD: 'unusable',
  MYSQL_GTID_MODE: 'unusable',
  MYSQL_NOT_LOGGED: 'unusable',
  MYSQL_COMMIT_ORDER: 'unusable',
  MYSQL_INCIDENT: 'unusable',
  MYSQL_STATEMENT: 'unusable',
  MYSQL_ROW_IMAGE: 'unusable',
  MYSQL_TABLE_CHANGED: 'unusable',
  MYSQL_DECODE: 'unusable',
};

export function gapOf(error: unknown): GapKind | null {
  return error instanceof MysqlSourceError && !error.transient ? (GAPS[error.code] ?? null) : null;
}

/** A lock like the owner's, under a name that no pipeline can have. */
export async function takeRepairLock(
  connector: Connector,
  config: MysqlConfig,
  { pipeline, signal }: Pick<OpenRequest, 'pipeline' | 'signal'>,
): Promise<RepairLock> {
  const { label } = anchorOf(await withSession(connector, (sql) => findSourceTables(sql, config)));
  const name = `${pipeline}/repair`;
  const lock = await OwnershipLock.take(
    connector,
    config.silenceTimeout,
    label,
    name,
    'wait',
    () => undefined,
    signal,
  );
  return {
    isHeld: () =>
      lock.confirm().then(
        () => true,
        () => false,
      ),
    release: () => {
      lock.release();
      return Promise.resolve();
    },
  };
}

/** Starts at the end of the binlog. Unlike Postgres, the server has no slot to replace. */
export async function restartLog(
  live: Omit<LiveLogOptions, 'start'>,
  signal: AbortSignal,
): Promise<OffsetSeed> {
  // Rows that were delivered from another node would otherwise follow the new start, and be delivered again.
  if (live.facts.inGalera) await withSession(live.connector, catchUp);
  return {
    identity: identityOf(live.facts, live),
    watermark: formatPosition(await logBoundary(live, 'now', signal)),
  };
}
