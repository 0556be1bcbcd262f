import type { Duration, Size } from '@strandline/core';
import { duration, parseConfig, size } from '@strandline/core/schemas';
import {
  clusterFields,
  TOPIC_NAME,
  type ClusterConfig,
  type ClusterOptions,
} from '../client/cluster-options.js';
import { eitherSchema, jsonPathSchema, type JsonPath } from '@strandline/source-kit';
import { z } from 'zod';
import { KafkaSourceError } from './errors.js';

/** The name of a header, or a path into the JSON in the record's value, such as `{ path: 'meta.id' }`. */
export type RecordField = string | { readonly path: string | JsonPath };

type ParsedField = string | { readonly path: JsonPath };

/**
 * Where an event's fields are in a record. The event's key is always the record's key, which determines the
 * partition.
 */
export interface RecordOptions {
  /**
   * The header, or the path in the value, with the id that handlers deduplicate on. A record without it has topic, partition
   * and offset as its id, such as `orders/3/1042`. Default `id`.
   */
  readonly id?: RecordField;
  /** The header, or the path in the value, with the event's type. Default `eventType`, as `relayKafka` writes it. */
  readonly type?: RecordField;
  /** How `event.payload` is made from the value. A tombstone gives null. Default `json`. */
  readonly payloadFormat?: 'json' | 'text' | 'bytes';
}

export interface KafkaOptions extends ClusterOptions {
  /** The topic to read. */
  readonly topic: string;
  /** The consumer group. Default `strandline-<pipeline>`. */
  readonly group?: string;
  /**
   * How partitions are assigned. With `consumer` (KIP-848, Kafka 4.0) the broker assigns them. With `classic` the members do,
   * cooperatively, so that other partitions keep running. `auto` (default) is `consumer` if the brokers support it.
   */
  readonly groupProtocol?: 'auto' | 'consumer' | 'classic';
  /**
   * A unique name that this process keeps across restarts (static membership). Its partitions are not reassigned during an
   * outage shorter than the session timeout. Without it, other processes take over immediately.
   */
  readonly instanceId?: string;
  /**
   * How a record becomes an event. Its key is `event.key`, and its headers are `event.headers`, where the last of one name
   * wins. Bytes that are not UTF-8 become `0x` and hexadecimal digits.
   */
  readonly record?: RecordOptions;
  /** Where a new pipeline starts: `earliest` (default) at the oldest record, or `now` at one moment for all partitions. */
  readonly start?: 'earliest' | 'now';
  /** `committed` (default) excludes records of open and aborted transactions. `uncommitted` includes them. */
  readonly isolation?: 'committed' | 'uncommitted';
  /** For a record without a key, `reject` (default) makes it undeliverable, and `unordered` gives it a strand of its own. */
  readonly nullKey?: 'reject' | 'unordered';
  /**
   * How long this process may go without contact with the group coordinator. It releases its partitions at
   * 90% of this time. It must not exceed the broker's `group.consumer.session.timeout.ms`, or in the classic
   * protocol must lie between `group.min.session.timeout.ms` and `group.max.session.timeout.ms`. Default 45
   * s.
   */
  readonly sessionTimeout?: Duration;
  /**
   * Classic protocol only: the time for each member to rejoin in a rebalance. Default 60 s. It does not limit
   * draining: a partition is kept until its handlers have ended.
   */
  readonly rebalanceTimeout?: Duration;
  /** The most bytes fetched per partition and request. A larger record batch is fetched alone. Default 1 MiB. */
  readonly fetchBytes?: Size;
  /** The read-ahead buffer of each partition. Fetching pauses when it is full. Default 4 MiB. */
  readonly bufferBytes?: Size;
  /**
   * The most bytes of settled ranges saved in the commit metadata. It must not exceed the broker's
   * `offset.metadata.max.bytes`. Default 4,096.
   */
  readonly metadataBytes?: Size;
}

/** Validated, with every default filled in. */
export interface KafkaConfig extends ClusterConfig {
  readonly topic: string;
  readonly group: string | null;
  readonly groupProtocol: 'auto' | 'consumer' | 'classic';
  readonly instanceId: string | null;
  readonly record: {
    readonly id: ParsedField;
    readonly type: ParsedField;
    readonly payloadFormat: 'json' | 'text' | 'bytes';
  };
  readonly start: 'earliest' | 'now';
  readonly isolation: 'committed' | 'uncommitted';
  readonly nullKey: 'reject' | 'unordered';
  readonly sessionTimeout: number;
  readonly rebalanceTimeout: number;
  readonly fetchBytes: number;
  readonly bufferBytes: number;
  readonly metadataBytes: number;
}

const topic = z
  .string('must name the topic')
  .regex(TOPIC_NAME, 'must be a topic: 1 to 249 of a-z, A-Z, 0-9, ., _ and -');
const header = z.string().min(1).max(1_000);
const valuePath = z.strictObject({ path: jsonPathSchema });
const field = eitherSchema<ParsedField>((value) => (typeof value === 'object' ? valuePath : header));
const milliseconds = z.number().int().min(1_000).max(3_600_000);
const DEFAULT_RECORD = { id: 'id', type: 'eventType', payloadFormat: 'json' } as const;

const schema = z.strictObject({
  ...clusterFields,
  topic,
  group: z.string().min(1).max(255).nullable().default(null),
  groupProtocol: z.enum(['auto', 'consumer', 'classic']).default('auto'),
  instanceId: topic.nullable().default(null),
  record: z
    .strictObject({
      id: field.default(DEFAULT_RECORD.id),
      type: field.default(DEFAULT_RECORD.type),
      payloadFormat: z.enum(['json', 'text', 'bytes']).default(DEFAULT_RECORD.payloadFormat),
    })
    .default(DEFAULT_RECORD),
  start: z.enum(['earliest', 'now']).default('earliest'),
  isolation: z.enum(['committed', 'uncommitted']).default('committed'),
  nullKey: z.enum(['reject', 'unordered']).default('reject'),
  sessionTimeout: duration(milliseconds).default(45_000),
  rebalanceTimeout: duration(milliseconds).default(60_000),
  fetchBytes: size(z.number().int().min(1_024).max(1_073_741_824)).default(1_048_576),
  bufferBytes: size(z.number().int().min(1_024).max(1_073_741_824)).default(4_194_304),
  metadataBytes: size(z.number().int().min(0).max(1_048_576)).default(4_096),
});

/** Validates the options and fills in the defaults; throws `KAFKA_CONFIG` with field, value and rule. */
export function parseKafkaOptions(options: KafkaOptions): KafkaConfig {
  const parsed = parseConfig(
    'kafka',
    schema,
    options,
    (problem) => new KafkaSourceError('KAFKA_CONFIG', problem, 'Correct the options of kafka({ … }).'),
  );
  return Object.freeze(parsed);
}
