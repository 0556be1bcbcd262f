import { endDryRun, SNAPSHOT_START, StartOverError } from '@strandline/source-kit';
import type { Offset, OpenRequest } from '@strandline/core';
import { codeOf, endClient, postgresLiteral } from '@strandline/sql';
import type pg from 'pg';
import { lockSessionOf, waitForLock } from '../connection/advisory-lock.js';
import { refuseHiddenRows } from '../catalog/row-security.js';
import { PostgresSourceError } from '../config/errors.js';
import { checkOwner } from '../continuity/identity.js';
import { refuseOtherPipeline } from '../continuity/whose-offset.js';
import { formatLsn, type Lsn } from '../position/lsn.js';
import { findTableWithData, type TableFacts } from '../catalog/table.js';
import { logPosition } from '../position/position.js';
import { tablesOf, type CheckedSession } from '../continuity/session.js';
import { createSlot, createSlotStatement, importSnapshot } from '../catalog/create-slot.js';
import {
  findSlot,
  slotAdvanced,
  slotIsTwoPhase,
  slotMissing,
  slotOmitsWithoutOffset,
  type SlotFacts,
} from '../catalog/slot.js';
import { checkSnapshotFilter } from '../snapshot/check-filter.js';
import { snapshotIdentityOf } from '../snapshot/snapshot-phase.js';
import { snapshotSort } from '../snapshot/snapshot-reader.js';
import { checkpointOf, type ContinuityPoint } from '../continuity/checkpoint.js';
import { findReadableSlot } from '../continuity/copied-slot.js';
import type { SessionRequest } from '../continuity/session-request.js';

/** The position from which a new owner of the slot reads. */
export interface StartingPoint {
  /** The saved offset, if any. It decides whether the start snapshot comes first. */
  readonly offset: Offset | null;
  /** Streaming starts here, after the continuity check. */
  readonly from: ContinuityPoint;
  /** The slot's confirmed LSN: that of `from`, or an earlier one with retention. */
  readonly confirmed: Lsn;
  /** The snapshot to read the table in, when the slot was created just now. */
  readonly exportedSnapshot: string | null;
  /** Ends the session that exports it. */
  release(): Promise<void>;
}

/**
 * Compares the saved offset with the server's slot. A slot without an offset, or an offset without a slot, is never
 * treated as a first run.
 */
export async function startingPoint(
  session: CheckedSession,
  request: SessionRequest,
  open: OpenRequest,
): Promise<StartingPoint> {
  const find = (): Promise<SlotFacts | null> => findReadableSlot(session, request);
  // The slot is read first. It is confirmed only up to a saved offset, so an offset that is loaded later is never
  // behind it.
  const slot = await find();
  if ((slot?.reader ?? null) !== null) throw new StartOverError('the slot was taken meanwhile');
  const saved = await open.load();
  if (slot === null && (await find()) !== null) throw new StartOverError('the slot was created meanwhile');
  if (saved === null && slot === null && request.config.start !== 'snapshot' && open.hasRun?.() === true)
    throw slotMissing(
      request.slot,
      ', and neither does the offset, although the SQL store shows that the pipeline has run',
    );
  if (saved === null)
    return slot === null ? firstRun(session, request, open, saved) : withoutOffset(request, slot);
  checkOwner(saved, session.identity, slot !== null);
  await refuseOtherPipeline(session.sql, saved, session.identity);
  const snapshot = snapshotIdentityOf(saved);
  // The first start ended before it took the snapshot, or recovery has asked for a new one.
  if (saved.watermark === SNAPSHOT_START && snapshot === null) return firstRun(session, request, open, saved);
  if (slot === null)
    throw slotMissing(request.slot, `, although the pipeline has an offset (${saved.watermark})`);
  const from = checkpointOf(saved);
  if (slot.confirmed > from.lsn) throw slotAdvanced(slot, saved.watermark);
  return resuming(saved, slot.confirmed, from);
}

function resuming(offset: Offset | null, confirmed: Lsn, from: ContinuityPoint): StartingPoint {
  return { offset, from, confirmed, exportedSnapshot: null, release: () => Promise.resolve() };
}

/** Resumes at a slot that has no offset. Its confirmed LSN was once a saved offset. */
function withoutOffset({ config, slot: name, log }: SessionRequest, slot: SlotFacts): StartingPoint {
  // A pipeline that already runs on such a slot continues until an event is in a prepared transaction.
  if (slot.twoPhase) throw slotIsTwoPhase(name, false);
  if (slot.omitsCommits === true) throw slotOmitsWithoutOffset(slot);
  if (config.start === 'snapshot') {
    throw new PostgresSourceError(
      'PG_OFFSET_MISSING',
      `The replication slot ${name} exists, but the pipeline has no saved ` +
        'offset, so it is unknown whether its start snapshot finished.',
      `If it finished, set start: 'now' to resume at the slot's position (${formatLsn(slot.confirmed)}). ` +
        `If not, drop the slot (select pg_drop_replication_slot(${postgresLiteral(name)});) ` +
        'to take the snapshot again.',
    );
  }
  const watermark = logPosition(slot.confirmed, 0);
  log.warn(
    { slot: name, position: watermark },
    "the slot exists but there is no saved offset; resuming at the slot's position",
  );
  return resuming(null, slot.confirmed, { identity: {}, position: watermark, lsn: slot.confirmed });
}

