import type { OffsetsSettings } from '../readers/pipeline-parts.js';
import type { ReaderSettings } from '../readers/reading.js';

/** The handler of a whole pipeline. */
export type PipelineLane =
  | { readonly kind: 'inbox' | 'batchInbox' }
  | { readonly kind: 'webhook' | 'webhookBatch'; readonly receiver: string }
  | { readonly kind: 'relay'; readonly brokers: readonly string[]; readonly topic: string }
  | BrokerLane;

/** A relay to SQS, RabbitMQ, NATS or Pub/Sub. */
export interface BrokerLane {
  readonly kind: 'broker';
  readonly factory: 'relaySqs' | 'relayRabbitmq' | 'relayNats' | 'relayPubsub';
  readonly options: Readonly<Record<string, unknown>>;
}

/** A job queue that does the `work` of one of our handlers. */
export type QueueLane = { readonly kind: 'queue'; readonly queue: 'graphile-worker' | 'pg-boss' } & (
  | { readonly work: 'batchInbox' }
  | { readonly work: 'webhook' | 'webhookBatch'; readonly receiver: string }
);

/** One way to do the work of a backlog. */
export type Lane = (PipelineLane | QueueLane) & {
  /** MB of V8's old generation. */
  readonly heapLimit?: number;
};

export interface RealWorkSettings extends ReaderSettings {
  readonly offsets: OffsetsSettings;
  readonly lane: Lane;
}

export const EVENTS_PER_KEY = 4;

/** It signs the webhooks. */
export const WEBHOOK_KEY = Buffer.alloc(32, 7);

/** Events in one statement: the default size of a batch across keys. */
export const BATCH = 500;
