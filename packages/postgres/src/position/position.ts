import type { Position } from '@strandline/core';
import { parseSnapshotPosition, parsingOnce, type SnapshotPosition } from '@strandline/source-kit';
import { PostgresSourceError } from '../config/errors.js';
import { formatLsn, parseLsn, type Lsn } from './lsn.js';

/**
 * Positions of this source, as text:
 *
 *     16/B374D848:3          the 3rd watched row of the transaction whose commit record starts at 16/B374D848
 *     16/B374D900:0          everything that committed before 16/B374D900
 *     snapshot:start         nothing of the start snapshot yet
 *     snapshot:["7","42"]    the row of the start snapshot with these order values
 *
 * A commit record starts at or after the end of the one before it, so (start of the commit record, ordinal)
 * grows in commit order. A row's own LSN does not, nor does an id: neither is part of a position.
 */
type PostgresPosition =
  | { readonly kind: 'log'; readonly lsn: Lsn; readonly ordinal: number }
  | SnapshotPosition;

export function logPosition(lsn: Lsn, ordinal: number): Position {
  return rowPosition(formatLsn(lsn), ordinal);
}

/** @param lsn as `formatLsn` prints it */
export function rowPosition(lsn: string, ordinal: number): Position {
  return `${lsn}:${String(ordinal)}`;
}

/** Reads a position; throws `PG_POSITION` for text that this source did not write. */
export function parsePosition(text: Position): PostgresPosition {
  const snapshot = parseSnapshotPosition(text);
  if (snapshot !== null) return snapshot;
  const colon = text.lastIndexOf(':');
  const lsn = parseLsn(text.slice(0, colon));
  const ordinal = /^\d+$/.test(text.slice(colon + 1)) ? Number(text.slice(colon + 1)) : NaN;
  if (colon < 0 || lsn === null || !Number.isSafeInteger(ordinal)) {
    throw new PostgresSourceError(
      'PG_POSITION',
      `${JSON.stringify(text)} is not a Postgres position.`,
      'Write a position such as 16/B374D848:3. If this value came from the saved ' +
        'offset, check that no other source uses the same pipeline name.',
    );
  }
  return { kind: 'log', lsn, ordinal };
}

/** The LSN and ordinal of a position. One in the start snapshot precedes the whole log. */
export function logPoint(position: Position): { readonly lsn: Lsn; readonly ordinal: number } {
  const parsed = parsePosition(position);
  return parsed.kind === 'log' ? parsed : { lsn: 0n, ordinal: 0 };
}

/** Every transaction that was read up to this position, wholly or partly, has its commit record start before this LSN. */
export function readBound(position: Position): Lsn {
  const { lsn, ordinal } = logPoint(position);
  return ordinal === 0 ? lsn : lsn + 1n;
}

const [parseLeft, parseRight] = [parsingOnce(parsePosition), parsingOnce(parsePosition)];

/**
 * Orders two positions. The start snapshot comes before the log.
 *
 * @param inSnapshot orders two snapshot positions. That needs the server's collation, so only the snapshot's reader
 *   can.
 */
export function comparePositions(
  a: Position,
  b: Position,
  inSnapshot: (a: Position, b: Position) => number = () => 0,
): number {
  const left = parseLeft(a);
  const right = parseRight(b);
  if (left.kind === 'log' && right.kind === 'log') return compareLog(left, right);
  if (left.kind !== right.kind) return left.kind === 'snapshot' ? -1 : 1;
  return inSnapshot(a, b);
}

/** Bytes of WAL from `a` to `b`, or 0 if `b` is earlier. Null if either is in the start snapshot. */
export function bytesBetween(a: Position, b: Position): number | null {
  const from = parsePosition(a);
  const to = parsePosition(b);
  if (from.kind !== 'log' || to.kind !== 'log') return null;
  return to.lsn > from.lsn ? Number(to.lsn - from.lsn) : 0;
}

export function compareLog(
  a: { readonly lsn: Lsn; readonly ordinal: number },
  b: { readonly lsn: Lsn; readonly ordinal: number },
): number {
  if (a.lsn !== b.lsn) return a.lsn < b.lsn ? -1 : 1;
  return a.ordinal - b.ordinal;
}
