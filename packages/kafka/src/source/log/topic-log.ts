import { listOffsetsV7, listOffsetsV8, listOffsetsV9 } from '@platformatic/kafka/apis';
import { KafkaError } from '../../client/errors.js';
import { brokerError } from '../../client/broker-error.js';
import { notAllowed, type Cluster } from '../../client/cluster.js';
import type { TopicView } from '../../client/metadata.js';
import type { KafkaConfig } from '../config.js';
import { EPOCH_END, type EpochEnd } from '../wire/epoch-end.js';

const LIST_OFFSETS = [listOffsetsV7.api, listOffsetsV8.api, listOffsetsV9.api] as const;
const CONSUMER = -1;
const NO_EPOCH = -1;
/** Special timestamps of ListOffsets. */
const LATEST = -1n;
const EARLIEST = -2n;
const READ_COMMITTED = 1;
const READ_UNCOMMITTED = 0;
/** Milliseconds for which a known topic must be missing to count as deleted. A restarted broker briefly knows no topics. */
const MISSING_GRACE = 15_000;

export interface Bounds {
  /** Offset of the oldest record. */
  readonly start: number;
  /** The offset after the newest readable record. */
  readonly end: number;
}

export interface Leader {
  readonly broker: number;
  readonly epoch: number;
}

/** Queries one topic's partitions, leaders and log offsets. */
export class TopicLog {
  readonly #cluster: Cluster;
  readonly #config: Pick<KafkaConfig, 'topic' | 'isolation'>;
  #wasFound = false;
  /** The first and the last time of the current series of responses without the topic. */
  #missing: { readonly first: number; readonly last: number } | null = null;

  constructor(cluster: Cluster, config: Pick<KafkaConfig, 'topic' | 'isolation'>) {
    this.#cluster = cluster;
    this.#config = config;
  }

  get isolation(): number {
    return this.#config.isolation === 'committed' ? READ_COMMITTED : READ_UNCOMMITTED;
  }

  /** Throws `KAFKA_TOPIC_MISSING` and `KAFKA_PRIVILEGE`. */
  async metadata(): Promise<TopicView & { readonly clusterId: string }> {
    const { topic } = this.#config;
    const view = await this.#cluster.metadata([topic]);
    const found = view.topics.get(topic);
    if (found !== undefined) {
      this.#wasFound = true;
      this.#missing = null;
      return { ...found, clusterId: view.clusterId ?? '' };
    }
    const error = brokerError(view.missing.get(topic) ?? 0);
    if (error?.name === 'TOPIC_AUTHORIZATION_FAILED') throw notAllowed(`read the topic ${topic}`);
    if (error !== null && error.name !== 'UNKNOWN_TOPIC_OR_PARTITION') throw unavailable(topic, error.text);
    if (view.brokers.size === 0 || (this.#wasFound && this.#missingFor() < MISSING_GRACE))
      throw unavailable(topic, "it is currently missing from the broker's metadata");
    throw new KafkaError(
      'KAFKA_TOPIC_MISSING',
      `The topic ${topic} does not exist.`,
      'Correct the topic name, or create the topic with as many partitions as it will ever need.',
    );
  }

  async bounds(partition: number): Promise<Bounds> {
    const start = await this.#offsetAt(partition, EARLIEST);
    const end = await this.#offsetAt(partition, LATEST);
    return { start: start ?? 0, end: end ?? 0 };
  }

  /** The high watermark: the offset after the newest fully replicated record, including those of open transactions. */
  async written(partition: number): Promise<number> {
    return (await this.#offsetAt(partition, LATEST, READ_UNCOMMITTED)) ?? 0;
  }

  /** The offset of the first record whose timestamp is at or after the given time, or null if there is none. */
  async at(partition: number, milliseconds: number): Promise<number | null> {
    return this.#offsetAt(partition, BigInt(milliseconds));
  }

  /**
   * Where an earlier epoch ends in the current leader's log. Null on an error, for example if the leader has changed.
   */
  async endOfEpoch(partition: number, leaderEpoch: number, leader: Leader): Promise<EpochEnd | null> {
    const { topic } = this.#config;
    const request = { partitionIndex: partition, currentLeaderEpoch: leader.epoch, leaderEpoch };
    const [found] = await this.#cluster.send(leader.broker, EPOCH_END, [
      CONSUMER,
      [{ name: topic, partitions: [request] }],
    ]);
    return found?.errorCode === 0 ? found : null;
  }

  /**
   * Notes a response without the topic, and returns how long it has been missing. A long gap between responses restarts
   * the count, because it may be another broker restart.
   */
  #missingFor(): number {
    const last = performance.now();
    const first =
      this.#missing !== null && last - this.#missing.last < MISSING_GRACE ? this.#missing.first : last;
    this.#missing = { first, last };
    return last - first;
  }

  async #offsetAt(partition: number, timestamp: bigint, isolation = this.isolation): Promise<number | null> {
    const { topic } = this.#config;
    const leader = (await this.metadata()).partitions[partition]?.leader ?? null;
    if (leader === null) throw unavailable(topic, `partition ${String(partition)} has no leader`);
    const request = { partitionIndex: partition, currentLeaderEpoch: NO_EPOCH, timestamp };
    const response = await this.#cluster.send(leader, LIST_OFFSETS, [
      CONSUMER,
      isolation,
      [{ name: topic, partitions: [request] }],
    ]);
    const found = response.topics[0]?.partitions[0];
    const error = brokerError(found?.errorCode ?? 0);
    if (error?.name === 'TOPIC_AUTHORIZATION_FAILED') throw notAllowed(`read the topic ${topic}`);
    if (found === undefined || error !== null)
      throw unavailable(topic, error?.text ?? 'the response is empty');
    return found.offset < 0n ? null : Number(found.offset);
  }
}

function unavailable(topic: string, why: string): Error {
  return new KafkaError(
    'KAFKA_UNREACHABLE',
    `The topic ${topic} is unavailable: ${why}.`,
    'Check that all brokers are up. A running pipeline retries.',
    { transient: true },
  );
}
