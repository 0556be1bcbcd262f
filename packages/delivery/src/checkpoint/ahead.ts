import type { OffsetChange, Position, PositionRange } from '@strandline/core';
import type { Positions } from '../engine/committer.js';
import { isLogPosition, type Compare } from '../support/position.js';
import { recordsOf, type Records } from '../support/progress.js';

/*
 * An offset's watermark and ranges move only together with a checkpoint. The events that have settled since then are kept
 * in the record `ahead`, with the server that the SQL store was on. A start on that server passes them, and records
 * them in the history as it reads the log again. Another server may lack their dead letters and effects.
 */

/**
 * The record for an offset at `saved`. Null if it cannot hold the progress: a source may number the rows of a table anew
 * at each start.
 */
export function aheadOf(
  server: string | null,
  saved: Positions,
  now: Positions,
  compare: Compare,
  witnesses?: string,
): Records | null {
  if (server === null || !isLogPosition(saved.watermark)) return null;
  const completed = now.watermark === saved.watermark ? now.completed : since(saved.watermark, now, compare);
  return { ahead: { server, completed, ...(witnesses !== undefined && { witnesses }) } };
}

/** The watermark can lie inside a range that an earlier owner has saved, which is then the first one. */
function since(first: Position, { watermark, completed }: Positions, compare: Compare): PositionRange[] {
  const [next, ...rest] = completed;
  return next !== undefined && compare(next.first, watermark) <= 0
    ? [{ first, last: next.last }, ...rest]
    : [{ first, last: watermark }, ...completed];
}

/** The settled ranges of an offset whose checkpoint the SQL store has, when that store is on this server. */
export function rangesOn(
  server: string | null,
  { identity, completed }: OffsetChange,
): readonly PositionRange[] {
  const ahead = recordsOf(identity).ahead;
  return ahead?.server === server ? ahead.completed : completed;
}
