import pg from 'pg';
import * as strandline from 'strandline';
import { withDefaults } from '../../../packages/delivery/src/config/defaults.js';
import { parseOptions } from '../../../packages/delivery/src/config/schema.js';
import { hangTimeoutOf } from '../../../packages/delivery/src/config/threads.js';
import { configure } from '../../../packages/delivery/src/configure.js';
import { validate as parseInbox } from '../../../packages/handlers/src/inbox/common/options.js';
import { snsSchema } from '../../../packages/handlers/src/relay/aws/sns.js';
import { sqsSchema } from '../../../packages/handlers/src/relay/aws/sqs.js';
import { validate as parseNats } from '../../../packages/handlers/src/relay/nats/options.js';
import { validate as parsePubsub } from '../../../packages/handlers/src/relay/pubsub/options.js';
import { validate as parseRabbitmq } from '../../../packages/handlers/src/relay/rabbitmq/options.js';
import { validate as parseWebhook, validateBatch } from '../../../packages/handlers/src/webhook/options.js';
import { validate as parseRelayKafka } from '../../../packages/kafka/src/relay/options.js';
import { parseKafkaOptions } from '../../../packages/kafka/src/source/config.js';
import { parseMysqlOptions } from '../../../packages/mysql/src/config/config.js';
import { validDdl, validPartitions } from '../../../packages/outbox/src/ddl-options.js';
import { validate as parseInsert } from '../../../packages/outbox/src/options.js';
import { parsePostgresOptions } from '../../../packages/postgres/src/config/config.js';
import { validate as parseRedis } from '../../../packages/stores/src/redis/validate.js';
import { validate as parseStore } from '../../../packages/stores/src/sql/database/options.js';
import { parseTracingOptions } from '../../../packages/telemetry/src/tracing/options.js';

export type Options = Readonly<Record<string, unknown>>;

/** A function that takes options. Nothing here connects to a server. */
export interface Subject {
  /** The sections of the reference that list its options. */
  readonly sections: readonly string[];
  /** Valid options, by a name for the tests. Together they turn on every group of options. */
  readonly bases: Readonly<Record<string, Options>>;
  /** Returns all that the code behind the function gets to see of its options. */
  readonly parse: (options: Options) => unknown;
  /** The function itself. */
  readonly create?: ((options: never) => unknown) | undefined;
}

/** Sections that are not tested: the arguments of one call, the servers for operators, and options that other sections take. */
export const UNTESTED: readonly string[] = [
  'route and routeEffect',
  'memoryOffsets',
  'Broker relays',
  'startAdmin',
  'mountAdmin',
  'prometheusMetrics',
  'openTelemetryMetrics',
  ...['replay', 'rebuild', 'tail', 'waitFor', 'verify', 'repair', 'prune', 'erase', 'destroy'].map(
    (name) => `pipeline.${name}`,
  ),
  'emitEvent',
];

const outbox = { table: 'outbox', id: 'id', key: 'key' };
const onPostgres = { url: 'postgres://shop@127.0.0.1/shop', outbox };
const toReceiver = { url: 'http://127.0.0.1/events', secret: null };
const brokers = ['127.0.0.1:9092'];
const pipeline = {
  name: 'orders',
  source: strandline.postgres(onPostgres),
  offsets: strandline.memoryOffsets(),
  handle: (): void => undefined,
};

/** `configure` keeps the options, as the `this` of a handler, so what it builds is compared too. */
export function parsePipeline(options: never): unknown {
  const { threads, ...rest } = parseOptions(withDefaults(options));
  return {
    ...rest,
    built: configure(options),
    threads: threads && { ...threads, hangTimeout: hangTimeoutOf(threads, rest.handlerTimeout) },
  };
}

function subject(
  sections: readonly string[],
  parse: (options: never) => unknown,
  create: Subject['create'],
  alone: Options,
  others: Subject['bases'] = {},
): Subject {
  return { sections, parse: parse as Subject['parse'], create, bases: { alone, ...others } };
}

function relay(name: keyof typeof strandline, parse: (options: never) => unknown, alone: Options): Subject {
  return subject([name], parse, strandline[name] as Subject['create'], alone);
}

export const SUBJECTS: Readonly<Record<string, Subject>> = {
  definePipeline: subject(['definePipeline'], parsePipeline, undefined, pipeline, {
    'with groups, pruning and startFrom': {
      ...pipeline,
      groups: { by: 'table' },
      prune: { keep: '7 days' },
      startFrom: { pipeline: 'mail', at: 'earliest' },
    },
    'with batches across keys': { ...pipeline, batch: { across: 'keys' } },
    'with threads': { ...pipeline, threads: { count: 2 }, handle: new URL(import.meta.url) },
  }),
  postgres: subject(['postgres', 'outbox'], parsePostgresOptions, strandline.postgres, onPostgres, {
    'with messages': { ...onPostgres, messages: { prefix: 'shop' }, retention: { age: '1h' } },
  }),
  mysql: subject(['mysql', 'outbox'], parseMysqlOptions, strandline.mysql, {
    url: 'mysql://shop@127.0.0.1/shop',
    outbox,
  }),
  kafka: subject(['kafka'], parseKafkaOptions, strandline.kafka, { brokers, topic: 'orders' }),
  redisOffsets: subject(['redisOffsets'], parseRedis, strandline.redisOffsets, { url: 'redis://127.0.0.1' }),
  fileOffsets: subject(['fileOffsets'], strandline.fileOffsets, undefined, { directory: 'offsets' }),
  deadLetters: subject(['deadLetters'], parseStore, strandline.deadLetters, {
    postgres: { url: onPostgres.url },
  }),
  inbox: subject(
    ['inbox and batchInbox'],
    parseInbox,
    (options) => strandline.inbox(new pg.Pool(), () => Promise.resolve(), options),
    {},
  ),
  webhook: subject(['webhook'], parseWebhook, strandline.webhook, toReceiver),
  webhookBatch: subject(['webhookBatch'], validateBatch, strandline.webhookBatch, toReceiver),
  relayKafka: subject(['relayKafka'], parseRelayKafka, strandline.relayKafka, { brokers }),
  relaySqs: relay('relaySqs', (options) => sqsSchema.parse(options), {
    queueUrl: 'http://127.0.0.1/1/orders.fifo',
  }),
  relaySns: relay('relaySns', (options) => snsSchema.parse(options), {
    topicArn: 'arn:aws:sns:eu-west-1:1:orders.fifo',
  }),
  relayPubsub: relay('relayPubsub', parsePubsub, { topic: 'projects/shop/topics/orders' }),
  relayRabbitmq: relay('relayRabbitmq', parseRabbitmq, { url: 'amqp://127.0.0.1', exchange: 'orders' }),
  relayNats: relay('relayNats', parseNats, { url: 'nats://127.0.0.1', subject: 'orders.${key}' }),
  tracing: subject(['tracing'], parseTracingOptions, undefined, {}),
  insertEvent: subject(['insertEvent and insertEvents'], parseInsert, undefined, { columns: { key: 'key' } }),
  outboxDdl: subject(['outboxDdl and createOutbox'], validDdl, undefined, { dialect: 'postgres' }),
  createPartitions: subject(['createPartitions and planPartitions'], validPartitions, undefined, {}),
};
