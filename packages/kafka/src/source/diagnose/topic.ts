import { continueAt } from '../log/log-errors.js';
import { answerOf, durationText, fail, pass, warn, type Check, type Verdict } from '@strandline/core';
import type { TopicView } from '../../client/metadata.js';
import type { KafkaFacts, Settings } from './facts.js';

export const TOPIC_SETTINGS = [
  'min.insync.replicas',
  'unclean.leader.election.enable',
  'cleanup.policy',
  'retention.ms',
] as const;

const LOST = 'Without in-sync replicas, one failed disk loses acknowledged records.';

/** With only two replicas, the failure of one broker can either lose acknowledged records or block writes. */
const SAFE_REPLICAS = 3;
const IN_SYNC = 2;
/** Warn when the lag reaches this fraction of the retention time. */
const RETENTION_WARNING = 0.5;

export const TOPIC_CHECKS: readonly Check<KafkaFacts>[] = [
  {
    /** The topic exists. */
    check: 'kafka-topic',
    why: 'Strandline does not create the topic, because the partition count cannot change without moving keys.',
    judge: ({ topic, config }: KafkaFacts): Verdict => {
      const found = answerOf(topic);
      return found === 'missing'
        ? fail(
            `the topic ${config.topic} does not exist`,
            `kafka-topics --bootstrap-server … --create --topic ${config.topic} --partitions 12 --replication-factor 3 --config min.insync.replicas=2`,
          )
        : pass(`${config.topic} with ${String(found.partitions.length)} partitions`);
    },
  },
  {
    /** Every partition has a leader. */
    check: 'kafka-leaders',
    why: 'A partition without a leader cannot be read or written.',
    judge: ofTopic((topic) => {
      const without = numbersOf(topic, ({ leader }) => leader === null);
      return without.length === 0
        ? pass('each partition has a leader')
        : fail(
            `the partitions ${without.join(', ')} have no leader`,
            'Start the brokers that host these partitions.',
          );
    }),
  },
  {
    /** All replicas are in sync. */
    check: 'kafka-in-sync',
    why: LOST,
    judge: ofTopic((topic) => {
      const behind = numbersOf(topic, ({ inSync, replicas }) => inSync.length < replicas.length);
      return behind.length === 0
        ? pass('all replicas are in sync')
        : warn(
            `the partitions ${behind.join(', ')} have replicas that are out of sync`,
            'List them with kafka-topics --bootstrap-server … --describe --under-replicated-partitions, ' +
              'and check the lagging brokers.',
          );
    }),
  },
  {
    /** The replication factor is at least 3. */
    check: 'kafka-replication',
    why: LOST,
    judge: ofTopic((topic) => {
      const copies = replicationFactorOf(topic);
      return copies >= SAFE_REPLICAS
        ? pass(`replication factor ${String(copies)}`)
        : warn(
            `replication factor ${String(copies)}`,
            'kafka-reassign-partitions --bootstrap-server … with three replicas for each partition.',
          );
    }),
  },
  {
    /** `min.insync.replicas` is at least 2, and below the replication factor. */
    check: 'kafka-min-in-sync',
    why:
      'With acks=all, this many replicas must store a write. ' +
      'With 1, one broker can lose it; with all of them, one broker outage blocks writes.',
    judge: ofSettings((settings, topic, name) => {
      const least = Number(settings.get('min.insync.replicas') ?? 1);
      const found = `min.insync.replicas ${String(least)} of ${String(replicationFactorOf(topic))}`;
      return least >= IN_SYNC && least < replicationFactorOf(topic)
        ? pass(found)
        : warn(found, alterTopic(name, 'min.insync.replicas', String(IN_SYNC)));
    }),
  },
  {
    /** `unclean.leader.election.enable` is false. */
    check: 'kafka-unclean-election',
    why:
      'An out-of-sync leader reuses the offsets of lost records: ' +
      'the pipeline stops with KAFKA_LOG_TRUNCATED, or misses records without noticing.',
    judge: ofSettings((settings, _, name) =>
      settings.get('unclean.leader.election.enable') === 'true'
        ? warn(
            'unclean.leader.election.enable true',
            alterTopic(name, 'unclean.leader.election.enable', 'false'),
          )
        : pass('unclean.leader.election.enable false'),
    ),
  },
  {
    /** The topic is not compacted. */
    check: 'kafka-cleanup',
    why: 'Compaction keeps only the last record of each key, even if earlier ones have not been handled.',
    judge: ofSettings((settings, _, name) => {
      const policy = settings.get('cleanup.policy') ?? 'delete';
      return policy.includes('compact')
        ? warn(`cleanup.policy ${policy}`, alterTopic(name, 'cleanup.policy', 'delete'))
        : pass(`cleanup.policy ${policy}`);
    }),
  },
  {
    /** `retention.ms` is more than twice the pipeline's lag. */
    check: 'kafka-retention',
    why: 'Kafka deletes old records whether or not they were handled. The pipeline then stops with KAFKA_HISTORY_GONE.',
    judge: retentionVerdict,
  },
  {
    /** The topic still has every unhandled record. */
    check: 'kafka-history',
    why: 'The pipeline cannot run if records were deleted before they were handled.',
    judge: ({ offsets }: KafkaFacts): Verdict | null => {
      const all = answerOf(offsets);
      if (all.length === 0) return null;
      const gone = all.filter(({ next, start }) => next < start);
      return gone.length === 0
        ? pass('the topic still has every unhandled record')
        : {
            causeCode: 'KAFKA_HISTORY_GONE',
            ...fail(
              gone
                .map(
                  ({ partition, next, start }) =>
                    `partition ${String(partition)} begins at offset ${String(start)}, but the pipeline needs ${String(next)}`,
                )
                .join('; '),
              continueAt(
                gone,
                gone.reduce((sum, { next, start }) => sum + start - next, 0),
              ),
            ),
          };
    },
  },
];

