import type { Offset, OffsetStore } from '@strandline/core';
import { Cluster } from '../../packages/kafka/src/client/cluster.js';
import { memoryOffsets } from '@strandline/stores/local';
import { redisOffsets } from '@strandline/stores/redis';
import { testKafka, testRedis, waitUntil, type TestKafka } from '@strandline/test-kit';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseKafkaOptions } from '../../packages/kafka/src/source/config.js';
import { GroupCommits } from '../../packages/kafka/src/source/offsets/group-commits.js';
import {
  GroupOffsets,
  type PartitionCommits,
} from '../../packages/kafka/src/source/offsets/group-offsets.js';
import { PartsStore } from './kafka-parts-store.js';
import { offsetStoreSuite, type OffsetStoreBackend } from 'strandline/adapter';
import { describeSuite } from './describe-suite.js';

const METADATA_BYTES = 4_096;

describe('on a broker', () => {
  let kafka: TestKafka;
  let topic: string;
  let cluster: Cluster;

  beforeAll(async () => {
    kafka = await testKafka();
    topic = await kafka.topic(4);
    cluster = new Cluster(parseKafkaOptions({ brokers: kafka.brokers, topic }));
    // A new cluster makes the topic of the offsets when it is first asked for, and then each of its partitions has to be ready.
    const any = Array.from({ length: 12 }, () => new GroupCommits(cluster, kafka.group(), topic));
    await waitUntil('it keeps offsets', async () => {
      const asked = await Promise.allSettled(any.map((one) => one.fetch()));
      return asked.every(({ status }) => status === 'fulfilled');
    });
  });
  afterAll(async () => {
    cluster.close();
    await kafka[Symbol.asyncDispose]();
  });

  /** Groups that have no members: whoever asks may commit, so what fences is the store. */
  function groups(): PartitionCommits {
    const names = new Map<string, GroupCommits>();
    const of = (pipeline: string): GroupCommits => {
      const known = names.get(pipeline) ?? new GroupCommits(cluster, kafka.group(), topic);
      names.set(pipeline, known);
      return known;
    };
    return {
      fetch: async (pipeline, partition) => (await of(pipeline).fetch()).get(partition) ?? null,
      resume: () => Promise.resolve(),
      save: async (pipeline, commit) => {
        const result = (await of(pipeline).commit([commit], null)).get(commit.partition);
        return result === 'saved' || result === 'metadata' ? result : 'fenced';
      },
      set: async (pipeline, commit) => {
        await of(pipeline).commit([commit], null);
      },
      clear: (pipeline, partition) => of(pipeline).clear(partition),
      close: () => Promise.resolve(),
    };
  }

  /** Copies each commit into its store at once, as the suite looks for what is there after each. */
  function backend(
    open: () => OffsetStore,
    forget: (part: string) => Promise<unknown>,
  ): Omit<OffsetStoreBackend, typeof Symbol.asyncDispose> {
    const commits = groups();
    const texts = new Map<string, string>();
    return {
      takesOnly: 'positions',
      open: () => new PartsStore(new GroupOffsets(open(), commits, METADATA_BYTES, 0), texts),
      lose: async (pipeline) => {
        await forget(PartsStore.nameOf(pipeline));
        await commits.clear(pipeline, 3);
      },
    };
  }

  describeSuite(
    'a consumer group and memory as an offset store',
    offsetStoreSuite(() => {
      const storage = new Map<string, Offset>();
      return Promise.resolve({
        ...backend(
          () => memoryOffsets({ storage }),
          (part) => Promise.resolve(storage.delete(part)),
        ),
        [Symbol.asyncDispose]: () => Promise.resolve(),
      });
    }),
  );

  describeSuite(
    'a consumer group and Redis as an offset store',
    offsetStoreSuite(async () => {
      const redis = await testRedis();
      const keyPrefix = redis.key('offsets');
      const keyOf = (part: string): string => `${keyPrefix}:{${part}}:offset`;
      const field = (name: string, value: string) => async (pipeline: string) => {
        await redis.client.hset(keyOf(PartsStore.nameOf(pipeline)), name, value);
      };
      return {
        ...backend(
          () => redisOffsets({ url: redis.url, keyPrefix }),
          (part) => redis.client.del(keyOf(part)),
        ),
        corruptions: { 'newer format': field('format', '2'), 'epoch in words': field('epoch', 'seven') },
        [Symbol.asyncDispose]: () => redis[Symbol.asyncDispose](),
      };
    }),
  );

  it('a watermark that is no place in the partition is refused', async () => {
    const store = new GroupOffsets(memoryOffsets(), groups(), METADATA_BYTES);
    for (const watermark of ['', 'yesterday', '2:7'])
      await expect(store.claim('shop@3', { identity: {}, watermark })).rejects.toMatchObject({
        code: 'KAFKA_POSITION',
      });
    await store.close();
  });
});
