// Worker threads load this file too, so it imports neither vitest nor the test kit.
import { once } from 'node:events';
import type mysql from 'mysql2/promise';
import type pg from 'pg';
import {
  batchInbox,
  DeferError,
  inbox,
  PermanentError,
  relayKafka,
  relayNats,
  relayPubsub,
  relayRabbitmq,
  relaySns,
  relaySqs,
  routeEffect,
  webhook,
  webhookBatch,
  type BatchContext,
  type HandlerContext,
  type OutboxEvent,
} from 'strandline';
import { natsClient, pubsubClient, rabbitmqClient, snsClient, sqsClient } from './clients.js';
import type { Journal, Step } from './journal.js';

export type Input = OutboxEvent | readonly OutboxEvent[];
/** A handler as JavaScript sees it, since a combination may be one that the types forbid. */
export type Handle = (input: Input, ctx: HandlerContext) => unknown;
export type Shape = 'event' | 'array';
export type Database = 'postgres' | 'mysql';

/** What a handler is built from. */
export interface Setting {
  readonly way: string;
  readonly journal: Journal;
  /** Of the HTTP receiver, or of the Kafka broker. */
  readonly address: string;
  readonly pool: (database: Database) => pg.Pool | mysql.Pool;
}

export interface Kind {
  /** The exports of `strandline` that it covers. */
  readonly uses: readonly string[];
  /** A function of the user, or one of ours that refuses arrays, takes only one shape. */
  readonly takes?: Shape;
  /** The code with which it refuses the other shape. */
  readonly refusal?: string;
  readonly destination: Database | 'memory' | 'http' | 'kafka';
  readonly ways: readonly string[];
  readonly create: (setting: Setting) => unknown;
}

export const stepOf = (event: OutboxEvent): Step => event.payload as Step;
export const eventsOf = (input: Input): readonly OutboxEvent[] => ('key' in input ? [input] : input);

const OF_A_FUNCTION = [
  'throw',
  'PermanentError',
  'DeferError',
  'retryAfter',
  'rate limit',
  'ctx.fail',
  'timeout',
];
const OF_A_TRANSACTION = [...OF_A_FUNCTION, 'ctx.fail and throw'];
const OF_A_RECEIVER = ['409', '422', '429', '500', 'timeout'];
const OF_A_BATCH_RECEIVER = [...OF_A_RECEIVER, '409 with a report', '429 with a report', 'permanent report'];
const OF_AWS = ['failed entry', 'invalid entry', 'timeout'];

/** Ways of failing that no retry follows, and those that say to wait, which is no fault of one event. */
export const PERMANENT_WAYS = ['PermanentError', '422', 'permanent report', 'invalid entry', 'too large'];
export const ENDLESS_WAYS = ['DeferError', 'rate limit', '429', '429 with a report', 'too few replicas'];

/** Returns only if the failure was reported. */
async function fail(
  { way, journal }: Setting,
  event: OutboxEvent,
  ctx: HandlerContext & Partial<BatchContext>,
): Promise<void> {
  if (way === 'PermanentError') throw new PermanentError('never');
  if (way === 'DeferError') throw new DeferError(1);
  if (way === 'retryAfter') ctx.retryAfter(1);
  if (way === 'rate limit') ctx.retryAfter(1, { rateLimited: 'pipeline' });
  if (way === 'timeout') {
    ctx.signal.throwIfAborted();
    journal.hang();
    await once(ctx.signal, 'abort');
  }
  const error = new Error('not now');
  if (way.startsWith('ctx.fail')) ctx.fail?.(event, error);
  if (way !== 'ctx.fail' || ctx.fail === undefined) throw error;
}

/** The user's code, as the guide on batches has it: it skips the later events of a key that it has reported. */
async function work(
  setting: Setting,
  input: Input,
  ctx: HandlerContext,
  apply: (step: Step) => unknown,
): Promise<void> {
  const failedKeys = new Set<string>();
  for (const event of eventsOf(input)) {
    if (failedKeys.has(event.key)) continue;
    if (setting.journal.fails(stepOf(event))) {
      await fail(setting, event, ctx);
      failedKeys.add(event.key);
    } else await apply(stepOf(event));
  }
}

export function insert(connection: unknown, { run, key, n }: Step): Promise<unknown> {
  return (connection as pg.Pool).query(
    `INSERT INTO effects (run, k, n) VALUES (${String(run)}, '${key}', ${String(n)})`,
  );
}

type Effect<Tx = unknown> = (tx: Tx, input: Input, ctx: HandlerContext) => Promise<void>;

function effectOf(setting: Setting): Effect {
  return (tx, input, ctx) => work(setting, input, ctx, (step) => insert(tx, step));
}

