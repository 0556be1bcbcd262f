import { answerOf, durationText, fail, pass, warn, type Check, type Verdict } from '@strandline/core';
import type { KafkaFacts } from './facts.js';

export const BROKER_SETTINGS = [
  'group.consumer.session.timeout.ms',
  'offsets.retention.minutes',
  'offset.metadata.max.bytes',
] as const;
export const GROUP_SETTINGS = ['consumer.session.timeout.ms'] as const;

/** Kafka's default, seven days, in minutes. */
const MIN_RETENTION = 10_080;

export const GROUP_CHECKS: readonly Check<KafkaFacts>[] = [
  {
    /** The group uses the configured protocol, or does not exist yet. */
    check: 'kafka-group',
    why: 'All members of a group must use the same protocol, unless the broker migrates the group to the newer one.',
    judge: ({ groupType, group, supportsConsumerProtocol, config }: KafkaFacts): Verdict => {
      const type = answerOf(groupType);
      if (type === null) return pass(`${group} does not exist yet`);
      const isClassic = config.groupProtocol === 'classic' || !supportsConsumerProtocol;
      return type === (isClassic ? 'classic' : 'consumer')
        ? pass(`${group}: a ${isClassic ? 'classic' : 'consumer'} group`)
        : // Only a warning: the broker converts an empty classic group, such as one whose offsets were set by hand.
          warn(
            `${group} is a ${type} group`,
            'Give the pipeline its own group (the group option), or remove the consumers that use the other protocol.',
          );
    },
  },
  {
    /** The group's `consumer.session.timeout.ms`, or else the broker's default, is at least `sessionTimeout`. */
    check: 'kafka-session',
    why: 'A disconnected process must stop its handlers before the broker reassigns its partitions.',
    judge: ({ groupSettings, brokerSettings, config, group }: KafkaFacts): Verdict => {
      const own = answerOf(groupSettings).get('consumer.session.timeout.ms');
      const session = Number(own ?? answerOf(brokerSettings).get('group.consumer.session.timeout.ms') ?? 0);
      const found =
        `the broker's session timeout is ${durationText(session / 1_000)}, ` +
        `sessionTimeout is ${durationText(config.sessionTimeout / 1_000)}`;
      return session >= config.sessionTimeout
        ? pass(found)
        : fail(
            found,
            `${alterGroup(group, 'consumer.session.timeout.ms', String(config.sessionTimeout))} -- or sessionTimeout: ${String(session)}`,
          );
    },
  },
  {
    /** `offsets.retention.minutes` is at least a week. */
    check: 'kafka-offsets-retention',
    why:
      'Kafka deletes the offsets of a group that has been empty for this ' +
      'long. The offset store has a copy that is a few seconds older.',
    judge: ({ brokerSettings }: KafkaFacts): Verdict | null => {
      const minutes = answerOf(brokerSettings).get('offsets.retention.minutes');
      if (minutes === undefined) return null;
      const found = `offsets.retention.minutes ${minutes} (${durationText(Number(minutes) * 60)})`;
      return Number(minutes) >= MIN_RETENTION
        ? pass(found)
        : warn(
            found,
            `Set offsets.retention.minutes=${String(MIN_RETENTION)} in server.properties of each broker.`,
          );
    },
  },
  {
    /** `offset.metadata.max.bytes` is at least `metadataBytes`. */
    check: 'kafka-metadata',
    why: 'Settled ranges above the watermark are saved in the commit metadata if they fit, and otherwise in the offset store.',
    judge: ({ brokerSettings, config }: KafkaFacts): Verdict | null => {
      const bytes = answerOf(brokerSettings).get('offset.metadata.max.bytes');
      if (bytes === undefined) return null;
      const found = `offset.metadata.max.bytes ${bytes}, metadataBytes is ${String(config.metadataBytes)}`;
      return Number(bytes) >= config.metadataBytes
        ? pass(found)
        : warn(
            found,
            `Set metadataBytes: ${bytes}, so that oversized commits are not rejected and sent again.`,
          );
    },
  },
];

function alterGroup(group: string, setting: string, value: string): string {
  return `kafka-configs --bootstrap-server … --alter --entity-type groups --entity-name '${group.replaceAll("'", String.raw`'\''`)}' --add-config ${setting}=${value}`;
}
