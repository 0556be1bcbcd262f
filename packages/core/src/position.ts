/**
 * A printable position in a log: the transaction's commit position and the row's ordinal within it. It is
 * opaque to everything but the source that created it.
 */
export type Position = string;

/** An inclusive range of settled positions, in log order. */
export interface PositionRange {
  readonly first: Position;
  readonly last: Position;
}
