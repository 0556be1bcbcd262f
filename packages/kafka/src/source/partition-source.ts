import type {
  DiagnosisRequest,
  Finding,
  LogReader,
  LogReaderRequest,
  LogState,
  Offset,
  OpenRequest,
  Source,
  SourceIdentity,
  SourceStream,
} from '@strandline/core';
import { Cluster } from '../client/cluster.js';
import type { KafkaConfig } from './config.js';
import type { GroupMember } from './group/group-member.js';
import type { PartitionOwnership } from './group/owned-partitions.js';
import { checkIdentity, identityOf } from './identity.js';
import { Feed } from './log/feed.js';
import { Fetcher } from './log/fetcher.js';
import { whyUnreadable } from './log/log-errors.js';
import { offsetFrom, PartitionReader } from './log/partition-reader.js';
import { PartitionStream } from './log/partition-stream.js';
import type { ReadMark } from './log/read-mark.js';
import { TopicLog } from './log/topic-log.js';
import { comparePositions, offsetOf, positionOf } from './position.js';
import { RecordMapper } from './record-event.js';

export interface TopicContext {
  readonly config: KafkaConfig;
  readonly topic: TopicLog;
  /** Null unless this process has joined the group. */
  readonly member: GroupMember | null;
  /** Reads the partitions that this process owns. */
  readonly fetcher: Fetcher | null;
  /** The starting offset of a partition that has no saved offset. */
  firstOffset(pipeline: string, partition: number, signal: AbortSignal): Promise<number>;
  /** How far a claimed partition has been read, including by former owners. */
  readMark(partition: number): ReadMark;
}

export class PartitionSource implements Source {
  readonly name = 'kafka';
  readonly #partition: number;
  readonly #context: TopicContext;

  constructor(partition: number, context: TopicContext) {
    this.#partition = partition;
    this.#context = context;
  }

  async open(request: OpenRequest): Promise<SourceStream> {
    const { member, ownership } = await this.#awaitOwnership(request);
    // A partition that is lost meanwhile must not be claimed, because that would fence its new owner.
    const signal = AbortSignal.any([request.signal, ownership.lost]);
    signal.throwIfAborted();
    const identity = await this.#identity();
    const pipeline = pipelineOf(request.pipeline);
    const saved = await request.load();
    if (saved !== null) checkIdentity(saved, identity);
    const first =
      saved === null
        ? await this.#context.firstOffset(pipeline, this.#partition, signal)
        : offsetOf(saved.watermark, this.#partition) + 1;
    await this.#check(first);
    signal.throwIfAborted();
    const offset = await request.claim({ identity, watermark: positionOf(this.#partition, first - 1) });
    return this.#stream(offset, identity, ownership, member);
  }

  async reader({ from, log, signal }: LogReaderRequest): Promise<LogReader> {
    const { config } = this.#context;
    // Separate connections, because the owner's are blocked by waiting fetches.
    const cluster = new Cluster(config);
    try {
      const topic = new TopicLog(cluster, config);
      const identity = await this.#identity(topic);
      const first = await offsetFrom(from, config.topic, this.#partition, topic, identity);
      // Kafka keeps no timestamps of deleted records, so unless an older record is left, those may have followed the time too.
      const isFromTime = typeof from === 'object' && 'time' in from;
      const mayLackEarlier = isFromTime && first > 0 && first <= (await topic.bounds(this.#partition)).start;
      const mapper = new RecordMapper(config);
      const fetcher = new Fetcher({ cluster, config, topic, mapper, purpose: 'fetch', log });
      signal.throwIfAborted();
      const feed = new Feed(this.#partition, first, config.bufferBytes);
      const closing = (): void => {
        cluster.close();
      };
      return new PartitionReader({ identity, mayLackEarlier, feed, fetcher, signal, closing });
    } catch (error) {
      cluster.close();
      throw error;
    }
  }

  async inspect(): Promise<LogState> {
    const partition = this.#partition;
    const identity = await this.#identity();
    const { start, end } = await this.#context.topic.bounds(partition);
    return {
      identity,
      head: positionOf(partition, end - 1),
      earliest: positionOf(partition, start - 1),
      retainedBytes: null,
      bytesBehind: () => null,
      eventsBehind: (position) => Math.max(0, end - 1 - offsetOf(position, partition)),
      compare: (a, b) => comparePositions(a, b, partition),
    };
  }

  /** The checks run once for the whole topic, in `KafkaSource`. */
  diagnose(_request: DiagnosisRequest): Promise<readonly Finding[]> {
    return Promise.resolve([]);
  }

  /** Waits as a standby until the group assigns the partition to this process. */
  async #awaitOwnership(
    request: OpenRequest,
  ): Promise<{ member: GroupMember; ownership: PartitionOwnership }> {
    const { member } = this.#context;
    if (member === null) throw new Error('Cannot open a partition before joining the consumer group.');
    for (let isStandby = false; ;) {
      request.signal.throwIfAborted();
      const ownership = member.ownership(this.#partition);
      if (ownership !== null) return { member, ownership };
      if (!isStandby) request.standby('another member of the consumer group');
      isStandby = true;
      await member.change(request.signal);
    }
  }

  #stream(
    offset: Offset,
    identity: SourceIdentity,
    ownership: PartitionOwnership,
    member: GroupMember,
  ): SourceStream {
    const { config, fetcher } = this.#context;
    if (fetcher === null) throw new Error('Cannot open a partition before joining the consumer group.');
    const from = offsetOf(offset.watermark, this.#partition) + 1;
    const feed = new Feed(this.#partition, from, config.bufferBytes, this.#context.readMark(this.#partition));
    fetcher.add(feed);
    return new PartitionStream({ offset, identity, ownership, member, feed, fetcher });
  }

  async #identity(topic = this.#context.topic): Promise<SourceIdentity> {
    const { clusterId, id } = await topic.metadata();
    return identityOf(clusterId, this.#context.config.topic, id, this.#partition);
  }

  /** Throws if `next` is outside the log. */
  async #check(next: number): Promise<void> {
    const { topic, config } = this.#context;
    const reason = await whyUnreadable(topic, config.topic, this.#partition, next, true);
    if (reason !== null) throw reason;
  }
}

function pipelineOf(name: string): string {
  return name.replace(/@\d+$/, '');
}
