import type { FilePosition, LogPoint } from './position.js';

/** Where a transaction starts in the log. */
export interface GroupStart {
  /** Empty without GTIDs. */
  readonly gtid: string;
  readonly at: FilePosition;
}

/** The rows that were rolled back to a savepoint, as ranges [from, to) of indexes among all rows of the transaction. */
export type Dropped = readonly (readonly [number, number])[];

/** The known outcome of a transaction that is read a second time. */
export interface KnownOutcome {
  readonly group: GroupStart;
  readonly dropped: Dropped;
  /** Unix milliseconds. MariaDB logs it only after the rows. */
  readonly committedAt: number;
  /** Set for a prepared XA transaction. */
  readonly decision: Decision | null;
}

/** The XA COMMIT of a prepared transaction. */
export interface Decision {
  readonly group: GroupStart;
  readonly executed: string;
  readonly timestamp: number;
  readonly committedAt: number;
  /** Where reading must resume while its rows are being delivered. */
  readonly from: LogPoint;
  /** The end of the XA COMMIT. */
  readonly end: FilePosition;
  /** The dump to start after the transaction's rows have been delivered. */
  readonly next: DumpPlan;
  /** Where reading must resume afterwards, if that is an earlier point. */
  readonly later: LogPoint | null;
}

/** Where a dump starts, and which part of it has already been delivered. */
export interface DumpPlan {
  readonly start: LogPoint;
  /** Nothing is delivered before this transaction, whose rows are delivered as they arrive. */
  readonly proven: KnownOutcome | null;
  /** Nothing is delivered up to and including this transaction. */
  readonly skipThrough: GroupStart | null;
}

export function isSame(a: GroupStart, b: GroupStart): boolean {
  if (a.gtid !== '' || b.gtid !== '') return a.gtid === b.gtid;
  return a.at.file === b.at.file && a.at.offset === b.at.offset;
}

/** A copy without other fields, so that the transaction's rows are not retained. */
export function groupStartOf({ gtid, at }: GroupStart): GroupStart {
  return { gtid, at };
}
