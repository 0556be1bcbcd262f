import { describeConfigsV4, listGroupsV5 } from '@platformatic/kafka/apis';
import { advise, remedyOf, strandline, StrandlineError, type Asked } from '@strandline/core';
import { KafkaError } from '../../client/errors.js';
import { brokerError } from '../../client/broker-error.js';
import type { Cluster, BrokerTarget } from '../../client/cluster.js';
import type { TopicLog } from '../log/topic-log.js';
import type { GroupCommits } from '../offsets/group-commits.js';
import type { PartitionOffsets, Settings } from './facts.js';

const DESCRIBE_CONFIGS = [describeConfigsV4.api] as const;
const LIST_GROUPS = [listGroupsV5.api] as const;

/** Resource types of DescribeConfigs. */
const RESOURCES = { topic: 2, broker: 4, group: 32 } as const;

/** Runs a query and returns a failure as data, so that the other checks can still run. */
export async function tryQuery<T>(query: () => Promise<T>): Promise<Asked<T>> {
  try {
    return { answer: await query() };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const remedy = remedyOf(error instanceof StrandlineError ? error : DEFAULT_REMEDY);
    return { unasked: error.message.replace(remedy.remedy, '').trim(), ...remedy };
  }
}

const DEFAULT_REMEDY = advise`Check the broker's log, and run ${strandline('doctor')} again.`;

/** Reads settings of a topic, broker or group. Settings that the broker's version lacks are omitted. */
export async function readSettings(
  cluster: Cluster,
  to: BrokerTarget,
  kind: keyof typeof RESOURCES,
  name: string,
  names: readonly string[],
): Promise<Settings> {
  const resource = { resourceType: RESOURCES[kind], resourceName: name, configurationKeys: [...names] };
  const { results } = await cluster.send(to, DESCRIBE_CONFIGS, [[resource], false, false]);
  const [found] = results;
  const error = brokerError(found?.errorCode ?? 0);
  if (error !== null) {
    throw new KafkaError(
      error.name.endsWith('AUTHORIZATION_FAILED') ? 'KAFKA_PRIVILEGE' : 'KAFKA_PROTOCOL',
      `Cannot read the settings of the ${kind} ${name}: ${error.text} (${error.name}).`,
      `kafka-acls --add --allow-principal User:… --operation DescribeConfigs --${kind === 'broker' ? 'cluster' : `${kind} ${name}`}`,
    );
  }
  return new Map(
    found?.configs.flatMap(({ name: setting, value }) =>
      typeof value === 'string' ? [[setting, value] as const] : [],
    ),
  );
}

export async function readGroupType(cluster: Cluster, group: string): Promise<string | null> {
  const coordinator = await cluster.coordinator(group);
  const { groups } = await cluster.send(coordinator, LIST_GROUPS, [[], []]);
  const found = groups.find(({ groupId, groupState }) => groupId === group && groupState !== 'Dead');
  return found === undefined ? null : found.groupType.toLowerCase();
}

export async function readOffsets(
  topic: TopicLog,
  commits: GroupCommits,
): Promise<readonly PartitionOffsets[]> {
  const offsets: PartitionOffsets[] = [];
  for (const { partition, offset: next } of (await commits.fetch()).values()) {
    const { start } = await topic.bounds(partition);
    offsets.push({ partition, next, start });
  }
  return offsets;
}
