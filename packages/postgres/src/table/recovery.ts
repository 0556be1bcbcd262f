import { setTimeout as sleep } from 'node:timers/promises';
import type { GapKind, OffsetSeed } from '@strandline/core';
import { START_OVER_DELAY } from '@strandline/source-kit';
import { codeOf, postgresLiteral } from '@strandline/sql';
import type pg from 'pg';
import { createSlot, createSlotStatement } from '../catalog/create-slot.js';
import { hasSlot, readSlot } from '../catalog/slot.js';
import { isSlotInUse } from '../catalog/slot-owner.js';
import { inspectServer } from '../catalog/server.js';
import { PostgresSourceError, type PostgresErrorCode } from '../config/errors.js';
import { withSession } from '../connection/connection.js';
import { openSession } from '../continuity/session.js';
import { logPosition } from '../position/position.js';
import type { SessionRequest } from '../continuity/session-request.js';

const GAPS: Partial<Record<PostgresErrorCode, GapKind>> = {
  PG_HISTORY_GONE: 'lost',
  PG_SLOT_MISSING: 'lost',
  PG_SLOT_LOST: 'lost',
  PG_SLOT_ADVANCED: 'lost',
  PG_OFFSET_FOREIGN: 'unusable',
  PG_TIMELINE: 'unusable',
  PG_RESTORED: 'unusable',
  PG_PUBLICATION_MISSING: 'unusable',
  PG_PUBLICATION_CHANGED: 'unusable',
  PG_TABLE_UNLOGGED: 'unusable',
};

export function gapOf(error: unknown): GapKind | null {
  return error instanceof PostgresSourceError ? (GAPS[error.code] ?? null) : null;
}

/**
 * Replaces the slot, and creates a missing publication as a first start does. Patroni creates a permanent slot again when
 * it finds it missing. If it is faster, its slot serves as well.
 */
export async function restartLog(request: SessionRequest, signal: AbortSignal): Promise<OffsetSeed> {
  await keepReadableSlot(request);
  await dropSlot(request, signal);
  for (;;) {
    const { sql, server, identity, slot } = await openSession(request, null);
    try {
      if (slot !== null) return { identity, watermark: logPosition(slot.confirmed, 0) };
      const created = await createSlot(request, sql, { snapshot: false, version: server.version }, signal);
      const watermark = logPosition(created.consistentPoint, 0);
      request.log.info({ slot: request.slot, position: watermark }, 'created the replication slot');
      return { identity, watermark };
    } catch (error) {
      // duplicate_object
      if (codeOf(error) !== '42710') throw error;
      await sleep(START_OVER_DELAY, undefined, { signal });
    } finally {
      await request.connector.release(sql);
    }
  }
}

/** Throws while the slot's publication is missing or its table is unfit. Once that is corrected, the slot's events can be read again. */
async function keepReadableSlot(request: SessionRequest): Promise<void> {
  if (!(await withSession(request.connector, (sql) => hasSlot(sql, request.slot)))) return;
  try {
    await request.connector.release((await openSession(request, null)).sql);
  } catch (error) {
    if (!(error instanceof PostgresSourceError) || /^PG_(PUBLICATION|TABLE)_/.test(error.code)) throw error;
  }
}

export async function dropSlot(
  { connector, config, slot }: SessionRequest,
  signal: AbortSignal,
): Promise<void> {
  const sql = await connector.sql();
  try {
    const { version } = await inspectServer(connector, sql);
    const exists = await hasSlot(sql, slot);
    if (!config.create) {
      const drop = exists ? `select pg_drop_replication_slot(${postgresLiteral(slot)}); ` : '';
      throw new PostgresSourceError(
        'PG_SLOT_MISSING',
        `The repair needs a new replication slot ${slot}, and create is false.`,
        `Set create: true for this run. On the same server you can instead run: ${drop}${createSlotStatement(slot, version)} Then repair again.`,
      );
    }
    if (exists) await dropWhenFree(sql, slot, signal);
  } catch (cause) {
    if (!isSlotInUse(cause)) throw cause;
    throw new PostgresSourceError(
      'PG_SLOT_IN_USE',
      `The replication slot ${slot} is in use, so it cannot be replaced.`,
      'Stop every process that reads it, and repair again.',
      { cause },
    );
  } finally {
    await connector.release(sql);
  }
}

/** Patroni may be creating the slot, or may have dropped it because it was invalidated. */
async function dropWhenFree(sql: pg.Client, slot: string, signal: AbortSignal): Promise<void> {
  for (;;) {
    try {
      await sql.query('select pg_drop_replication_slot($1)', [slot]);
      return;
    } catch (error) {
      // undefined_object
      if (codeOf(error) === '42704') return;
      if (!isSlotInUse(error) || (await readSlot(sql, slot))?.reader?.isFunction === false) throw error;
      await sleep(START_OVER_DELAY, undefined, { signal });
    }
  }
}
