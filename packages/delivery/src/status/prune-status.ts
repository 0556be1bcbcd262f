import type { HeldBack, Remedy } from '@strandline/core';

/** Why pruning pauses: `replicas` lag, the server is `busy`, or rows or the table are `locked`. */
export type PauseKind = 'replicas' | 'busy' | 'locked';

export interface PrunePause {
  readonly kind: PauseKind;
  readonly why: string;
}

/**
 * The pruner's state:
 *
 * - `idle`: between rounds.
 * - `looking`: scanning for old rows.
 * - `waiting`: waiting for pipelines or slots to settle those rows.
 * - `deleting`: deleting them, unless `paused` is set.
 * - `elsewhere`: another process is pruning this outbox.
 * - `failed`: the last round failed, and the next one retries.
 */
export type PruneState = 'idle' | 'looking' | 'waiting' | 'deleting' | 'elsewhere' | 'failed';

/** A pruner's state, and its counters since it started. */
export interface PruneStatus {
  /** Null until the pruner has found its table. */
  readonly outbox: string | null;
  readonly state: PruneState;
  readonly rowsDeleted: number;
  readonly partitionsDropped: number;
  /** Old rows that are not yet known to be settled by every reader. */
  readonly candidates: number;
  /** The oldest row's time at the end of the last round, ISO 8601 UTC; null if unknown. */
  readonly oldest: string | null;
  /** The pipelines, slots and sessions that block deletion. */
  readonly heldBack: readonly HeldBack[];
  /** Describes the rows that the pruner has tried to delete, and that remain; null if there are none. */
  readonly remaining: string | null;
  /** Why pruning is paused; null if it is not. */
  readonly paused: PrunePause | null;
  /** The number of pauses, by reason. */
  readonly pauses: Readonly<Record<PauseKind, number>>;
  /** The error of the last round. One of Strandline's also has its remedy, with which its message ends. */
  readonly error:
    | (Partial<Remedy> & {
        readonly code: string | null;
        readonly message: string;
        readonly causeCode?: string;
      })
    | null;
  /** When the last round completed, ISO 8601 UTC by this process's clock. */
  readonly finishedAt: string | null;
}
