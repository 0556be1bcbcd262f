import { describe } from 'vitest';
import { KafkaLog } from './kafka-log.js';
import { describeSource } from './source.js';

describe('on a broker', () => {
  describeSource(
    'Kafka',
    false,
    async () => {
      const log = await KafkaLog.create();
      return {
        // What a snapshot is to a table, all that it holds is to a topic.
        source: ({ start = 'now' } = {}) => log.source({ start: start === 'now' ? 'now' : 'earliest' }),
        insert: (...keys) => log.insert(...keys),
        insertMany: (count, payload) => log.insertMany(count, payload),
        // The mark of its end lies in the partition, and is for nobody.
        commitElsewhere: async () => {
          const undone = await log.begin();
          await undone.insert('undone');
          await undone.rollback();
        },
        begin: () => log.begin(),
        cutConnections: () => log.cutConnections(),
        silence: () => log.silence(),
        [Symbol.asyncDispose]: () => log[Symbol.asyncDispose](),
      };
    },
    'offsets',
  );
});
