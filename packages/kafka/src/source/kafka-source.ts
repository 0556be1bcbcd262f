import { setTimeout as delay } from 'node:timers/promises';
import {
  OwnershipLostError,
  StrandlineError,
  type DiagnosisRequest,
  type Finding,
  type JoinRequest,
  type Membership,
  type OffsetStore,
  type PartitionedSource,
  type ResourcesRequest,
  type Source,
  type SourceResources,
} from '@strandline/core';
import { Cluster } from '../client/cluster.js';
import type { KafkaConfig } from './config.js';
import { diagnose } from './diagnose/index.js';
import { KafkaSourceError } from './errors.js';
import type { GroupMember } from './group/group-member.js';
import { openMember } from './group/open-member.js';
import { Fetcher } from './log/fetcher.js';
import { ReadMark } from './log/read-mark.js';
import { TopicLog } from './log/topic-log.js';
import { CommitQueue } from './offsets/commit-queue.js';
import { markIn, withMark } from './offsets/completed.js';
import { GroupCommits, type GroupCommit } from './offsets/group-commits.js';
import { GroupOffsets, type PartitionCommits } from './offsets/group-offsets.js';
import { PartitionSource, type TopicContext } from './partition-source.js';
import { RecordMapper } from './record-event.js';
import { findResources } from './resources.js';
import { startingPoint } from './starting-point.js';

/**
 * A member usually learns its new epoch within this many milliseconds. A commit with a stale epoch is retried
 * meanwhile.
 */
const REBALANCED_WITHIN = 2_000;
const COMMIT_RETRY_DELAY = 50;

/** A Kafka topic, whose partitions a consumer group spreads over the processes of a pipeline. */
export class KafkaSource implements PartitionedSource, TopicContext, PartitionCommits {
  readonly name = 'kafka';
  readonly config: KafkaConfig;
  readonly topic: TopicLog;
  member: GroupMember | null = null;
  fetcher: Fetcher | null = null;
  readonly #cluster: Cluster;
  readonly #queues = new Map<string, CommitQueue>();
  /** Each partition's read mark, from its latest claim. */
  readonly #marks = new Map<number, { mark: ReadMark; replacedAt: number | null }>();

  constructor(config: KafkaConfig) {
    this.config = config;
    this.#cluster = new Cluster(config);
    this.topic = new TopicLog(this.#cluster, config);
  }

  async partitions(): Promise<number> {
    return (await this.topic.metadata()).partitions.length;
  }

  partition(partition: number): Source {
    return new PartitionSource(partition, this);
  }

  offsets(store: OffsetStore): OffsetStore {
    return new GroupOffsets(store, this, this.config.metadataBytes);
  }

  async join(request: JoinRequest): Promise<Membership> {
    if (this.member !== null) throw alreadyInUse(request.pipeline);
    const { id: topicId } = await this.topic.metadata();
    const { config, topic } = this;
    const cluster = this.#cluster;
    const group = this.#groupOf(request.pipeline);
    const member = await openMember({ cluster, config, group, topicId, request });
    const mapper = new RecordMapper(config);
    const fetcher = new Fetcher({ cluster, config, topic, mapper, purpose: 'fetch', log: request.log });
    this.member = member;
    this.fetcher = fetcher;
    const leave = async (): Promise<void> => {
      await member.leave();
      fetcher.close();
      this.member = null;
    };
    try {
      await member.join();
    } catch (error) {
      await leave();
      throw error;
    }
    return { leave };
  }

  async firstOffset(pipeline: string, partition: number, signal: AbortSignal): Promise<number> {
    const commits = this.#commitsOf(pipeline);
    const seed = async (offsets: ReadonlyMap<number, number>): Promise<boolean> => {
      const { member } = this;
      // If the partition was lost meanwhile, its new owner commits the starting offsets.
      if (member?.has(partition) !== true)
        throw new OwnershipLostError('This process no longer owns the partition.');
      const seeds = [...offsets].map(([one, offset]) => ({ partition: one, offset, metadata: null }));
      const results = await commits.commit(seeds, member.fence);
      const isSaved = seeds.every((one) => results.get(one.partition) === 'saved');
      if (!isSaved) member.refresh();
      return isSaved;
    };
    return startingPoint(this.config, partition, this.topic, commits, seed, signal);
  }

  async resume(pipeline: string, partition: number, replacedAt: number | null): Promise<void> {
    const commit = await this.fetch(pipeline, partition);
    const mark = new ReadMark(markIn(commit?.metadata ?? null, replacedAt));
    this.#marks.set(partition, { mark, replacedAt });
  }

  readMark(partition: number): ReadMark {
    return this.#marks.get(partition)?.mark ?? new ReadMark();
  }

  async fetch(pipeline: string, partition: number): Promise<GroupCommit | null> {
    return (await this.#commitsOf(pipeline).fetch()).get(partition) ?? null;
  }

  async save(pipeline: string, commit: GroupCommit): Promise<'saved' | 'fenced' | 'metadata'> {
    const giveUpAt = performance.now() + REBALANCED_WITHIN;
    for (;;) {
      const { member } = this;
      if (member?.has(commit.partition) !== true) return 'fenced';
      const read = this.#marks.get(commit.partition);
      const metadata = read
        ? withMark(commit.metadata, read.mark.furthest, read.replacedAt)
        : commit.metadata;
      const result = await this.#queueOf(pipeline).save({ ...commit, metadata });
      if (result !== 'stale-epoch') return result;
      // The broker has given the member a new epoch, which the next heartbeat returns.
      member.refresh();
      if (performance.now() > giveUpAt) throw rebalancing();
      await delay(COMMIT_RETRY_DELAY);
    }
  }

  async set(pipeline: string, commit: GroupCommit): Promise<void> {
    await this.#commitsOf(pipeline).commit([commit], null);
  }

  clear(pipeline: string, partition: number): Promise<void> {
    return this.#commitsOf(pipeline).clear(partition);
  }

  resources(request: ResourcesRequest): Promise<SourceResources> {
    const group = this.#groupOf(request.pipeline);
    return findResources(this.#cluster, { topic: this.config.topic, group }, request);
  }

  diagnose(request: DiagnosisRequest): Promise<readonly Finding[]> {
    const { config, topic } = this;
    const { pipeline } = request;
    const group = this.#groupOf(pipeline);
    return diagnose(
      { cluster: this.#cluster, config, topic, group, commits: this.#commitsOf(pipeline) },
      request,
    );
  }

  close(): Promise<void> {
    this.#cluster.close();
    return Promise.resolve();
  }

  #groupOf(pipeline: string): string {
    return this.config.group ?? `strandline-${pipeline}`;
  }

  #commitsOf(pipeline: string): GroupCommits {
    return new GroupCommits(this.#cluster, this.#groupOf(pipeline), this.config.topic);
  }

  #queueOf(pipeline: string): CommitQueue {
    let queue = this.#queues.get(pipeline);
    if (queue === undefined) {
      queue = new CommitQueue(this.#commitsOf(pipeline), () => this.member);
      this.#queues.set(pipeline, queue);
    }
    return queue;
  }
}

function rebalancing(): Error {
  return new StrandlineError(
    'OFFSETS_UNAVAILABLE',
    'Cannot commit the offset while the consumer group is rebalancing.',
    'The commit is retried automatically.',
    { transient: true },
  );
}

function alreadyInUse(pipeline: string): Error {
  return new KafkaSourceError(
    'KAFKA_CONFIG',
    `The source of the pipeline ${pipeline} is already in use by a pipeline.`,
    'Call kafka({ … }) once for each pipeline.',
  );
}
