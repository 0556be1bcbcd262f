import type { LogState, Offset, OffsetChange, Position, PositionRange } from '@strandline/core';
import { isLogPosition } from '@strandline/delivery';
import { tryCompare } from './locate.js';

/** The effect of changing an offset. */
export interface OffsetMove {
  /** The current watermark; null if the pipeline has no offset. */
  readonly from: Position | null;
  /** The new watermark; null if the offset is removed, so that the pipeline starts like a new one. */
  readonly to: Position | null;
  /**
   * `back`: everything after the new position is redelivered. `forward`: unhandled events in between are
   * skipped. `none`: no change. Null if there is no offset, or it belongs to another log.
   */
  readonly direction: 'back' | 'forward' | 'none' | null;
  /** Bytes of log between the two positions; null if unknown. */
  readonly bytes: number | null;
  /** Present if the SQL store was lost. The change gives up its dead letters, which the offset has passed. */
  readonly givesUpDeadLetters?: true;
  /** Set if the server has changed, and no start has checked its log. Rows that it omits may be skipped too. */
  readonly isLogUnchecked?: true;
  /** Says why a move to a time may skip events that committed after that time. */
  readonly timeWarning?: string;
}

export function moveOf(read: Offset | null, to: OffsetChange | null, state: LogState | null): OffsetMove {
  const move = { from: read?.watermark ?? null, to: to?.watermark ?? null };
  if (read === null || to === null || state === null) return { ...move, direction: null, bytes: null };
  const found = tryCompare(state, to.watermark, read.watermark);
  if (found === null) return { ...move, direction: null, bytes: null };
  const direction = found === 0 ? 'none' : found < 0 ? 'back' : 'forward';
  return { ...move, direction, bytes: bytesBetween(read.watermark, to.watermark, state) };
}

/**
 * The completed ranges that remain when the watermark is set to a position. A move forward keeps those above it, which
 * need not be handled again. A move back keeps none, because the operator wants them redelivered. Nor does a move out of a
 * snapshot or repair: a range that begins among its rows would cover the log from the new position on.
 */
export function completedAbove(
  read: Offset | null,
  position: Position,
  state: LogState,
): readonly PositionRange[] {
  if (read === null || !isLogPosition(read.watermark)) return [];
  const moved = tryCompare(state, position, read.watermark);
  if (moved === null || moved < 0) return [];
  return read.completed.filter(({ last }) => (tryCompare(state, last, position) ?? 0) > 0);
}

function bytesBetween(a: Position, b: Position, state: LogState): number | null {
  const [first, second] = [state.bytesBehind(a), state.bytesBehind(b)];
  return first === null || second === null ? null : Math.abs(first - second);
}
