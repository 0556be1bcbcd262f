import { metadataV10, metadataV11, metadataV12 } from '@platformatic/kafka/apis';
import type { BrokerAddress } from './cluster-options.js';

interface PartitionView {
  /** Null while there is no leader, for example during an election. */
  readonly leader: number | null;
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  readonly inSync: readonly number[];
}

export interface TopicView {
  readonly name: string;
  /** A UUID, which changes if the topic is deleted and recreated. */
  readonly id: string;
  /** Indexed by partition number. */
  readonly partitions: readonly PartitionView[];
}

export interface ClusterView {
  readonly clusterId: string | null;
  readonly brokers: ReadonlyMap<number, BrokerAddress>;
  /** The requested topics that exist. */
  readonly topics: ReadonlyMap<string, TopicView>;
  /** The error code of each requested topic that the broker could not describe. */
  readonly missing: ReadonlyMap<string, number>;
}

/** Topic ids came with version 10. */
export const METADATA: readonly (typeof metadataV12.api)[] = [
  metadataV10.api,
  metadataV11.api,
  metadataV12.api,
];

export function viewOf(response: metadataV12.MetadataResponse): ClusterView {
  const topics = new Map<string, TopicView>();
  const missing = new Map<string, number>();
  for (const { name, topicId: id, errorCode, partitions: found } of response.topics) {
    if (typeof name !== 'string') continue;
    if (errorCode !== 0) {
      missing.set(name, errorCode);
      continue;
    }
    const partitions: PartitionView[] = [];
    for (const { partitionIndex, leaderId, leaderEpoch, replicaNodes, isrNodes } of found) {
      const leader = leaderId < 0 ? null : leaderId;
      partitions[partitionIndex] = { leader, leaderEpoch, replicas: replicaNodes, inSync: isrNodes };
    }
    topics.set(name, { name, id, partitions });
  }
  const brokers = new Map(response.brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]));
  return { clusterId: response.clusterId ?? null, brokers, topics, missing };
}
