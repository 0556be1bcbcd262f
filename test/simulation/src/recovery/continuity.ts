import { StrandlineError, type GapKind, type LogRelation, type OffsetSeed } from '@strandline/core';
import type { Database } from './database.js';
import { pointOf, positionOf } from './positions.js';

export const GONE = 'SIMULATED_HISTORY_GONE';
export const FOREIGN = 'SIMULATED_OFFSET_FOREIGN';
export const FORKED = 'SIMULATED_TIMELINE';
export const UNAVAILABLE = 'SIMULATED_UNAVAILABLE';

const GAPS: Readonly<Record<string, GapKind>> = {
  [GONE]: 'lost',
  [FOREIGN]: 'unusable',
  [FORKED]: 'unusable',
};

export function gapOf(error: unknown): GapKind | null {
  return error instanceof StrandlineError ? (GAPS[String(error.code)] ?? null) : null;
}

export function sourceError(code: string, problem: string): StrandlineError {
  return new StrandlineError(code, problem, 'See the runbook.', { transient: code === UNAVAILABLE });
}

/** The last event that a stream has handed over. An offset that an operator has set does not say. */
export function lastEventOf({ identity, watermark }: OffsetSeed): number {
  return pointOf(identity['lastEvent'] ?? watermark);
}

/** The point after which the log continues an offset: its watermark, or a fork that has discarded no event. */
export function resumePoint(database: Database, pipeline: string, saved: OffsetSeed): number {
  const { identity, watermark } = saved;
  if (identity['system'] !== String(database.system))
    throw sourceError(FOREIGN, `The position ${watermark} belongs to another cluster.`);
  const fork = database.forkOf(Number(identity['timeline']));
  if (lastEventOf(saved) > fork)
    throw sourceError(FORKED, `Events were read beyond ${positionOf(fork)}, where the log has forked.`);
  const point = Math.min(fork, pointOf(watermark));
  if (point > database.end)
    throw sourceError(FORKED, `The position ${watermark} is past the end of the log.`);
  if (point < (database.earliest(pipeline) ?? Infinity))
    throw sourceError(GONE, `The log no longer has what follows ${watermark}.`);
  return point;
}

export function relate(database: Database, saved: OffsetSeed): LogRelation {
  if (saved.identity['system'] !== String(database.system)) return { kind: 'unrelated' };
  const fork = database.forkOf(Number(saved.identity['timeline']));
  const read = Math.max(lastEventOf(saved), pointOf(saved.watermark));
  // Postgres reports every promotion, and MySQL only one that has discarded something.
  const isReported = 'server' in saved.identity ? read > fork : fork < Infinity;
  return isReported ? { kind: 'forked', at: positionOf(fork) } : { kind: 'same' };
}
