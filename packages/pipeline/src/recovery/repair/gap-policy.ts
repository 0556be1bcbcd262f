import type { Offset, Position, StrandlineError } from '@strandline/core';
import type { SavedProgress } from '../../delivery/checkpoint/progress.js';
import type { RecentEvent } from '../../delivery/history/recorder.js';

export interface ReadEvents {
  /** The offset as that session would have saved it last. */
  readonly offset: Offset;
  /** The list is complete after this position. */
  readonly after: Position;
  /** Without those for which the handler was never called. */
  readonly events: readonly RecentEvent[];
}

/** A runner's response to a gap in its log. It is implemented above the runners, because a repair needs `verify`. */
export interface GapPolicy {
  /** The rows and history entries that the latest comparison has read. */
  readonly compared: number;
  /** Whether the server has changed, and `check` has not passed for it yet. */
  mustCheck(progress: SavedProgress): Promise<boolean>;
  /** Throws `PIPELINE_LOG_INCOMPLETE`, which is a gap, if the table shows that the log does not continue the offset. */
  check(): Promise<void>;
  /** Whether the error is about a gap that `repair` should try. */
  mayRepair(error: StrandlineError): Promise<boolean>;
  /**
   * Resolves when the pipeline should be opened again: with the rows to deliver, or with null if another process has dealt
   * with the gap. Throws a transient error, or the given one with the reason why it was not repaired.
   *
   * @param failedAt the saved offset with which the source failed to open
   */
  repair(error: StrandlineError, failedAt: Offset | null): Promise<number | null>;
  /** The pipeline has continued after a session of this process lost its ownership. Never rejects. */
  continued(read: ReadEvents): Promise<void>;
  /** Adds the known facts about a gap to the error that stops the pipeline. Never rejects. */
  explain(error: StrandlineError, read: ReadEvents | null): Promise<void>;
}
