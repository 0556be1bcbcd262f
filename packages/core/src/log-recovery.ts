import type { OffsetSeed } from './offset.js';

/**
 * Why a log does not continue an offset.
 *
 * - `lost`: the part after the offset is gone, as with a dropped slot or a purged binlog.
 * - `unusable`: there is a log, but it is another server's, or it lacks rows. Giving it up is an operator's decision.
 */
export type GapKind = 'lost' | 'unusable';

/** What `verify` needs from a source to continue after a gap. */
export interface LogRecovery {
  /** For an error of this source's `reader`; null if it is not about a gap. */
  gapOf(error: unknown): GapKind | null;
  /**
   * Gives up the old log and returns a position from which everything that commits later can be read. On Postgres this
   * replaces the slot. No process may own the log meanwhile.
   */
  restart(): Promise<OffsetSeed>;
}
