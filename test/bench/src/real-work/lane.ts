import type { OffsetsSettings } from '../readers/pipeline-parts.js';
import type { ReaderSettings } from '../readers/reading.js';
import type { Poison } from './poison.js';

/** The handler of a whole pipeline, with default settings. */
export type PipelineLane =
  | { readonly kind: 'no-op' | 'no-op batches' | 'inbox' }
  | { readonly kind: 'batchInbox'; readonly poison?: Poison }
  | { readonly kind: 'webhook' | 'webhookBatch'; readonly receiver: string };

/** The same pipeline, with the whole backlog in the dead-letter table. */
export interface ReleaseLane {
  readonly kind: 'release';
  readonly of: PipelineLane;
}

/** The same SQL with no log and no pipeline. */
export type BareLane = { readonly kind: 'bulk'; readonly connections: number } | { readonly kind: 'loop' };

export interface QueueLane {
  readonly kind: 'queue';
  readonly queue: 'graphile-worker' | 'pg-boss';
}

/** One way to do the work of a backlog. */
export type Lane = PipelineLane | ReleaseLane | BareLane | QueueLane;

export interface RealWorkSettings extends ReaderSettings {
  readonly offsets: OffsetsSettings;
  readonly lane: Lane;
}

/** Events in one statement: the default size of a batch across keys. */
export const BATCH = 500;
