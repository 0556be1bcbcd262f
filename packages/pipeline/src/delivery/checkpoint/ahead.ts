import type { OffsetChange, Position, PositionRange, SourceIdentity } from '@strandline/core';
import { z } from 'zod';
import type { Positions } from '../engine/committer.js';
import { isFromTable, type Compare } from '../history/spans.js';
import { AHEAD_FIELD } from './fields.js';

/*
 * An offset's watermark and ranges move only together with a checkpoint. The events that have settled since then are kept
 * in a field of the identity, with the server that the SQL store was on. A start on that server passes them, and records
 * them in the history as it reads the log again. Another server may lack their dead letters and effects.
 */

const aheadSchema = z.object({
  server: z.string(),
  completed: z.array(z.object({ first: z.string(), last: z.string() })),
});

/**
 * The field for an offset at `saved`. Null if it cannot hold the progress: a source may number the rows of a table anew
 * at each start.
 */
export function aheadField(
  server: string | null,
  saved: Positions,
  now: Positions,
  compare: Compare,
): SourceIdentity | null {
  if (server === null || isFromTable(saved.watermark)) return null;
  const completed = now.watermark === saved.watermark ? now.completed : since(saved.watermark, now, compare);
  return { [AHEAD_FIELD]: JSON.stringify({ server, completed }) };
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
  const ahead = parse(identity[AHEAD_FIELD]);
  return ahead?.server === server ? ahead.completed : completed;
}

function parse(text = 'null'): z.infer<typeof aheadSchema> | undefined {
  try {
    return aheadSchema.safeParse(JSON.parse(text)).data;
  } catch {
    return undefined;
  }
}
