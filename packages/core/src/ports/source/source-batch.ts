import type { OutboxEvent } from '../../events/event.js';
import type { Position } from '../../position.js';

/** Events in commit order, and the position up to which the log has been read. */
export interface SourceBatch {
  readonly events: readonly OutboxEvent[];
  /**
   * The log has been delivered up to here, including this batch; null inside a transaction. It advances the
   * watermark past transactions and idle periods without events.
   */
  readonly passed: Position | null;
}
