import { SNAPSHOT_PREFIX, type OffsetChange, type PositionRange } from '@strandline/core';
import { parseExecuted } from '../position/gtids.js';
import { PositionOrder } from '../position/position-order.js';
import {
  executedThrough,
  formatPosition,
  parseLogPosition,
  WHOLE,
  type LogPosition,
} from '../position/position.js';
import { snapshotOrigin } from '../position/snapshot-origin.js';
import { lineageOf, type CurrentServer, type Lineage } from './lineage.js';
import { savedMark, type ReadMark } from './read-mark.js';
import { lacksTransactions, otherLog } from './stream-errors.js';

/** A saved offset as it applies to the current server. */
export interface ResumePoint extends Pick<OffsetChange, 'watermark' | 'completed'> {
  /** The mark to continue; null for a snapshot offset that lacks its binlog position. */
  readonly mark: ReadMark | null;
}

/**
 * Removes from an offset the progress that a failover discarded, provided that it followed the last event. Throws
 * `MYSQL_POSITION_AHEAD` if it did not. The continuity check then decides whether the log continues at the result.
 */
export async function resumePoint(server: CurrentServer, saved: OffsetChange): Promise<ResumePoint> {
  const { identity, watermark, completed } = saved;
  const { flavour, serverId } = server.facts;
  const order = new PositionOrder(flavour);
  const settled = parseLogPosition(watermark) ?? snapshotOrigin(identity);
  if (settled === null) return { watermark, completed, mark: null };
  const furthest = order.later(settled, parseLogPosition(completed.at(-1)?.last ?? watermark) ?? settled);
  const mark = savedMark(identity, formatPosition(furthest), order);
  const lastEvent = mark?.lastEvent ?? furthest;
  const lineage = (position: LogPosition): Promise<Lineage> =>
    lineageOf(server, position, { identity, mark });
  const lost = (found: Exclude<Lineage, { kind: 'same' }>): Error =>
    found.kind === 'forked'
      ? lacksTransactions(found.missing, isRow(lastEvent), watermark)
      : (found.refusal ?? otherLog(watermark));
  const unchanged = { watermark, completed, mark: { readTo: order.later(furthest, lastEvent), lastEvent } };

  const ofSettled = await lineage(settled);
  if (ofSettled.kind === 'unrelated') {
    // A MariaDB server that replaces one with the same server id has the same GTIDs, so the continuity check would pass.
    const isReplaced = identity['serverId'] === serverId && identity['server'] !== server.facts.server;
    if (isReplaced || ofSettled.refusal !== undefined) throw lost(ofSettled);
    return unchanged;
  }
  if (ofSettled.kind === 'forked') {
    const common = parseExecuted(flavour, ofSettled.at.executed);
    if (watermark.startsWith(SNAPSHOT_PREFIX) || !common.covers(executedThrough(lastEvent)))
      throw lost(ofSettled);
    // An XA transaction that was prepared before the fork can still commit.
    const from = settled.from !== null && common.covers(settled.from.executed) ? settled.from : null;
    const at = { ...ofSettled.at, from };
    return { watermark: formatPosition(at), completed: [], mark: { readTo: at, lastEvent } };
  }
  const needed = order.later(settled, lastEvent);
  const ofNeeded = needed === settled ? ofSettled : await lineage(needed);
  if (ofNeeded.kind !== 'same') throw lost(ofNeeded);
  if (order.later(needed, furthest) === needed || (await lineage(furthest)).kind === 'same') return unchanged;
  return { watermark, completed: upTo(completed, needed, order), mark: { readTo: needed, lastEvent } };
}

function isRow({ ordinal }: LogPosition): boolean {
  return ordinal > 0 && ordinal < WHOLE;
}

function upTo(ranges: readonly PositionRange[], end: LogPosition, order: PositionOrder): PositionRange[] {
  const limit = formatPosition(end);
  return ranges
    .filter(({ first }) => order.compare(first, limit) <= 0)
    .map(({ first, last }) => ({ first, last: order.compare(last, limit) <= 0 ? last : limit }));
}