function routed<Tx>(effect: Effect<Tx>): Effect<Tx> {
  return routeEffect({ A: effect, B: routeEffect({}, { unknown: effect }) }, { unknown: effect });
}

function inboxes(destination: Database, isRouted: boolean): Record<string, Kind> {
  const suffix = `${isRouted ? ' with routeEffect' : ''} on ${destination}`;
  const parts = (setting: Setting): [pg.Pool, Effect] => [
    setting.pool(destination) as pg.Pool,
    isRouted ? routed(effectOf(setting)) : effectOf(setting),
  ];
  const common = { destination, ways: OF_A_TRANSACTION };
  return {
    [`inbox${suffix}`]: {
      ...common,
      uses: ['inbox'],
      takes: 'event',
      refusal: 'INBOX_CONFIG',
      create: (setting) => inbox(...parts(setting)),
    },
    [`batchInbox${suffix}`]: {
      ...common,
      uses: ['batchInbox'],
      create: (setting) => batchInbox(...parts(setting)),
    },
  };
}

function plain(takes: Shape): Kind {
  return {
    uses: [],
    takes,
    destination: 'memory',
    ways: OF_A_FUNCTION,
    create:
      (setting): Handle =>
      (input, ctx) =>
        work(setting, input, ctx, (step) => {
          setting.journal.apply(step);
        }),
  };
}

/** `maxRetryAfter` shortens the pause after a 429. */
const HTTP = { secret: null, maxRetryAfter: 1 } as const;

export const KINDS: Readonly<Record<string, Kind>> = {
  function: plain('event'),
  'batch function': plain('array'),
  "routeEffect in the user's transaction": {
    uses: ['routeEffect'],
    destination: 'memory',
    ways: OF_A_TRANSACTION,
    create: (setting): Handle => {
      const effect = routed<Step[]>((tx, input, ctx) => work(setting, input, ctx, (step) => tx.push(step)));
      return async (input, ctx) => {
        const tx: Step[] = [];
        await effect(tx, input, ctx);
        for (const step of tx) setting.journal.apply(step);
      };
    },
  },
  ...inboxes('postgres', false),
  ...inboxes('postgres', true),
  ...inboxes('mysql', false),
  webhook: {
    uses: ['webhook'],
    takes: 'event',
    refusal: 'WEBHOOK_CONFIG',
    destination: 'http',
    ways: OF_A_RECEIVER,
    create: ({ address }) => webhook({ ...HTTP, url: address }),
  },
  webhookBatch: {
    uses: ['webhookBatch'],
    destination: 'http',
    ways: OF_A_BATCH_RECEIVER,
    create: ({ address }) => webhookBatch({ ...HTTP, url: address, max: 3 }),
  },
  'webhookBatch with a URL for each type': {
    uses: ['webhookBatch'],
    destination: 'http',
    ways: OF_A_BATCH_RECEIVER,
    create: ({ address }) => webhookBatch({ ...HTTP, url: ({ type }) => `${address}?${String(type)}` }),
  },
  relaySqs: {
    uses: ['relaySqs'],
    destination: 'memory',
    ways: OF_AWS,
    create: (setting) =>
      relaySqs({ queueUrl: 'http://localhost/123456789012/orders.fifo', client: sqsClient(setting) }),
  },
  relaySns: {
    uses: ['relaySns'],
    destination: 'memory',
    ways: OF_AWS,
    create: (setting) =>
      relaySns({ topicArn: 'arn:aws:sns:eu-west-1:123456789012:orders.fifo', client: snsClient(setting) }),
  },
  relayRabbitmq: {
    uses: ['relayRabbitmq'],
    destination: 'memory',
    ways: ['nack', 'timeout'],
    create: (setting) =>
      relayRabbitmq({ url: 'amqp://localhost', exchange: 'orders', client: rabbitmqClient(setting) }),
  },
  relayNats: {
    uses: ['relayNats'],
    destination: 'memory',
    ways: ['full stream', 'too large', 'timeout'],
    create: (setting) =>
      relayNats({ url: 'nats://localhost', subject: 'orders.${key}', client: natsClient(setting) }),
  },
  relayPubsub: {
    uses: ['relayPubsub'],
    destination: 'memory',
    ways: ['throttled', 'too large', 'timeout'],
    create: (setting) => relayPubsub({ topic: 'projects/shop/topics/orders', client: pubsubClient(setting) }),
  },
  relayKafka: {
    uses: ['relayKafka'],
    destination: 'kafka',
    ways: ['too large', 'too few replicas'],
    create: ({ address }) => relayKafka({ brokers: address, topic: 'orders' }),
  },
};
