import type { FilePosition, LogPoint } from './position.js';

/*
 * A _dump_ is one request to the server to stream its binlog from a given point. A _group_ is the binlog's events of
 * one transaction.
 *
 * Only the end of a transaction shows whether it has committed, and which of its rows were rolled back to a savepoint.
 * The `Assembler` therefore holds the rows in memory until then. If there are too many, it discards them, reads on to
 * learn the outcome, and starts another dump that reads the transaction again. A `DumpPlan` tells that dump which rows
 * to deliver.
 *
 * For example, transaction 7 inserts a million rows and commits. The second dump starts just before 7, with 7 as
 * `proven`, and delivers its rows as they arrive.
 *
 * An XA transaction needs a third dump, because its rows are logged at XA PREPARE, and other transactions can lie
 * between that and its XA COMMIT. Suppose that A is too large to hold, and the binlog has:
 *
 *     XA PREPARE A, XA PREPARE B, transaction 8, XA COMMIT A
 *
 * The first dump delivers 8, and ends at A's commit. The second delivers only A's rows. The third starts at B, which is
 * still undecided and whose rows must be held again. It has A's commit as `skipThrough`, so that 8 and A are not
 * delivered twice.
 */

/** Where a transaction starts in the log. */
export interface GroupStart {
  /** Empty without GTIDs. */
  readonly gtid: string;
  readonly at: FilePosition;
}

/** The rows that were rolled back to a savepoint, as ranges [from, to) of indexes among all rows of the transaction. */
export type Dropped = readonly (readonly [number, number])[];

/** What the first reading has found out about a committed transaction that is read a second time. */
export interface KnownOutcome {
  readonly group: GroupStart;
  readonly dropped: Dropped;
  /**
   * The commit time, in Unix milliseconds. It comes from the first reading, because MariaDB logs it only after the
   * rows.
   */
  readonly committedAt: number;
  /** Null unless this is a prepared XA transaction, whose commit is a separate group. */
  readonly decision: Decision | null;
}

/** The XA COMMIT of a prepared transaction. The transaction's events get their positions from it. */
export interface Decision {
  readonly group: GroupStart;
  /** The set of GTIDs that precede the XA COMMIT. Empty without GTIDs. */
  readonly executed: string;
  readonly timestamp: number;
  readonly committedAt: number;
  /**
   * Where a restart must begin reading while the transaction's rows are being delivered: at the oldest XA transaction
   * that was undecided before this commit, which may be this one.
   */
  readonly from: LogPoint;
  /** The end of the XA COMMIT. */
  readonly end: FilePosition;
  /** The dump to start after the transaction's rows have been delivered. */
  readonly next: DumpPlan;
  /**
   * Where a restart must begin reading once the rows are delivered: at the oldest XA transaction that is still
   * undecided. Null if there is none, so that reading continues after the XA COMMIT.
   */
  readonly later: LogPoint | null;
}

/** Where a dump starts, and which part of it has already been delivered. */
export interface DumpPlan {
  readonly start: LogPoint;
  /**
   * The committed transaction that this dump reads again. Earlier transactions are not delivered. Its own rows are
   * delivered as they arrive, without being held.
   */
  readonly proven: KnownOutcome | null;
  /** Nothing is delivered up to and including this transaction. */
  readonly skipThrough: GroupStart | null;
}

/** Whether both are the same transaction. Files and offsets are compared only if neither has a GTID. */
export function isSame(a: GroupStart, b: GroupStart): boolean {
  if (a.gtid !== '' || b.gtid !== '') return a.gtid === b.gtid;
  return a.at.file === b.at.file && a.at.offset === b.at.offset;
}

/** A copy without other fields, so that the transaction's rows are not retained. */
export function groupStartOf({ gtid, at }: GroupStart): GroupStart {
  return { gtid, at };
}
