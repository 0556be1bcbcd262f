import type { OffsetChange, OffsetSeed } from '../offsets/offset.js';
import type { Position } from '../../position.js';

/**
 * Why a log does not continue an offset.
 *
 * - `lost`: the part after the offset is gone, as with a dropped slot or a purged binlog.
 * - `unusable`: there is a log, but it is another server's, or it lacks rows. Giving it up is an operator's decision.
 */
export type GapKind = 'lost' | 'unusable';

/** How a log relates to the one that a position was read from, whether or not that part is still retained. */
export type LogRelation =
  /** Everything that was read is in this log's past. */
  | { readonly kind: 'same' }
  /** A failover or a restore discarded what followed `at`. Earlier positions are valid; later ones may be used again. */
  | { readonly kind: 'forked'; readonly at: Position }
  /** Another cluster, a reset binlog, or a restore to an unknown point: no position is known to be valid. */
  | { readonly kind: 'unrelated' };

/**
 * A log that was kept for the pipeline when its server got another identity, as a slot is by `pg_upgrade`. On the offset's own server,
 * it is the part behind the last gap.
 */
export interface KeptLog {
  /** Where it can be read from. */
  readonly resume: OffsetChange;
  /** It has every event after the saved offset. Otherwise it may begin later. */
  readonly isComplete: boolean;
  /** The offset belongs to this server. */
  readonly isBehindGap?: boolean;
}

/** Held while one process plans a repair. The server releases it when that process dies or stops responding. */
export interface RepairLock {
  /** Asks the server. Never rejects. */
  isHeld(): Promise<boolean>;
  release(): Promise<void>;
}

/** What `verify` needs from a source to continue after a gap. */
export interface LogRecovery {
  /** For an error of this source's `reader` or stream; null if it is not about a gap. */
  gapOf(error: unknown): GapKind | null;
  /** Changes nothing, and needs neither the slot nor a free one. Absent if the source's log is never replaced. */
  relate?(saved: OffsetSeed): Promise<LogRelation>;
  /**
   * Whether the offset was saved on another server or timeline, and the server does not guarantee that its log continues there.
   * A pipeline with a history then compares the table with the log before it delivers. Changes nothing.
   */
  isUnproven?(saved: OffsetSeed): Promise<boolean>;
  /** Null if there is none. Changes nothing, and throws as `reader` does. */
  findKeptLog?(saved: OffsetChange): Promise<KeptLog | null>;
  /** Waits for the pipeline's repair lock. Without it, concurrent repairs can make each other start over. */
  lock?(): Promise<RepairLock>;
  /**
   * Gives up the old log and returns a position from which everything that commits later can be read. On Postgres this
   * replaces the slot. No process may own the log meanwhile.
   */
  restart(): Promise<OffsetSeed>;
  /** Frees what `restart` has created, for a repair that is refused after all. */
  undoRestart?(): Promise<void>;
}
