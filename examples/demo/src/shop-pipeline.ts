import {
  deadLetters,
  definePipeline,
  fileOffsets,
  inbox,
  kafka,
  mysql,
  postgres,
  redisOffsets,
  relayKafka,
  type DeadLetterStore,
  type OffsetStore,
  type Pipeline,
  type PipelineOptions,
  type Source,
} from 'strandline';
import { PostgresShop } from './database/postgres-shop.js';
import type { ShopDatabase } from './database/shop-database.js';
import { provenanceOf, RELAY_RUN } from './kafka/provenance.js';
import { shopHandler, type ShopHandlerOptions } from './shop-handler.js';
import { HANDLER_TIMEOUT, HandlerFaults } from './handler-faults.js';
import { tracking, trackingName } from './tracking.js';
import type { KafkaRole, WorkerSettings } from './worker-messages.js';

const OUTBOX = { table: 'outbox', id: 'id', key: 'order_id', type: 'type', payload: 'payload' };
/** A relay only waits for the brokers, and concurrent records are sent in one batch. */
const RELAY_CONCURRENCY = 1_000;

/** The config as a user of Strandline would write it. With `--keep`, a second consumer joins the one that reads the log. */
export function shopPipelines(settings: WorkerSettings, shop: ShopDatabase): [Pipeline, ...Pipeline[]] {
  const first = shopPipeline(settings, shop);
  if (!settings.stays || settings.kafka?.role === 'consumer') return [first];
  const second = definePipeline({
    name: trackingName(first.name),
    source: sourceOf(settings),
    offsets: offsetsOf(settings),
    startFrom: { pipeline: first.name, at: 'earliest', fromTable: true },
    ...tracking(shop),
  });
  return [first, second];
}

function shopPipeline(settings: WorkerSettings, shop: ShopDatabase): Pipeline {
  const { kafka: kafkaRole } = settings;
  if (settings.survivesFailover === true && shop instanceof PostgresShop) return withRepair(settings, shop);
  if (kafkaRole === null) return fromLog(settings, shop);
  return kafkaRole.role === 'relay' ? relay(settings, kafkaRole) : fromTopic(settings, kafkaRole, shop);
}

function fromLog(settings: WorkerSettings, shop: ShopDatabase): Pipeline {
  const provenance = { run: settings.run, via: null };
  return definePipeline({
    source: sourceOf(settings),
    ...handling(settings, { shop, provenanceOf: () => () => provenance }),
  });
}

/** Events that were in flight at a failover are delivered again. The inbox skips those whose effect had committed. */
function withRepair(settings: WorkerSettings, shop: PostgresShop): Pipeline {
  const { pipeline: name, run } = settings;
  return definePipeline({
    name,
    source: sourceOf(settings),
    offsets: offsetsOf(settings),
    onGap: 'repair',
    handle: inbox(shop.pool, (transaction, { key, id }, { attempt }) =>
      shop.recordHandled({ key, id, run, attempt, alone: true, via: null }, transaction),
    ),
  });
}

function relay(settings: WorkerSettings, { brokers, topic }: KafkaRole): Pipeline {
  return definePipeline({
    name: settings.pipeline,
    source: sourceOf(settings),
    offsets: offsetsOf(settings),
    concurrency: RELAY_CONCURRENCY,
    handle: relayKafka({ brokers, topic, headers: () => ({ [RELAY_RUN]: String(settings.run) }) }),
  });
}

function fromTopic(settings: WorkerSettings, kafkaRole: KafkaRole, shop: ShopDatabase): Pipeline {
  const { brokers, topic, session } = kafkaRole;
  const pipeline: Pipeline = definePipeline({
    source: kafka({ brokers, topic, sessionTimeout: session }),
    // A topic has no database for the SQL store.
    deadLetters: deadLettersOf(settings),
    ...handling(settings, {
      shop,
      provenanceOf: (event) => provenanceOf(event, pipeline.status(), settings.name),
    }),
  });
  return pipeline;
}

function handling(
  settings: WorkerSettings,
  options: Omit<ShopHandlerOptions, 'faults'>,
): Omit<PipelineOptions, 'source'> {
  const faults = settings.stays ? new HandlerFaults() : null;
  return {
    name: settings.pipeline,
    offsets: offsetsOf(settings),
    ...(faults === null ? {} : { handlerTimeout: HANDLER_TIMEOUT, retry: { attempts: 100 } }),
    handle: shopHandler({ ...options, faults }),
  };
}

function sourceOf({ database, url }: WorkerSettings): Source {
  if (database !== 'postgres') return mysql({ url, outbox: OUTBOX });
  // Keep an hour of the log for replays.
  return postgres({ url, outbox: OUTBOX, retention: { age: 3_600_000 } });
}

function deadLettersOf({ database, url }: WorkerSettings): DeadLetterStore {
  return deadLetters(database === 'postgres' ? { postgres: { url } } : { mysql: { url } });
}

function offsetsOf({ redisUrl, offsetsDirectory }: WorkerSettings): OffsetStore {
  return redisUrl === null ? fileOffsets({ directory: offsetsDirectory }) : redisOffsets({ url: redisUrl });
}
