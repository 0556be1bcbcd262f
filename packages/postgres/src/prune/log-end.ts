import type { Position } from '@strandline/core';
import type pg from 'pg';
import { FLUSH_LOG, LONGEST_PAGE_HEADER, readWalEnds, WAL_PAGE } from '../catalog/wal.js';
import type { Lsn } from '../position/lsn.js';
import { logPosition } from '../position/position.js';

/**
 * Returns an LSN before which the commit record of every visible transaction begins. That record is written before the
 * transaction becomes visible.
 *
 * At the start of a page, the insert position is after the page header, and a reader of the log reaches it only with
 * the next record. No record begins inside the header, so the start of the page is equivalent.
 */
export function reachableEnd(inserted: Lsn): Lsn {
  const header = inserted % WAL_PAGE;
  return header <= LONGEST_PAGE_HEADER ? inserted - header : inserted;
}

/**
 * Returns the end of the log, and makes sure that readers can reach it. They see only flushed WAL. With
 * synchronous_commit off, or after a read has set hint bits, the tail can stay in memory until the next commit, so this
 * commits an empty message.
 */
export async function logEnd(sql: pg.Client): Promise<Position> {
  const { inserted, flushed } = await readWalEnds(sql);
  const end = reachableEnd(inserted);
  if (flushed < end) await sql.query(FLUSH_LOG);
  return logPosition(end, 0);
}
