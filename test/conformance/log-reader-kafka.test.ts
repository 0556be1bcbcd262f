import { describe } from 'vitest';
import { KafkaLog } from './kafka-log.js';
import { describeLogReader } from './log-reader.js';

describe('on a broker', () => {
  describeLogReader(
    'Kafka',
    async () => {
      const log = await KafkaLog.create();
      return {
        source: () => log.source({ start: 'now' }),
        insert: (...keys) => log.insert(...keys),
        insertMany: (count, payload) => log.insertMany(count, payload),
        begin: () => log.begin(),
        cutConnections: () => log.cutConnections(),
        // Who reads beside the owner is a member of no group. That its connections have ended is seen when the broker goes on.
        belongings: async () => {
          const groups = [...(await log.kafka.admin.listGroups()).keys()];
          const members = (await log.kafka.describeGroup(log.group))?.members ?? [];
          return [
            ...groups.filter((name) => name.startsWith(log.kafka.name)),
            ...members.map(({ id }) => id),
          ];
        },
        [Symbol.asyncDispose]: () => log[Symbol.asyncDispose](),
      };
    },
    'offsets',
  );
});
