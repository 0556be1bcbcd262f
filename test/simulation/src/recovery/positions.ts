import { SNAPSHOT_PREFIX, type Position } from '@strandline/core';

/** Points between two commits. A point is a position as one number: 1203 is `12/3`, the third row of commit 12. */
export const COMMIT = 100;

/** The point that ends a commit. */
export function endOf(commit: number): number {
  return commit * COMMIT + COMMIT - 1;
}

export function positionOf(point: number): Position {
  return `${String(Math.floor(point / COMMIT))}/${String(point % COMMIT)}`;
}

/** As in the real sources, a row that was read from the table precedes the whole log. */
export function pointOf(position: Position): number {
  if (position.startsWith(SNAPSHOT_PREFIX)) return -1;
  const [commit, ordinal] = position.split('/');
  const point = Number(commit) * COMMIT + Number(ordinal);
  if (Number.isNaN(point)) throw new RangeError(`${position} is not a position of the simulated log`);
  return point;
}

export function compare(a: Position, b: Position): number {
  return pointOf(a) - pointOf(b);
}