async function firstRun(
  session: CheckedSession,
  request: SessionRequest,
  open: OpenRequest,
  saved: Offset | null,
): Promise<StartingPoint> {
  const { sql } = session;
  if (!request.config.create) {
    throw new PostgresSourceError(
      'PG_SLOT_MISSING',
      `The replication slot ${request.slot} does not exist, and create is false.`,
      `Create it with \`${createSlotStatement(request.slot, session.server.version)}\`, or set create: true.`,
    );
  }
  const withSnapshot =
    (saved !== null || request.config.start === 'snapshot') &&
    (session.table !== null || session.outboxes !== null);
  // The tables must be readable and have a snapshot order. That is checked before a slot starts to retain WAL.
  for (const { table, outbox } of withSnapshot ? tablesOf(session, request.config) : []) {
    snapshotSort(table, outbox);
    await checkReadable(sql, table);
    await checkSnapshotFilter(sql, table, outbox);
  }
  endDryRun(request);
  // One process at a time may create the slot.
  const holder = await lockSessionOf(request.connector, sql);
  await waitForLock(holder, 'strandline', request.slot, open.signal);
  try {
    // The previous holder of the lock may have created the slot and started reading. A claim would not detect that: it
    // would take the offset, and overwrite the owner's record of its snapshot.
    if ((await open.load())?.epoch !== saved?.epoch) {
      throw new StartOverError('another process has started the pipeline');
    }
    return withSnapshot
      ? await firstRunFromSnapshot(session, request, open)
      : await firstRunFromNow(session, request, open);
  } catch (error) {
    // 42710: the slot was created after it was found missing.
    throw codeOf(error) === '42710' ? new StartOverError('the slot was created by another process') : error;
  } finally {
    await (holder === sql ? sql.query('select pg_advisory_unlock_all()') : endClient(holder));
  }
}

async function firstRunFromNow(
  session: CheckedSession,
  request: SessionRequest,
  open: OpenRequest,
): Promise<StartingPoint> {
  const { sql, server, identity } = session;
  const { consistentPoint: lsn } = await createSlot(
    request,
    sql,
    { snapshot: false, version: server.version },
    open.signal,
  );
  const position = logPosition(lsn, 0);
  request.log.info({ slot: request.slot, position }, 'created the replication slot');
  const tables = tablesOf(session, request.config).map(({ table }) => table);
  const table = await findTableWithData(sql, tables);
  if (table !== undefined) {
    request.log.info(
      { table: table.name, position },
      "first start (no offset and no slot): with start: 'now', rows that are already in the outbox are not delivered",
    );
  }
  return resuming(null, lsn, { identity, position, lsn });
}

/**
 * Saves the offset `snapshot:start` before it creates the slot. If this process ends in between, the next one knows
 * that nothing was delivered, drops the slot and takes the snapshot again.
 */
async function firstRunFromSnapshot(
  session: CheckedSession,
  request: SessionRequest,
  open: OpenRequest,
): Promise<StartingPoint> {
  const { sql, identity, server } = session;
  const claimed = await open.claim({ identity, watermark: SNAPSHOT_START });
  if (claimed.watermark !== SNAPSHOT_START) throw new StartOverError('another process took the snapshot');
  if ((await findSlot(sql, request.slot)) !== null) {
    await sql.query('select pg_drop_replication_slot($1)', [request.slot]);
  }
  const slot = await createSlot(request, sql, { snapshot: true, version: server.version }, open.signal);
  try {
    const snapshotXids = await readExported(sql, slot.snapshotName ?? '');
    const seed = {
      identity: { ...identity, snapshotLsn: formatLsn(slot.consistentPoint), snapshotXids },
      watermark: SNAPSHOT_START,
    };
    const offset = await open.claim(seed);
    request.log.info(
      { slot: request.slot, consistentPoint: formatLsn(slot.consistentPoint) },
      'created the replication slot; reading the existing rows',
    );
    return {
      offset,
      from: { identity, position: SNAPSHOT_START, lsn: slot.consistentPoint },
      confirmed: slot.consistentPoint,
      exportedSnapshot: slot.snapshotName,
      release: () => slot.release(),
    };
  } catch (error) {
    await slot.release();
    throw error;
  }
}

/** Fails if the role lacks a privilege that reading the snapshot needs. */
async function checkReadable(sql: pg.Client, table: TableFacts): Promise<void> {
  await sql.query('begin read only');
  try {
    await refuseHiddenRows(sql, [table], 'transaction');
    await sql.query(`select xmin, * from ${table.sqlName} limit 0`);
  } finally {
    await sql.query('rollback');
  }
}

/** Reads which transactions the exported snapshot sees. A restart needs that after the snapshot itself is gone. */
async function readExported(sql: pg.Client, snapshotName: string): Promise<string> {
  await sql.query('begin isolation level repeatable read read only');
  try {
    await importSnapshot(sql, snapshotName);
    const { rows } = await sql.query<{ xids: string }>('select pg_current_snapshot()::text as xids');
    return rows[0]?.xids ?? '';
  } finally {
    await sql.query('rollback');
  }
}
