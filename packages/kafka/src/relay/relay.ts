import { loadTracing } from '@strandline/outbox/internal/trace';
import {
  callRecordOf,
  isKnownOutage,
  originalOf,
  warning,
  type BatchContext,
  type HandlerContext,
  type HandlerParts,
  type OutboxEvent,
  type RemoteClearing,
} from '@strandline/core';
import { sendingHandler } from '@strandline/core/mistakes';
import { publishBatch } from './batch.js';
import { encodedRecord } from './layout.js';
import { validate, type RelayKafkaOptions } from './options.js';
import type { Producer } from './producer/producer.js';
import type { ProducerStatus } from './producer/status.js';

/** The default `concurrency`. An event that waits for the broker costs little, and fewer would make round trips the limit. */
const DEFAULT_CONCURRENCY = 1_000;

const NO_RUN_IDS: RemoteClearing = {
  isDeclared: false,
  remedy:
    'Kafka records have no run id, so a consumer cannot recognize a rebuild. Rebuild in the consumer, from the topic (docs/guides/kafka.md#relaying-to-kafka).',
};

/** The state of one pipeline's producer. */
export interface RelayStatus extends ProducerStatus {
  readonly pipeline: string;
}

/** A handler for single events and for batches. */
export type KafkaRelay = ((
  given: OutboxEvent | readonly OutboxEvent[],
  ctx: HandlerContext,
) => Promise<void>) &
  Required<Omit<HandlerParts, 'resources'>> & {
    /** One entry for each pipeline that has published through this relay since it was last closed. */
    status(): readonly RelayStatus[];
  };

/**
 * A handler that publishes each event to Kafka with its business key, and settles it when all in-sync replicas have it. An
 * event fails only if it was certainly not written. When the outcome is unknown, it is resent idempotently.
 *
 * @throws RelayError `RELAY_CONFIG`. The handler rejects with `RELAY_…`.
 */
export function relayKafka(options: RelayKafkaOptions): KafkaRelay {
  const valid = validate(options);
  const producers = new Map<string, Producer>();
  /**
   * Events that were published before their one-key batch threw. The retry includes them, but they are not sent again.
   */
  const written = new WeakSet<OutboxEvent>();
  /** The calls that have passed a part of their one-key batch to this relay. */
  const begun = new WeakSet<object>();
  let hasWarned = false;
  let library: { readonly Producer: typeof Producer } | null = null;

  /**
   * Each pipeline has its own producer, so that the pending requests of one that stops cannot delay another, or the
   * reverse.
   */
  const producerFor = (ctx: HandlerContext, { Producer }: NonNullable<typeof library>): Producer => {
    const { pipeline, replayRun } = ctx;
    if (replayRun?.isRebuild === true && !hasWarned) {
      hasWarned = true;
      ctx.log.warn(
        warning(
          'REPLAY_DESTINATION',
          "Have onReplayStart delete the consumer's records of those ids too, and rebuild again.",
        ),
        'This rebuild only reaches Kafka. A consumer that deduplicates by the header id drops it, and its cleared keys stay empty.',
      );
    }
    const known = producers.get(pipeline);
    if (known !== undefined) return known;
    // `ctx.replay` is false for the pending events of a rebuild.
    const replay = ctx.replay || (replayRun?.rebuilds ?? pipeline) !== pipeline;
    // A replay runs beside its pipeline. With the same transactional id, the two would fence each other.
    const transactionalId =
      replay || valid.transactionalId === false ? null : (valid.transactionalId ?? `strandline-${pipeline}`);
    const producer = new Producer({ ...valid, transactionalId });
    producers.set(pipeline, producer);
    return producer;
  };

  const handleBatch = async (
    producer: Producer,
    batch: readonly OutboxEvent[],
    ctx: HandlerContext & Partial<BatchContext>,
  ): Promise<void> => {
    if (ctx.acrossKeys === true && ctx.fail !== undefined) {
      const failures = await publishBatch(producer, valid, ctx, batch);
      // Events that an outage has held past the timeout keep its error, so that they spend no attempt.
      if (!failures.every(({ error }) => isKnownOutage(error))) ctx.signal.throwIfAborted();
      for (const { event, error } of failures) ctx.fail(event, error);
      return;
    }
    // A retry sends the earlier parts again, so it must not leave out any of a later one: the key would see 1, 2, 3, 1, 2, 4.
    const call = callRecordOf(ctx) ?? {};
    const isFirstPart = !begun.has(call);
    begun.add(call);
    const left = batch.filter((event) => !written.has(originalOf(event)));
    const failures = await publishBatch(producer, valid, ctx, left);
    const [failure] = failures.toSorted((a, b) => left.indexOf(a.event) - left.indexOf(b.event));
    if (failure !== undefined) {
      if (isFirstPart)
        for (const event of left.slice(0, left.indexOf(failure.event))) written.add(originalOf(event));
      throw failure.error;
    }
    for (const event of batch) written.delete(originalOf(event));
  };

  const load = async (): Promise<void> => {
    library ??= await import('./producer/producer.js');
    await loadTracing();
  };

  /** Not an async function: a second promise per event would be a large share of the relay's cost. */
  const handle = (given: OutboxEvent | readonly OutboxEvent[], ctx: HandlerContext): Promise<void> => {
    if (library === null || loadTracing() !== null) return load().then(() => handle(given, ctx));
    const producer = producerFor(ctx, library);
    if (isBatch(given)) return handleBatch(producer, given, ctx);
    return new Promise((resolve, reject) => {
      producer.submit(valid.topicOf(given), [encodedRecord(given, valid)], ctx, resolve, reject);
    });
  };

  return Object.assign(sendingHandler(handle, NO_RUN_IDS), {
    concurrency: DEFAULT_CONCURRENCY,
    // Loads the client library at start-up, so that the first events do not wait for it.
    open: load,
    diagnose: async (request: Parameters<NonNullable<HandlerParts['diagnose']>>[0]) =>
      (await import('./diagnose.js')).diagnose(valid, request.signal),
    close: () => {
      for (const [pipeline, producer] of producers) {
        // A busy producer belongs to another pipeline that shares this handler.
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
