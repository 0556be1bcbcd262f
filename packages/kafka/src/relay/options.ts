import type { Duration, OutboxEvent, Size } from '@strandline/core';
import { duration, ofType, parseConfig, size } from '@strandline/core/schemas';
import { clusterFields, type ClusterConfig, type ClusterOptions } from '../client/cluster-options.js';
import { z } from 'zod';
import { configError } from './errors.js';
import { topicRule, topicRuleProblem, type TopicRule } from './topic-rule.js';
import type { Bytes } from './wire/record.js';
import type { Compression } from './wire/record-batch.js';

/** The Kafka Connect converter to match: StringConverter, or JsonConverter without schemas. */
export type Converter = 'string' | 'json';

/** Returns additional record headers. Null removes a default header. */
export type HeadersRule = (event: OutboxEvent) => Readonly<Record<string, Bytes | null>>;

/** The cluster's connection options, and how events become records. */
export interface RelayKafkaOptions extends ClusterOptions {
  /**
   * A topic name, `{ byType: 'events.${type}' }`, `{ byAggregate: 'outbox.event.${aggregate}' }`, or a function. The aggregate
   * is the column `aggregatetype`, or `column`, which must be in the source's `outbox.columns`. Default: by aggregate, like
   * Debezium's outbox event router.
   */
  readonly topic?: TopicRule;
  /**
   * The record key, which decides the partition as in the Java client. Default: the event's key. A business key stays in order
   * only if all its events have the same record key and topic.
   */
  readonly key?: (event: OutboxEvent) => string;
  /** Returns headers to add to, or to replace, `id`, `position`, `eventType`, `traceparent` and `tracestate`. Null removes one. */
  readonly headers?: HeadersRule;
  /** `string` (default) writes the key as it is; `json` writes it as a JSON string. */
  readonly keyConverter?: Converter;
  /** `string` (default) writes the payload as the database stores it; `json` writes it as a JSON string. */
  readonly valueConverter?: Converter;
  /** Whether a blank payload becomes a tombstone. Default false. NULL also does with the `string` converter. */
  readonly tombstoneOnEmptyPayload?: boolean;
  /** The record's timestamp: `commit` (default) for the commit time, or `send` for the time of sending. */
  readonly timestamp?: 'commit' | 'send';
  /**
   * Lets the brokers refuse a former owner's requests after a takeover; `false` turns that off. The user needs WRITE on this
   * id. No transactions are used, and a replay uses no id. Default `strandline-<pipeline>`.
   */
  readonly transactionalId?: string | false;
  /** The compression of record batches. Default `none`. */
  readonly compression?: Compression;
  /** How long to wait for more events before sending. Events that arrive during a request always share the next one. Default 0. */
  readonly linger?: Duration;
  /** The limits of one partition's record batch, before compression. Default 10,000 events and 1,000,000 bytes. */
  readonly maxBatch?: { readonly events?: number; readonly bytes?: Size };
  /** The maximum size of a request. A larger event fails permanently. Default 8 MiB. */
  readonly maxRequestBytes?: Size;
}

/** Validated, with every default filled in. */
export interface ValidOptions {
  readonly cluster: ClusterConfig;
  readonly topic: TopicRule;
  readonly topicOf: (event: OutboxEvent) => string;
  readonly keyOf: ((event: OutboxEvent) => string) | null;
  readonly headersOf: HeadersRule | null;
  readonly keyConverter: Converter;
  readonly valueConverter: Converter;
  readonly tombstoneOnEmptyPayload: boolean;
  readonly timestamp: 'commit' | 'send';
  readonly transactionalId: string | false | null;
  readonly compression: Compression;
  readonly linger: number;
  readonly maxBatch: { readonly events: number; readonly bytes: number };
  readonly maxRequestBytes: number;
}

const MEBIBYTE = 1024 * 1024;
/** A broker's default for the largest batch is 1,048,588. */
const BATCH_BYTES = 1_000_000;
/** A broker's default for the largest request, `socket.request.max.bytes`. */
const MAX_REQUEST_BYTES = 100 * MEBIBYTE;
const count = z.number().int().positive();

const rule = <Rule>(): z.ZodType<Rule, Rule> =>
  ofType<Rule>((value) => typeof value === 'function', 'must be a function');

const RULES =
  "must be a topic, { byType: 'events.${type}' }, { byAggregate: 'outbox.event.${aggregate}' } or a function";

const topic = z
  .union(
    [
      z.string(),
      z.strictObject({ byType: z.string() }),
      z.strictObject({ byAggregate: z.string(), column: z.string().min(1).optional() }),
      rule<(event: OutboxEvent) => string>(),
    ],
    { error: RULES },
  )
  .superRefine((given, context) => {
    const reason = topicRuleProblem(given as TopicRule);
    if (reason !== null) context.addIssue({ code: 'custom', message: reason });
  });

const converter = z.enum(['string', 'json']).default('string');

const schema = z.strictObject({
  ...clusterFields,
  topic: topic.default({ byAggregate: 'outbox.event.${aggregate}' }),
  key: rule<(event: OutboxEvent) => string>().optional(),
  headers: rule<HeadersRule>().optional(),
  keyConverter: converter,
  valueConverter: converter,
  tombstoneOnEmptyPayload: z.boolean().default(false),
  timestamp: z.enum(['commit', 'send']).default('commit'),
  transactionalId: z
    .union([z.string().min(1).max(250), z.literal(false)])
    .nullable()
    .default(null),
  compression: z.enum(['none', 'gzip', 'snappy', 'lz4', 'zstd']).default('none'),
  linger: duration(z.number().int().min(0).max(60_000)).default(0),
  maxBatch: z
    .strictObject({ events: count.default(10_000), bytes: size(count).default(BATCH_BYTES) })
    .default({ events: 10_000, bytes: BATCH_BYTES }),
  maxRequestBytes: size(count.max(MAX_REQUEST_BYTES)).default(8 * MEBIBYTE),
});

/** @throws RelayError `RELAY_CONFIG`, which names the field and the rule but no secret. */
export function validate(options: RelayKafkaOptions): ValidOptions {
  const parsed = parseConfig('relayKafka', schema, options, configError);
  const { brokers, clientId, tls, sasl, connectTimeout, requestTimeout, ...rest } = parsed;
  const { key, headers, ...same } = rest;
  return Object.freeze({
    ...same,
    cluster: Object.freeze({ brokers, clientId, tls, sasl, connectTimeout, requestTimeout }),
    topic: rest.topic as TopicRule,
    topicOf: topicRule(rest.topic as TopicRule),
    keyOf: key ?? null,
    headersOf: headers ?? null,
  });
}
