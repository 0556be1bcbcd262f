import {
  partOf,
  type DeadLetterStore,
  type DeadLetterLimits,
  type Offset,
  type OffsetChange,
  type Position,
  type UndeliverableEvent,
} from '@strandline/core';
import {
  completeSource,
  deadLetterError,
  partitionOf,
  PipelineError,
  requireProgress,
  type CompleteSource,
  type OperationsContext,
  type PipelineConfig,
} from '@strandline/delivery';
import { cannotSkip, findUndeliverable } from './find-undeliverable.js';

export interface SkipOptions {
  /** Keep the event in the dead-letter table, in the state `skipped`. Default false. */
  readonly deadLetter?: boolean;
  /** Called before anything changes. It throws to cancel. */
  readonly review?: (event: SkippedEvent) => unknown;
}

export interface SkippedEvent {
  /** The event's id, or its position if it has none. */
  readonly id: string;
  readonly position: Position;
  /** The code of the error that it stopped the pipeline with. */
  readonly code: string;
  readonly deadLetter: boolean;
}

export type SkipConfig = Pick<PipelineConfig, 'partitioned' | 'deadLetters' | 'parking'>;

interface SkipPlan {
  readonly event: SkippedEvent;
  /** The name under which the offset is stored: the pipeline's, or a partition's. */
  readonly name: string;
  /** The offset as it is saved in the offset store. */
  readonly offset: Offset | null;
  readonly change: OffsetChange;
  /** Must succeed before the offset changes. Idempotent; does nothing unless a dead letter was asked for. */
  storeDeadLetter(): Promise<void>;
}

/** Plans adding one event to the completed set. The watermark stays, so earlier unsettled events are still delivered. */
export async function planSkip(
  context: OperationsContext,
  config: SkipConfig,
  position: Position,
  deadLetter: boolean,
): Promise<SkipPlan> {
  const store = deadLetter ? config.deadLetters : null;
  if (store === undefined) {
    throw new PipelineError(
      'PIPELINE_CONFIG',
      `The pipeline ${context.name} has no dead-letter table.`,
      'Add deadLetters to its config, or skip the event without keeping it.',
    );
  }
  const { name, source } = logOf(context, config, position);
  const { saved, offset } = await requireProgress({ ...config, name, source, offsets: context.offsets });
  if (offset === null) throw cannotSkip(position, `${name} has no offset`);
  const { event, completed } = await findUndeliverable({ ...context, source }, offset, position);
  return {
    event: { id: event.id, position: event.position, code: event.undeliverable('').code, deadLetter },
    name,
    offset: saved,
    change: { identity: offset.identity, watermark: offset.watermark, completed },
    async storeDeadLetter() {
      if (store !== null) await keep(store, config.parking.limits, name, offset, event);
    },
  };
}

function logOf(
  { name, source }: OperationsContext,
  { partitioned }: SkipConfig,
  position: Position,
): { name: string; source: CompleteSource } {
  if (partitioned === undefined) return { name, source };
  const partition = partitionOf(position);
  if (partition === null) throw cannotSkip(position, 'it is not a partition and offset, such as 3:1042');
  return { name: partOf(name, partition), source: completeSource(partitioned.partition(partition)) };
}

async function keep(
  store: DeadLetterStore,
  limits: DeadLetterLimits,
  pipeline: string,
  { epoch, watermark }: Offset,
  event: UndeliverableEvent,
): Promise<void> {
  const fence = { pipeline, epoch };
  const now = new Date().toISOString();
  const failure = {
    error: deadLetterError(event.undeliverable('')),
    attempts: 0,
    firstFailedAt: now,
    lastFailedAt: now,
    history: [],
  };
  // The table may have been configured only after the pipeline stopped.
  await store.claim(fence, watermark);
  await store.release(fence);
  const result = await store.skip(fence, { event, reason: 'operator', failure }, limits);
  if (result === 'fenced') {
    throw new PipelineError(
      'PIPELINE_OFFSET_MOVED',
      `A newer owner has claimed the dead letters of ${pipeline}, so the event was not skipped.`,
      'Stop all processes of the pipeline, and run the command again.',
    );
  }
  if (result === 'full') {
    throw new PipelineError(
      'PIPELINE_CONTROL',
      `${pipeline} has reached its limit of ${String(limits.inAll)} dead letters, so the event was not skipped.`,
      'Raise parking.limits.inAll or discard dead letters, and run the command again.',
    );
  }
}
