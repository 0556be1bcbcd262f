import { readPart, type Offset, type OffsetStore } from '@strandline/core';
import { kafkaCluster, testDatabase, TestLog, waitUntil } from '@strandline/test-kit';
import { deadLetters, definePipeline, kafka, memoryOffsets, type Pipeline } from 'strandline';
import { describe, expect, test } from 'vitest';

const TOPIC = 'orders';
/** Not the first one: in an answer its number would look the same as no error. */
const PARTITION = 1;

/** Ends a process between its claim in the store and its commit to the group. */
function dyingInClaim(store: OffsetStore): OffsetStore {
  const claim = store.claim.bind(store);
  store.claim = async (part, seed) => {
    const claimed = await claim(part, seed);
    if (readPart(part)?.partition === PARTITION) throw new Error('planted');
    return claimed;
  };
  return store;
}

describe('completeness, when a replica that was behind has become the leader', () => {
  test(
    'other records under offsets that were read stop the pipeline, until its offset is set',
    { timeout: 240_000 },
    async () => {
      await using cluster = await kafkaCluster({ 'unclean.leader.election.interval.ms': '500' });
      await using db = await testDatabase();
      const [leader, follower] = cluster.nodes;
      await cluster.admin.createTopics({
        topics: [TOPIC],
        assignments: [0, PARTITION].map((partition) => ({ partition, brokers: [1, 2] })),
        configs: [
          { name: 'min.insync.replicas', value: '1' },
          { name: 'unclean.leader.election.enable', value: 'true' },
        ],
      });
      const produce = (...keys: readonly string[]): Promise<void> =>
        cluster.produce(
          TOPIC,
          keys.map((key) => ({ key, value: '{}', partition: PARTITION })),
        );
      const until = (what: string, condition: () => boolean | Promise<boolean>): Promise<unknown> =>
        waitUntil(what, condition, { deadlineMs: 60_000 });
      const storage = new Map<string, Offset>();
      const handled: string[] = [];
      const define = (offsets: OffsetStore = memoryOffsets({ storage })): Pipeline =>
        definePipeline({
          name: 'shop',
          source: kafka({ brokers: cluster.brokers, topic: TOPIC, sessionTimeout: 6_000 }),
          offsets,
          deadLetters: deadLetters({ postgres: { url: db.url } }),
          log: new TestLog(),
          handle: ({ key }) => void handled.push(key),
        });
      await produce('on both');
      {
        await using pipeline = define();
        await pipeline.start();
        await follower?.stop();
        await produce('on the leader alone');
        await until('both are saved', () => pipeline.status().savedWatermark === '0:-1 1:1');
      }
      await leader?.kill();
      await follower?.start();
      await until(
        'the follower leads',
        async () => (await cluster.partitions(TOPIC))[PARTITION]?.leader === 2,
      );
      await produce('in its place', 'behind it');

      {
        await using pipeline = define(dyingInClaim(memoryOffsets({ storage })));
        await expect(pipeline.start().then(() => pipeline.finished)).rejects.toThrow('planted');
      }

      // A supervisor would start it again.
      for (let starts = 0; starts < 2; starts += 1) {
        await using pipeline = define();
        const end = pipeline
          .start()
          .then(() => pipeline.finished)
          .catch((error: unknown) => error);
        await until('it stops or goes on', () => pipeline.status().state === 'failed' || handled.length > 2);
        expect(handled).toEqual(['on both', 'on the leader alone']);
        expect(await end).toMatchObject({ code: 'KAFKA_LOG_TRUNCATED', position: '1:0' });
      }
      await using pipeline = define();
      await pipeline.offset.set({ position: '1:0' });
      await pipeline.start();
      await until('it goes on', () => handled.length === 4);
      expect(handled.slice(2)).toEqual(['in its place', 'behind it']);
    },
  );
});
