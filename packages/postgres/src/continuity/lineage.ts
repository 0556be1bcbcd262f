import type { Position } from '@strandline/core';
import { timelineEnd, type ConnectedServer } from '../catalog/server.js';
import { readWalEnds } from '../catalog/wal.js';
import { maxLsn, minLsn, type Lsn } from '../position/lsn.js';
import { logPosition, readBound } from '../position/position.js';
import { parseMicros } from '../position/timestamps.js';
import type { ContinuityPoint } from './checkpoint.js';
import { wasOverwritten, type SlotProbe } from './overwritten.js';
import { savedMark, type ReadMark } from './read-mark.js';
import type { SessionRequest } from './session-request.js';

/** Microseconds by which commit times may be out of order, or the server's clock may have been set back. */
const CLOCK_TOLERANCE = 5_000_000n;

/** How the server's log descends from the one that was read up to a checkpoint. */
export interface Lineage {
  /** The timeline that was read. */
  readonly timeline: number;
  /** Where the server's history left that timeline. Null if it is still on it, or never was. */
  readonly fork: Lsn | null;
  /** The end of the log that was read, or the fork if that is earlier. */
  readonly read: Lsn;
  /** See `ReadMark.lastEvent`. Without a mark, any position that was read may have been an event. */
  readonly lastEvent: Position;
  readonly mark: ReadMark | null;
  /**
   * Why events that were read may be gone; null if there is no sign of that.
   *
   * - `timeline`: the last event lies beyond the fork, or the timeline is not an ancestor of the server's.
   * - `truncated`: the log ends before `read`.
   * - `overwritten`: the slot shows other transactions before `read`.
   */
  readonly loss: 'timeline' | 'truncated' | 'overwritten' | null;
}

/** Compares a checkpoint of this cluster with the server. Without a probe it cannot find an overwritten log. */
export async function traceLineage(
  { sql, server }: ConnectedServer,
  request: SessionRequest,
  from: ContinuityPoint,
  probe: SlotProbe | null,
): Promise<Lineage> {
  const settled = maxLsn(from.lsn, readBound(from.furthest ?? from.position));
  const saved = savedMark(from.identity);
  const mark = saved !== null && settled <= saved.to ? saved : null;
  const lastEvent = mark?.lastEvent ?? logPosition(settled, 0);
  const furthest = maxLsn(settled, readBound(lastEvent));

  const timeline = Number(from.identity['timeline'] ?? server.timeline);
  const promoted = timeline !== server.timeline;
  const fork = promoted ? await timelineEnd(request.connector, server.timeline, timeline) : null;
  const read = minLsn(furthest, fork ?? furthest);
  const lineage = { timeline, fork, read, lastEvent, mark };
  if (promoted && (fork === null || readBound(lastEvent) > fork)) return { ...lineage, loss: 'timeline' };
  // The end is read again, because another process may have saved the offset after the session was opened.
  if (read > server.walEnd && read > (await readWalEnds(sql)).inserted)
    return { ...lineage, loss: 'truncated' };
  // Restoring files takes a restart.
  if (probe !== null && mark !== null && mark.serverStart !== server.startedAt) {
    const latest = latestCommit(mark, promoted ? null : parseMicros(server.startedAt));
    if (await wasOverwritten(request, probe, { read, lastEvent, latest }))
      return { ...lineage, loss: 'overwritten' };
  }
  return { ...lineage, loss: null };
}

/** The latest commit time of a transaction that was read. */
function latestCommit({ at }: ReadMark, restartedAt: bigint | null): bigint {
  const tolerated = at + CLOCK_TOLERANCE;
  return restartedAt !== null && restartedAt > at && restartedAt < tolerated ? restartedAt : tolerated;
}
