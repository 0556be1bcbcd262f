import { deleteGroupsV2, listGroupsV5, offsetFetchV8, offsetFetchV9 } from '@platformatic/kafka/apis';
import {
  compareIdentities,
  type PipelineResource,
  type ResourcesRequest,
  type SourceIdentity,
  type SourceResources,
} from '@strandline/core';
import { brokerError } from '../client/broker-error.js';
import { notAllowed, type Cluster } from '../client/cluster.js';
import { KafkaSourceError } from './errors.js';
import { GroupCommits } from './offsets/group-commits.js';

const LIST_GROUPS = [listGroupsV5.api] as const;
const DELETE_GROUPS = [deleteGroupsV2.api] as const;
const FETCH = [offsetFetchV8.api, offsetFetchV9.api] as const;

/** The pipeline's consumer group, or only its offsets of this topic if it reads others too. The topic may be gone. */
export async function findResources(
  cluster: Cluster,
  { topic, group }: { readonly topic: string; readonly group: string },
  { identities }: ResourcesRequest,
): Promise<SourceResources> {
  const clusterId = (await cluster.metadata([])).clusterId ?? '';
  const isSameLog = (identity: SourceIdentity): boolean =>
    compareIdentities(identity, { cluster: clusterId, topic }, 'topic') === 'same';
  // An offset that another tool committed has an empty identity.
  if (identities.some((identity) => Object.keys(identity).length > 0 && !isSameLog(identity))) {
    throw new KafkaSourceError(
      'KAFKA_OFFSET_FOREIGN',
      `The saved offset does not belong to the topic ${topic} on this cluster. Nothing was removed.`,
      'Correct the brokers or the topic.',
    );
  }
  const coordinator = await cluster.coordinator(group);
  const { groups } = await cluster.send(coordinator, LIST_GROUPS, [[], []]);
  const state = groups.find(({ groupId }) => groupId === group)?.groupState ?? 'Dead';
  if (state === 'Dead') return { resources: [], isSameLog };
  const topics = await committedTopics(cluster, coordinator, group);
  const otherTopics = topics.filter((name) => name !== topic);
  if (otherTopics.length > 0) {
    const kept = { ...groupResource(cluster, group), shared: `it also reads ${otherTopics.join(', ')}` };
    const own = topics.includes(topic) ? [offsetsResource(cluster, group, topic)] : [];
    return { resources: [...own, kept], isSameLog };
  }
  if (state !== 'Empty') throw groupInUse(group);
  return { resources: [groupResource(cluster, group)], isSameLog };
}

async function committedTopics(cluster: Cluster, coordinator: number, group: string): Promise<string[]> {
  const request = { groupId: group, memberId: null, memberEpoch: -1, topics: null };
  const [found] = (await cluster.send(coordinator, FETCH, [[request], false])).groups;
  check(group, found?.errorCode ?? 0);
  return (found?.topics ?? []).map(({ name }) => name);
}

function groupResource(cluster: Cluster, group: string): PipelineResource {
  return {
    name: `consumer group ${group}`,
    statement: `kafka-consumer-groups --bootstrap-server <broker> --delete --group ${group}`,
    async remove() {
      const { results } = await cluster.send(await cluster.coordinator(group), DELETE_GROUPS, [[group]]);
      const errorCode = results[0]?.errorCode ?? 0;
      if (brokerError(errorCode)?.name === 'GROUP_AUTHORIZATION_FAILED') return 'denied';
      check(group, errorCode);
      return 'removed';
    },
  };
}

function offsetsResource(cluster: Cluster, group: string, topic: string): PipelineResource {
  const commits = new GroupCommits(cluster, group, topic);
  return {
    name: `offsets of ${topic} in the consumer group ${group}`,
    statement: `kafka-consumer-groups --bootstrap-server <broker> --delete-offsets --group ${group} --topic ${topic}`,
    async remove() {
      try {
        for (const partition of (await commits.fetch()).keys()) await commits.clear(partition);
        return 'removed';
      } catch (error) {
        if ((error as { code?: unknown }).code === 'KAFKA_PRIVILEGE') return 'denied';
        throw error;
      }
    },
  };
}

function check(group: string, errorCode: number): void {
  const error = brokerError(errorCode);
  if (error === null || error.name === 'GROUP_ID_NOT_FOUND') return;
  if (error.name === 'GROUP_AUTHORIZATION_FAILED') throw notAllowed(`use the consumer group ${group}`);
  if (error.name === 'NON_EMPTY_GROUP') throw groupInUse(group);
  throw new KafkaSourceError(
    'KAFKA_GROUP',
    `The coordinator of the consumer group ${group} answered: ${error.text} (${error.name}).`,
    'Run the command again.',
    { transient: true },
  );
}

function groupInUse(group: string): Error {
  return new KafkaSourceError(
    'KAFKA_GROUP',
    `The consumer group ${group} still has members. Nothing was removed.`,
    'Stop every process of the pipeline first. After a crash, a member is dropped when its session times out.',
  );
}
