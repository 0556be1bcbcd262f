import {
  endDryRun,
  isRenumbered,
  SNAPSHOT_START,
  StartOverError,
  type StartRequest,
} from '@strandline/source-kit';
import type { Logger, Offset, OffsetSeed, Position, SourceIdentity } from '@strandline/core';
import type { MysqlClient } from '@strandline/sql';
import { readLogStart } from '../catalog/binlog.js';
import type { MatchedTables } from '../catalog/outboxes.js';
import { replicates } from '../catalog/replication.js';
import { tablesOf } from '../catalog/source-tables.js';
import { refusePrepared } from '../catalog/undecided-xa.js';
import { readVisibleEnd } from '../catalog/visible-end.js';
import type { MysqlConfig } from '../config/config.js';
import { MysqlSourceError } from '../config/errors.js';
import { RESNAPSHOT } from '../config/remedies.js';
import { recordsStart } from '../config/requirements.js';
import { isTransient } from '../connection/connect-errors.js';
import { withSession } from '../connection/connection.js';
import { checkIdentity, type MysqlIdentity } from '../continuity/identity.js';
import { refuseOtherPipeline } from '../continuity/whose-offset.js';
import type { CurrentServer } from '../continuity/lineage.js';
import { checkCoverage } from '../continuity/log-coverage.js';
import { markAt, markFields, readFields, type ReadMark } from '../continuity/read-mark.js';
import { resumePoint, type ResumePoint } from '../continuity/resume-point.js';
import { withReusableIds } from '../continuity/reusable-ids.js';
import { streamError } from '../continuity/stream-errors.js';
import {
  formatPosition,
  parseLogPosition,
  positionAt,
  WHOLE,
  type LogPoint,
  type LogPosition,
} from '../position/position.js';
import { snapshotIdentity, snapshotOrigin } from '../position/snapshot-origin.js';
import { creationTimeOf } from '../protocol/file-creation.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { checkColumns } from '../protocol/row-mapper.js';
import { checkSnapshotFilter } from '../snapshot/check-filter.js';
import { checkTablesVisible } from '../snapshot/check-visible.js';
import { doubtDroppedTables } from '../snapshot/dropped-tables.js';
import { insertedBetween } from '../snapshot/inserted-between.js';
import { SnapshotPhase, type OrderedTable } from '../snapshot/snapshot-phase.js';
import { snapshotOrder } from '../snapshot/snapshot-reader.js';
import { openSnapshot, type SnapshotSessions } from '../snapshot/snapshot.js';
import { checkBeforeDump, connectLog, type ConnectedLog } from './connect-log.js';
import { refuseDroppedOutbox } from './dropped-outbox.js';
import {
  offsetLostAfterRun,
  offsetMissing,
  onlyOnce,
  recordLate,
  warnOfStoreOnReplica,
} from './first-start.js';

/** Where the owner of a pipeline starts to read. */
interface StartingPoint {
  readonly offset: Offset;
  /** The position from which the log is read. */
  readonly from: LogPosition;
  readonly identity: SourceIdentity;
  /** How far earlier owners have read; absent at a first start. */
  readonly mark?: ReadMark;
  /** The rest of the start snapshot, which precedes the log. */
  readonly snapshot: SnapshotPhase | null;
  /** The dump, already started unless a snapshot precedes it. */
  readonly connected: ConnectedLog | null;
}

type LogOptions = Omit<LiveLogOptions, 'start'>;

/**
 * Checks the saved offset against the server, or makes the first offset, and claims it.
 *
 * @param server an open session. The last check before the dump is made on the dump's own session.
 */
export async function startingPoint(
  live: LogOptions,
  identity: MysqlIdentity,
  server: CurrentServer,
  open: StartRequest,
): Promise<StartingPoint> {
  const saved = await open.load();
  const { start, firstStart } = live.config;
  if (live.outboxes !== null) checkNewEntries(live.outboxes, saved?.identity ?? {}, live);
  if (saved === null && (start ?? firstStart) === 'now' && open.hasRun?.() === true)
    throw offsetLostAfterRun(open.pipeline);
  const isReplica = await replicates(server.sql, live.facts);
  if (isReplica && live.config.defaults?.isStoreImplied === true) warnOfStoreOnReplica(live);
  if (saved === null && recordsStart(live.config))
    return firstRun(live, identity, await onlyOnce(live, open, isReplica), firstStart ?? null);
  if (saved === null && start === null) throw offsetMissing(open.pipeline);
  // On a replica the record would be a transaction that its primary lacks.
  if (firstStart !== undefined && open.dryRun !== true && !isReplica) await recordLate(live, open.pipeline);
  if (saved === null) return firstRun(live, identity, open, start);
  return resume(live, identity, server, saved, open);
}

