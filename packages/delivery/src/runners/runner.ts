import type { Logger, PipelineOffsets } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import type { Session } from '../session/session.js';
import type { InstanceDetails } from '../status/instance-details.js';
import type { RunnerStatus } from '../status/status.js';
import type { HandledEvents } from '../support/handled-events.js';
import type { Totals } from '../telemetry/counters.js';
import type { Happenings } from '../telemetry/happenings.js';
import type { Lifecycle } from './lifecycle.js';
import type { Recovery } from './recovery.js';

export interface RunnerOptions {
  readonly config: PipelineConfig;
  readonly log: Logger;
  readonly lifecycle: Lifecycle;
  readonly happenings: Happenings;
  readonly recovery: Pick<Recovery, 'forRunner'>;
  /** See `SessionOptions`. */
  readonly onReplayHold?: (() => void) | undefined;
  /** Absent if nobody can wait for an event. */
  readonly handled?: HandledEvents | undefined;
}

/** Acquires ownership and runs sessions. It hides from the layers above whether the source has partitions. */
export interface Runner {
  /** The store in which the pipeline appears to have a single offset. */
  readonly offsets: PipelineOffsets;
  /** The highest epoch claimed; null before the first claim. */
  readonly epoch: number | null;
  /** Runs until the lifecycle's signal aborts, then drains. */
  run(): Promise<void>;
  /** The sessions in progress in this process, in partition order. */
  sessions(): readonly Session[];
  /** The stored name of each of the pipeline's logs, whichever process owns it. */
  storedNames(): Promise<readonly string[]>;
  status(): RunnerStatus;
  details(): InstanceDetails;
  totals(): Totals;
}
