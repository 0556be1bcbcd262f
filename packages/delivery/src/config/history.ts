import type { Duration, HistorySettings } from '@strandline/core';
import { duration } from '@strandline/core/schemas';
import { z } from 'zod';
import type { CompleteHistory } from '../support/complete-ports.js';

/** Records every event in the `deadLetters` database, so that it can be replayed after the log is gone. */
export interface HistoryOptions {
  /** How long an event stays replayable, from when it was recorded. At least 1 s. Default: 7 days. */
  readonly retention?: Duration;
  /**
   * Also keeps payloads, types, headers and mapped columns, which a replay otherwise reads from the row. Needed when outbox
   * rows are deleted or updated within the retention, and when there is no outbox table. Default false.
   */
  readonly payloads?: boolean;
}

export interface HistoryConfig extends HistorySettings {
  readonly store: CompleteHistory;
}

const DAY = 86_400_000;

export const historySchema = z.strictObject({
  retention: duration(
    z
      .int()
      .min(1_000, 'must be at least 1000 (milliseconds)')
      .max(36_500 * DAY, 'must be at most 100 years, in milliseconds'),
  ).default(7 * DAY),
  payloads: z.boolean().default(false),
});
