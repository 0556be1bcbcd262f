import type { Position, SourceIdentity } from '@strandline/core';
import type { Lsn } from '../position/lsn.js';

/** A position up to which the stream is known to be complete, and from which it is about to be read. */
export interface Checkpoint {
  /** What was recorded about the server at that position. Fields that were not recorded are absent. */
  readonly identity: SourceIdentity;
  readonly position: Position;
  /** Where streaming resumes. For a position in the start snapshot this is the slot's consistent point. */
  readonly lsn: Lsn;
  /** The end of the last completed range above the position, if there is one. */
  readonly furthest?: Position | undefined;
}

/** Who is reading. */
export interface Access {
  /** A slot that reaches back to the checkpoint. */
  readonly slot: string;
  /** The owner may decode the slot itself, and can move its watermark back. A reader can do neither. */
  readonly role: 'owner' | 'reader';
  readonly signal: AbortSignal;
}
