import { describeConfigsV4, metadataV12 } from '@platformatic/kafka/apis';
import type { Asked } from '@strandline/core';
import { brokerError } from '../client/broker-error.js';
import { Cluster } from '../client/cluster.js';
import type { TopicView } from '../client/metadata.js';
import type { ClusterConfig } from '../client/cluster-options.js';
import { readThrown } from '@strandline/core';

export interface TopicFacts {
  readonly topic: string;
  /** Null if the topic does not exist. */
  readonly view: TopicView | null;
  /** Whether this user may write to it. */
  readonly writable: boolean;
  readonly settings: Asked<{ readonly minInSync: number; readonly maxMessageBytes: number }>;
}

export interface ClusterFacts {
  readonly brokers: number;
  readonly clusterId: string | null;
  readonly topic: TopicFacts | null;
}

/** Kafka's resource type for topics, and the WRITE bit of a topic's authorized operations. */
const TOPIC = 2;
const WRITE = 1 << 4;
const CONFIGS = [describeConfigsV4.api] as const;
const METADATA = [metadataV12.api] as const;

/**
 * Reads the facts that the relay's checks need, or returns the failure if the cluster cannot be queried. Changes
 * nothing.
 *
 * @param topic null if the topic depends on the event
 */
export async function collectFacts(
  config: ClusterConfig,
  topic: string | null,
): Promise<ClusterFacts | { readonly failure: string; readonly remedy: string }> {
  const cluster = new Cluster(config);
  try {
    const view = await cluster.metadata(topic === null ? [] : [topic]);
    const found = topic === null ? null : (view.topics.get(topic) ?? null);
    return {
      brokers: view.brokers.size,
      clusterId: view.clusterId,
      topic:
        topic === null
          ? null
          : {
              topic,
              view: found,
              writable: await mayWrite(cluster, topic),
              settings: await settingsOf(cluster, topic),
            },
    };
  } catch (error) {
    const { remedy } = error as { readonly remedy?: unknown };
    return {
      failure: readThrown(error).message,
      remedy: typeof remedy === 'string' ? remedy : "See the broker's log.",
    };
  } finally {
    cluster.close();
  }
}

async function mayWrite(cluster: Cluster, topic: string): Promise<boolean> {
  const { topics } = await cluster.send('any', METADATA, [[topic], false, true]);
  return topics.some(({ topicAuthorizedOperations: operations }) => (operations & WRITE) !== 0);
}

async function settingsOf(cluster: Cluster, topic: string): Promise<TopicFacts['settings']> {
  const names = ['min.insync.replicas', 'max.message.bytes'];
  const resource = { resourceType: TOPIC, resourceName: topic, configurationKeys: names } as const;
  const { results } = await cluster.send('any', CONFIGS, [[resource], false, false]);
  const [result] = results;
  const error = brokerError(result?.errorCode ?? 0);
  if (result === undefined || error !== null) {
    return {
      unasked: `cannot read the settings of ${topic} (${error?.name ?? 'no answer'})`,
      remedy: `Grant the user DESCRIBE_CONFIGS on the topic ${topic}.`,
    };
  }
  const valueOf = (wanted: string): number =>
    Number(result.configs.find(({ name }) => name === wanted)?.value ?? Number.NaN);
  return {
    answer: { minInSync: valueOf('min.insync.replicas'), maxMessageBytes: valueOf('max.message.bytes') },
  };
}