async function resume(
  live: LogOptions,
  identity: MysqlIdentity,
  server: CurrentServer,
  saved: Offset,
  open: StartRequest,
): Promise<StartingPoint> {
  checkIdentity(saved, identity);
  await refuseOtherPipeline(live.connector, saved, identity);
  try {
    const point = await resumePoint(server, saved);
    const from = parseLogPosition(point.watermark);
    if (from !== null) await refuseDroppedOutbox(live, server.sql, saved, from, open);
    const started = await resumeAt(live, identity, saved, point, {
      ...open,
      claim: (seed) => claimSaved(saved, point, seed, open),
    });
    return point.mark === null ? started : { ...started, mark: point.mark };
  } catch (error) {
    throw await withReusableIds(error, live, saved.identity);
  }
}

/** A claim replaces the identity and keeps the stored positions, so it must keep the identity's read mark and highest ids. */
async function claimSaved(
  saved: Offset,
  point: ResumePoint,
  seed: OffsetSeed,
  open: StartRequest,
): Promise<Offset> {
  const identity = { ...seed.identity, ...readFields(saved.identity) };
  const claimed = await open.claim({ identity, watermark: saved.watermark });
  // A former owner that has lost the lock, but not its connection to the store, keeps saving until the claim.
  if (
    claimed.watermark !== saved.watermark ||
    claimed.completed.at(-1)?.last !== saved.completed.at(-1)?.last
  )
    throw new StartOverError('the offset moved meanwhile');
  if (point.watermark !== saved.watermark)
    open.log.info(
      { position: point.watermark },
      'a failover lost transactions without events; resuming before them',
    );
  return { ...claimed, watermark: point.watermark, completed: point.completed };
}

async function resumeAt(
  live: LogOptions,
  identity: MysqlIdentity,
  saved: Offset,
  { watermark }: ResumePoint,
  open: StartRequest,
): Promise<StartingPoint> {
  const from = parseLogPosition(watermark);
  if (!isRenumbered(saved.identity, identity)) {
    if (from === null) return resumeSnapshot(live, identity, saved, open);
    return claimLog(live, from, { identity, watermark }, open);
  }
  // A claim keeps the stored positions, so it must keep the tables whose rows they count. The transaction of the
  // watermark and the completed ranges are delivered again.
  if (from === null) return resumeSnapshot(live, saved.identity, saved, open);
  const start = from.ordinal === WHOLE ? from : { ...from, ordinal: 0, gtid: '' };
  const point = await claimLog(live, start, { identity: saved.identity, watermark }, open);
  return { ...point, offset: { ...point.offset, watermark: formatPosition(start), completed: [] } };
}

async function firstRun(
  live: LogOptions,
  identity: MysqlIdentity,
  open: StartRequest,
  start: LogOptions['config']['start'],
): Promise<StartingPoint> {
  if (start === 'snapshot') return firstSnapshot(live, identity, open);
  const from = await logBoundary(live, start === 'earliest' ? start : 'now', open.signal);
  const watermark = formatPosition(from);
  const seed = { identity: { ...identity, ...markFields(markAt(from)) }, watermark };
  const point = await claimLog(live, from, seed, open);
  live.log.info({ position: watermark }, 'first start of this pipeline');
  return point;
}

/** Where a pipeline without a position begins to read the log. */
export async function logBoundary(
  live: LogOptions,
  start: 'earliest' | 'now',
  signal: AbortSignal,
): Promise<LogPosition> {
  const { config, connector, facts, log } = live;
  const boundary = await withSession(connector, async (sql) => {
    if (start === 'earliest') return readLogStart(sql, facts);
    await refusePrepared(sql, config);
    return readVisibleEnd(sql, facts, { log, signal });
  });
  return firstPosition(live, boundary);
}

/** Adds the creation time of the file, so that a reset of the log is noticed even before the first event. */
async function firstPosition(live: LogOptions, { at, executed }: LogPoint): Promise<LogPosition> {
  return positionAt(live.facts.server, {
    at: { ...at, begun: await withSession(live.connector, (sql) => creationTimeOf(live, sql, at.file)) },
    executed,
  });
}

/**
 * Starts the dump before it claims the offset. Some errors appear only when the dump is requested, and they must fail
 * the start without leaving an offset behind.
 */
async function claimLog(
  live: LogOptions,
  from: LogPosition,
  seed: OffsetSeed,
  open: StartRequest,
): Promise<StartingPoint> {
  const { watermark } = seed;
  const connected = await connectLog({ live, from, signal: open.signal }).catch((error: unknown) => {
    throw isTransient(error) ? error : streamError(error, watermark);
  });
  try {
    const offset = await open.claim(seed);
    if (offset.watermark !== watermark) throw new StartOverError('the offset moved meanwhile');
    return { offset, from, identity: {}, snapshot: null, connected };
  } catch (error) {
    connected.log.close();
    await live.connector.release(connected.sql);
    throw error;
  }
}

