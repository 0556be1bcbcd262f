import {
  offsetDeleteV0,
  offsetCommitV8,
  offsetCommitV9,
  offsetFetchV8,
  offsetFetchV9,
} from '@platformatic/kafka/apis';
import { StrandlineError } from '@strandline/core';
import { brokerError } from '../../client/broker-error.js';
import { notAllowed, type Cluster } from '../../client/cluster.js';
import type { MemberFence } from '../group/group-member.js';

const COMMIT = [offsetCommitV8.api, offsetCommitV9.api] as const;
const DELETE = [offsetDeleteV0.api] as const;
const FETCH = [offsetFetchV8.api, offsetFetchV9.api] as const;
/** The broker accepts a commit without a member only while the group is empty. */
const NO_MEMBER: MemberFence = { member: '', epoch: -1, instanceId: null };
const NO_EPOCH = -1;

export interface GroupCommit {
  readonly partition: number;
  /** Offset of the next record. */
  readonly offset: number;
  readonly metadata: string | null;
}

/**
 * `stale-epoch`: the member's epoch has changed, or the group is rebalancing. `metadata`: the metadata exceeds the
 * broker's limit.
 */
export type GroupCommitResult = 'saved' | 'fenced' | 'stale-epoch' | 'metadata';

/**
 * The committed offsets of one group and topic. Like every offset store, it throws the transient `OFFSETS_UNAVAILABLE`,
 * here when the coordinator is unreachable.
 */
export class GroupCommits {
  readonly #cluster: Cluster;
  readonly #group: string;
  readonly #topic: string;

  constructor(cluster: Cluster, group: string, topic: string) {
    this.#cluster = cluster;
    this.#group = group;
    this.#topic = topic;
  }

  /** All partitions of the topic for which the group has an offset. */
  async fetch(): Promise<ReadonlyMap<number, GroupCommit>> {
    const response = await this.#withCoordinator((coordinator) =>
      this.#cluster.send(
        coordinator,
        FETCH,
        [[{ groupId: this.#group, memberId: null, memberEpoch: NO_EPOCH, topics: null }], true],
        { purpose: 'offsets' },
      ),
    );
    const group = response.groups[0];
    this.#check(group?.errorCode ?? 0);
    const commits = new Map<number, GroupCommit>();
    for (const { name, partitions } of group?.topics ?? []) {
      if (name !== this.#topic) continue;
      for (const { partitionIndex: partition, committedOffset, metadata, errorCode } of partitions) {
        this.#check(errorCode);
        if (committedOffset >= 0n)
          commits.set(partition, { partition, offset: Number(committedOffset), metadata: metadata ?? null });
      }
    }
    return commits;
  }

  /** Commits in one request, which is atomic unless the broker refuses an individual partition. */
  async commit(
    commits: readonly GroupCommit[],
    fence: MemberFence | null,
  ): Promise<ReadonlyMap<number, GroupCommitResult>> {
    const { member, epoch, instanceId } = fence ?? NO_MEMBER;
    const partitions = commits.map(({ partition, offset, metadata }) => ({
      partitionIndex: partition,
      committedOffset: BigInt(offset),
      committedLeaderEpoch: NO_EPOCH,
      committedMetadata: metadata,
    }));
    const response = await this.#withCoordinator((coordinator) =>
      this.#cluster.send(
        coordinator,
        COMMIT,
        [this.#group, epoch, member, instanceId, [{ name: this.#topic, partitions }]],
        { purpose: 'offsets' },
      ),
    );
    const results = new Map<number, GroupCommitResult>();
    for (const { partitionIndex, errorCode } of response.topics[0]?.partitions ?? [])
      results.set(partitionIndex, this.#resultOf(errorCode));
    return results;
  }

  /** Deletes a partition's offset. The broker allows this only while no member of the group reads the topic. */
  async clear(partition: number): Promise<void> {
    const response = await this.#withCoordinator((coordinator) =>
      this.#cluster.send(
        coordinator,
        DELETE,
        [this.#group, [{ name: this.#topic, partitions: [{ partitionIndex: partition }] }]],
        { purpose: 'offsets' },
      ),
    );
    const code = response.topics[0]?.partitions[0]?.errorCode ?? response.errorCode;
    const name = brokerError(code)?.name;
    if (name !== 'GROUP_ID_NOT_FOUND' && name !== 'UNKNOWN_TOPIC_OR_PARTITION') this.#check(code);
  }

  #resultOf(errorCode: number): GroupCommitResult {
    const error = brokerError(errorCode);
    switch (error?.name) {
      case undefined:
        return 'saved';
      case 'OFFSET_METADATA_TOO_LARGE':
        return 'metadata';
      case 'STALE_MEMBER_EPOCH':
      // These two occur in the classic protocol. A rebalance may have begun, or the member may not have received its
      // new generation yet. The next heartbeat shows whether it is still a member.
      case 'REBALANCE_IN_PROGRESS':
      case 'ILLEGAL_GENERATION':
        return 'stale-epoch';
      case 'FENCED_MEMBER_EPOCH':
      case 'UNKNOWN_MEMBER_ID':
      case 'FENCED_INSTANCE_ID':
        return 'fenced';
      default:
        this.#check(errorCode);
        return 'fenced';
    }
  }

  async #withCoordinator<T>(send: (coordinator: number) => Promise<T>): Promise<T> {
    try {
      return await send(await this.#cluster.coordinator(this.#group));
    } catch (error) {
      if (!(error instanceof StrandlineError && error.transient)) throw error;
      this.#cluster.forgetCoordinator(this.#group);
      throw unavailable(error.message, error);
    }
  }

  #check(errorCode: number): void {
    const error = brokerError(errorCode);
    if (error === null) return;
    if (error.name === 'GROUP_AUTHORIZATION_FAILED')
      throw notAllowed(`use the consumer group ${this.#group}`);
    if (error.name === 'TOPIC_AUTHORIZATION_FAILED') throw notAllowed(`read the topic ${this.#topic}`);
    this.#cluster.forgetCoordinator(this.#group);
    throw unavailable(
      `The coordinator of the consumer group ${this.#group} answered: ${error.text} (${error.name}).`,
    );
  }
}

function unavailable(problem: string, cause?: unknown): StrandlineError {
  return new StrandlineError(
    'OFFSETS_UNAVAILABLE',
    problem,
    'Check that the brokers are up. A running pipeline retries, and no event is lost.',
    { transient: true, cause },
  );
}
