import {
  findingsOf,
  type Check,
  type DiagnosisRequest,
  type Finding,
  fail,
  pass,
  type Verdict,
} from '@strandline/core';
import { KafkaError } from '../../client/errors.js';
import type { Cluster } from '../../client/cluster.js';
import type { KafkaConfig } from '../config.js';
import { HEARTBEAT } from '../group/heartbeat.js';
import type { TopicLog } from '../log/topic-log.js';
import type { GroupCommits } from '../offsets/group-commits.js';
import { tryQuery, readGroupType, readOffsets, readSettings } from './queries.js';
import type { KafkaFacts } from './facts.js';
import { BROKER_SETTINGS, GROUP_CHECKS, GROUP_SETTINGS } from './group.js';
import { TOPIC_CHECKS, TOPIC_SETTINGS } from './topic.js';

const CLUSTER_CHECKS: readonly Check<KafkaFacts>[] = [
  {
    /** The brokers support the configured `groupProtocol`. */
    check: 'kafka-version',
    why: 'The brokers must support the configured groupProtocol: the consumer protocol (KIP-848) or the classic one.',
    judge: ({ supportsConsumerProtocol, brokers, config }: KafkaFacts): Verdict => {
      if (!supportsConsumerProtocol && config.groupProtocol !== 'consumer')
        return pass('the brokers support the classic group protocol');
      return supportsConsumerProtocol
        ? pass(
            `${String(brokers)} ${brokers === 1 ? 'broker' : 'brokers'} with the group protocol of Kafka 4.0`,
          )
        : fail(
            'the brokers do not support the group protocol of Kafka 4.0',
            "Upgrade to Kafka 4.0 or newer, then: kafka-features --bootstrap-server … upgrade --feature group.version=1; or set groupProtocol: 'classic'",
          );
    },
  },
];

/** The checks of a Kafka source, in the order in which they are reported. */
export const KAFKA_CHECKS: readonly Check<KafkaFacts>[] = [
  ...CLUSTER_CHECKS,
  ...TOPIC_CHECKS,
  ...GROUP_CHECKS,
];

interface DiagnosisTarget {
  readonly cluster: Cluster;
  readonly config: KafkaConfig;
  readonly topic: TopicLog;
  readonly group: string;
  readonly commits: GroupCommits;
}

/**
 * Checks that the cluster, topic and group meet the pipeline's needs. Changes nothing. Throws if no broker is
 * reachable.
 */
export async function diagnose(
  target: DiagnosisTarget,
  { lag }: Pick<DiagnosisRequest, 'lag'>,
): Promise<readonly Finding[]> {
  return findingsOf(KAFKA_CHECKS, await factsOf(target, lag));
}

async function factsOf(
  { cluster, config, topic, group, commits }: DiagnosisTarget,
  lag: number | null,
): Promise<KafkaFacts> {
  const { brokers } = await cluster.metadata([]);
  const settings = (
    kind: 'topic' | 'group',
    name: string,
    names: readonly string[],
  ): Promise<KafkaFacts['topicSettings']> => tryQuery(() => readSettings(cluster, 'any', kind, name, names));
  return {
    config,
    group,
    lag,
    brokers: brokers.size,
    supportsConsumerProtocol: await cluster.supports('any', HEARTBEAT),
    topic: await tryQuery(() => topic.metadata().catch(missing)),
    topicSettings: await settings('topic', config.topic, TOPIC_SETTINGS),
    brokerSettings: await tryQuery(async () => {
      const coordinator = await cluster.coordinator(group);
      return readSettings(cluster, coordinator, 'broker', String(coordinator), BROKER_SETTINGS);
    }),
    groupSettings: await settings('group', group, GROUP_SETTINGS),
    groupType: await tryQuery(() => readGroupType(cluster, group)),
    offsets: await tryQuery(() => readOffsets(topic, commits)),
  };
}

function missing(error: unknown): 'missing' {
  if (error instanceof KafkaError && error.code === 'KAFKA_TOPIC_MISSING') return 'missing';
  throw error;
}