function retentionVerdict({ topicSettings, topic, lag, config }: KafkaFacts): Verdict | null {
  if (answerOf(topic) === 'missing') return null;
  const retention = Number(answerOf(topicSettings).get('retention.ms') ?? -1) / 1_000;
  if (retention < 0) return pass('retention.ms -1: records never expire');
  const found = `retention.ms ${durationText(retention)}`;
  if (lag === null || lag < retention * RETENTION_WARNING) return pass(found);
  return warn(
    `${found}, and the pipeline is ${durationText(lag)} behind`,
    alterTopic(config.topic, 'retention.ms', String(Math.ceil(lag * 4) * 1_000)),
  );
}

/** Skips a check if the topic is missing, which `kafka-topic` already reports. */
function ofTopic(judge: (topic: TopicView) => Verdict): (facts: KafkaFacts) => Verdict | null {
  return ({ topic }) => {
    const found = answerOf(topic);
    return found === 'missing' ? null : judge(found);
  };
}

function ofSettings(
  judge: (settings: Settings, topic: TopicView, name: string) => Verdict,
): (facts: KafkaFacts) => Verdict | null {
  return ({ topic, topicSettings, config }) => {
    const found = answerOf(topic);
    return found === 'missing' ? null : judge(answerOf(topicSettings), found, config.topic);
  };
}

function numbersOf(
  { partitions }: TopicView,
  is: (partition: TopicView['partitions'][number]) => boolean,
): number[] {
  return [...partitions.entries()].flatMap(([number, partition]) => (is(partition) ? [number] : []));
}

/** The lowest replication factor of any partition. */
function replicationFactorOf({ partitions }: TopicView): number {
  return Math.min(...partitions.map(({ replicas }) => replicas.length));
}

function alterTopic(topic: string, setting: string, value: string): string {
  return `kafka-configs --bootstrap-server … --alter --entity-type topics --entity-name ${topic} --add-config ${setting}=${value}`;
}
