import type { HandlerContext, HandlerParts, OutboxEvent } from '@strandline/core';
import { loadTracing, tracingIsNew } from './active-trace.js';
import { validate, type RelayKafkaOptions } from './options.js';
import { measuredRecord, partsOf } from './parts.js';
import type { Producer } from './producer/producer.js';
import type { ProducerStatus } from './producer/status.js';

/** Keys that a pipeline runs at once unless its user says how many: its events wait for answers together, and cost little meanwhile. */
const AT_ONCE = 1_000;

/** What a relay does at the moment. */
export interface RelayStatus extends ProducerStatus {
  readonly pipeline: string;
}

/** A handler, for events one by one and for those of `batch` alike. */
export type KafkaRelay = ((
  given: OutboxEvent | readonly OutboxEvent[],
  ctx: HandlerContext,
) => Promise<void>) &
  Required<Omit<HandlerParts, 'resources'>> & {
    /** Of each pipeline that it has published for since it was closed last. */
    status(): readonly RelayStatus[];
  };

/**
 * A handler that publishes each event to Kafka, keyed by its business key, and is done when all replicas in sync have it. What the
 * broker certainly has not taken fails; what it may have taken is sent again, by the same sequence number, until that is known.
 *
 * @throws RelayError `RELAY_CONFIG`; the handler rejects with `RELAY_…`.
 */
export function relayKafka(options: RelayKafkaOptions): KafkaRelay {
  const valid = validate(options);
  const producers = new Map<string, Producer>();
  /** Of batches of which a later event has failed: these are written. */
  const written = new WeakSet<OutboxEvent>();
  let library: { readonly Producer: typeof Producer } | null = null;

  /** Each pipeline has one of its own: what it still has under way when it stops must not hold up, or be held by, another's. */
  const producerFor = (
    { pipeline, replay }: HandlerContext,
    { Producer }: NonNullable<typeof library>,
  ): Producer => {
    const known = producers.get(pipeline);
    if (known !== undefined) return known;
    // A replay is no successor: under the pipeline's id the two would refuse each other's records.
    const transactionalId =
      replay || valid.transactionalId === false ? null : (valid.transactionalId ?? `strandline-${pipeline}`);
    const producer = new Producer({ ...valid, transactionalId });
    producers.set(pipeline, producer);
    return producer;
  };

  const publishBatch = async (
    producer: Producer,
    batch: readonly OutboxEvent[],
    ctx: HandlerContext,
  ): Promise<void> => {
    const left = batch.filter((event) => !written.has(event));
    for (const { topic, key, records, events } of partsOf(left, valid)) {
      const progress = { written: 0 };
      try {
        await producer.send(topic, key, records, ctx, progress);
      } finally {
        for (const event of events.slice(0, progress.written)) written.add(event);
      }
    }
    for (const event of batch) written.delete(event);
  };

  const load = async (): Promise<void> => {
    library ??= await import('./producer/producer.js');
    if (tracingIsNew()) await loadTracing();
  };

  /** One promise for an event: a second one would be a good part of what an event costs here. */
  const handle = (given: OutboxEvent | readonly OutboxEvent[], ctx: HandlerContext): Promise<void> => {
    if (library === null || tracingIsNew()) return load().then(() => handle(given, ctx));
    const producer = producerFor(ctx, library);
    if (isBatch(given)) return publishBatch(producer, given, ctx);
    try {
      const record = measuredRecord(given, valid);
      return producer.send(valid.topicOf(given), record.key, [record], ctx);
    } catch (error) {
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- what a rule throws is passed on
      return Promise.reject(error);
    }
  };

  return Object.assign(handle, {
    concurrency: AT_ONCE,
    // The first events need not wait for it.
    open: load,
    diagnose: async (request: Parameters<NonNullable<HandlerParts['diagnose']>>[0]) =>
      (await import('./diagnose.js')).diagnose(valid, request.signal),
    close: () => {
      for (const [pipeline, producer] of producers) {
        // Of another pipeline that has the same handler.
        if (!producer.isIdle) continue;
        producer.close();
        producers.delete(pipeline);
      }
      return Promise.resolve();
    },
    status: () => [...producers].map(([pipeline, producer]) => ({ pipeline, ...producer.status() })),
  });
}

function isBatch(given: OutboxEvent | readonly OutboxEvent[]): given is readonly OutboxEvent[] {
  return Array.isArray(given);
}
