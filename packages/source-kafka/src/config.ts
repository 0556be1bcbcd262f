import { describeConfigIssues, type Duration, type Size } from '@strandline/core';
import { duration, size } from '@strandline/core/schemas';
import { clusterFields, type ClusterConfig, type ClusterOptions } from '@strandline/kafka-kit';
import { eitherSchema, jsonPathSchema, type JsonPath } from '@strandline/source-kit';
import { z } from 'zod';
import { kafkaSourceError } from './errors.js';

/** The name of a header, or a path into the JSON in the record's value, such as `{ path: 'meta.id' }`. */
export type RecordField = string | { readonly path: string | JsonPath };

type ParsedField = string | { readonly path: JsonPath };

/** Where in a record the parts of an event are. The key is the record's key, since that chose the partition. */
export interface RecordOptions {
  /** The event's id, which handlers deduplicate on; default: the header `id`. A record without it has topic, partition and offset as its id. */
  readonly id?: RecordField;
  /** The event's type; default: the header `eventType`, as `relayKafka` writes it. */
  readonly type?: RecordField;
  /** How `event.payload` is made from the value: `json` (default), `text`, or `bytes`. */
  readonly payloadFormat?: 'json' | 'text' | 'bytes';
}

export interface KafkaOptions extends ClusterOptions {
  readonly topic: string;
  /** The consumer group. Default `strandline-<pipeline>`. */
  readonly group?: string;
  /**
   * How the group assigns partitions: `consumer` is Kafka's newer protocol (KIP-848, Kafka 4.0), in which the broker does, and
   * `classic` the one before, in which the members do, one partition at a time and without a stop of the others. Default `auto`:
   * `consumer` where the brokers know it.
   */
  readonly groupProtocol?: 'auto' | 'consumer' | 'classic';
  /**
   * A name of this process that no other member of the group has and that it keeps over restarts (static membership): while it
   * is away for less than the session's time-out its partitions wait for it. Default: none, others take over at once.
   */
  readonly instanceId?: string;
  readonly record?: RecordOptions;
  /**
   * Where a pipeline that never ran before starts: with all that the topic has (`earliest`, default), or with what is produced
   * from `now` on.
   */
  readonly start?: 'earliest' | 'now';
  /** `committed` (default): no records of transactions that are open or were aborted. `uncommitted`: all. */
  readonly isolation?: 'committed' | 'uncommitted';
  /** A record without a key: stop with an error (`reject`, default), or give it a strand of its own (`unordered`). */
  readonly nullKey?: 'reject' | 'unordered';
  /**
   * Milliseconds without a word from the group's coordinator after which this process is given up (it lets go a tenth before): the
   * broker's `group.consumer.session.timeout.ms` or less. In the classic protocol the broker takes this one as its own, within
   * `group.min.session.timeout.ms` and `group.max.session.timeout.ms`. Default 45,000, as that of Kafka.
   */
  readonly sessionTimeout?: Duration;
  /**
   * In the classic protocol: milliseconds that each member has to join again when another one comes or goes. Default 60,000. It is
   * no limit for draining: in both protocols a partition stays until its handlers have ended.
   */
  readonly rebalanceTimeout?: Duration;
  /** Most bytes of one partition in one answer. Default 1 MiB; a larger record comes alone. */
  readonly fetchBytes?: Size;
  /** Bytes that are held of each partition, read and not handed over. Default 4 MiB; above it is not read on. */
  readonly bufferBytes?: Size;
  /** Bytes of the completed set that are kept in the commit's metadata; default 4,096, as the broker's `offset.metadata.max.bytes`. */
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

/** Kafka's own rule for topics (Topic.java, `LEGAL_CHARS`). */
const topic = z
  .string('must name the topic')
  .regex(/^(?!\.{1,2}$)[a-zA-Z0-9._-]{1,249}$/, 'must be a topic: 1 to 249 of a-z, A-Z, 0-9, ., _ and -');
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
  const result = schema.safeParse(options);
  if (!result.success) {
    throw kafkaSourceError(
      'KAFKA_CONFIG',
      describeConfigIssues('kafka', options, result.error.issues),
      'Correct the options of kafka({ … }).',
    );
  }
  return Object.freeze(result.data);
}