async function firstSnapshot(
  live: LogOptions,
  identity: SourceIdentity,
  open: StartRequest,
): Promise<StartingPoint> {
  return withSnapshot(live, open, async (sessions, tables) => {
    for (const doubt of (await checkCoverage(sessions.locker, live.facts, live)).doubts) live.onDoubt(doubt);
    await refusePrepared(sessions.locker, live.config);
    endDryRun(open);
    const boundary = await openSnapshot(
      sessions,
      live.facts,
      tables.map(({ table }) => table),
      live.log,
      open.signal,
    );
    // Its first rows may precede the snapshot's position, so the binlog would not deliver them.
    if ((await live.outboxes?.refresh(sessions.locker)) === true)
      throw new StartOverError('an outbox table was created');
    const from = await firstPosition(live, boundary);
    const extra = snapshotIdentity(from);
    const first = { ...identity, ...extra, ...markFields(markAt(from)) };
    const offset = await open.claim({ identity: first, watermark: SNAPSHOT_START });
    if (offset.watermark !== SNAPSHOT_START)
      throw new StartOverError('another process made the first offset');
    live.log.info(
      { position: extra['snapshotAt'] },
      'first start of this pipeline; reading the existing rows',
    );
    const { sql } = sessions;
    const snapshot = new SnapshotPhase({
      live,
      sql,
      tables,
      offset,
      from,
      streamed: new Set(),
      checkOrder: open.checkOrder,
    });
    return { offset, from, identity: extra, snapshot, connected: null };
  });
}

/** The first snapshot has ended. A new one continues after the watermark, without the rows that the log will deliver. */
async function resumeSnapshot(
  live: LogOptions,
  identity: SourceIdentity,
  saved: Offset,
  open: StartRequest,
): Promise<StartingPoint> {
  const from = snapshotOrigin(saved.identity);
  // Recovery has asked for a new snapshot.
  if (from === null && saved.watermark === SNAPSHOT_START) return firstSnapshot(live, identity, open);
  if (from === null) throw originMissing(saved.watermark);
  const { facts, start } = await withSession(live.connector, (sql) => checkBeforeDump(live, sql, from));
  await doubtDroppedTables({ ...live, facts }, start, saved.watermark, open.signal);
  return withSnapshot(live, open, async (sessions, tables) => {
    endDryRun(open);
    const now = await openSnapshot(
      sessions,
      live.facts,
      tables.map(({ table }) => table),
      live.log,
      open.signal,
    );
    // The stream meets the same doubts after the snapshot, when the table can be compared.
    const ahead = { ...live, facts, resumes: from, onDoubt: (): void => undefined };
    const streamed = await insertedBetween(ahead, start, now, open.signal);
    const extra = snapshotIdentity(from);
    const claimed = await open.claim({ identity: { ...identity, ...extra }, watermark: saved.watermark });
    // With several tables, a completed range would never end if its last table had been dropped.
    const hasSeveral = live.outboxes !== null || 'outboxes' in saved.identity;
    const offset = hasSeveral ? { ...claimed, completed: [] } : claimed;
    const { sql } = sessions;
    const snapshot = new SnapshotPhase({
      live,
      sql,
      tables,
      offset,
      from,
      streamed,
      checkOrder: open.checkOrder,
    });
    return { offset, from, identity: extra, snapshot, connected: null };
  });
}

/** On success the starting point takes over the snapshot's session. Any failure closes it. */
async function withSnapshot(
  live: LogOptions,
  { signal }: StartRequest,
  work: (sessions: SnapshotSessions, tables: readonly OrderedTable[]) => Promise<StartingPoint>,
): Promise<StartingPoint> {
  const { connector, config } = live;
  const locker = await connector.connect();
  const abort = (): void => {
    locker.destroy();
  };
  signal.addEventListener('abort', abort, { once: true });
  let sql: MysqlClient | null = null;
  try {
    await checkTablesVisible(locker, live);
    // Check first that each table has an order in which it can be read.
    const tables: OrderedTable[] = [];
    for (const { table, outbox } of tablesOf(live, config)) {
      tables.push({ table, outbox, order: await snapshotOrder(locker, table, outbox) });
      await checkSnapshotFilter(locker, table, outbox);
    }
    sql = await connector.connect();
    return await work({ sql, locker }, tables);
  } catch (error) {
    sql?.destroy();
    signal.throwIfAborted();
    throw error;
  } finally {
    signal.removeEventListener('abort', abort);
    locker.destroy();
  }
}

function originMissing(position: Position): Error {
  return new MysqlSourceError(
    'MYSQL_OFFSET_MISSING',
    "The saved offset is in a start snapshot, but lacks the snapshot's binlog position.",
    RESNAPSHOT,
    { position },
  );
}

/** Throws if a new entry of `outboxes` names a table that is missing or does not fit its mapping. */
function checkNewEntries(
  { set, present }: MatchedTables,
  saved: SourceIdentity,
  { config, log }: { readonly config: MysqlConfig; readonly log: Logger },
): void {
  set.checkNewEntries(
    present.map((mapped) => ({ ...mapped, qualified: mapped.table })),
    saved,
    {
      log,
      columns: (mapped) => {
        checkColumns(mapped, config.nullKey);
      },
      missing: (name) =>
        new MysqlSourceError(
          'MYSQL_TABLE_MISSING',
          `There is no table ${name}, or this user may not see it.`,
          'Create it, grant select on it, or correct its name in outboxes.',
        ),
    },
  );
}
