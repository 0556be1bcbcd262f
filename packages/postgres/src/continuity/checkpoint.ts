import type { OffsetSeed, Position, PositionRange, SourceIdentity } from '@strandline/core';
import { parseLsn, type Lsn } from '../position/lsn.js';
import { parsePosition } from '../position/position.js';

/** A position up to which the stream is known to be complete, and from which it is about to be read. */
export interface ContinuityPoint {
  /** The server's identity as recorded at that position. Fields that were not recorded are absent. */
  readonly identity: SourceIdentity;
  readonly position: Position;
  /** Where streaming resumes. For a position in the start snapshot this is the slot's consistent point. */
  readonly lsn: Lsn;
  /** The end of the last completed range above the position, if there is one. */
  readonly furthest?: Position | undefined;
}

/** An offset, or a position with the identity under which it was read. */
export interface SavedPosition extends OffsetSeed {
  readonly completed?: readonly PositionRange[];
}

/** The LSN is 0 for a snapshot position whose identity does not record the snapshot. */
export function checkpointOf({ identity, watermark: position, completed }: SavedPosition): ContinuityPoint {
  const parsed = parsePosition(position);
  const lsn = parsed.kind === 'log' ? parsed.lsn : (parseLsn(identity['snapshotLsn'] ?? '') ?? 0n);
  return { identity, position, lsn, furthest: completed?.at(-1)?.last };
}

/** The slot through which the log is checked, and the caller's role. */
export interface SlotAccess {
  /** A slot that reaches back to the checkpoint. */
  readonly slot: string;
  /** The owner may decode the slot itself, and can move its watermark back. A reader can do neither. */
  readonly role: 'owner' | 'reader';
  readonly signal: AbortSignal;
}
