import { mkdtemp, readdir, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Offset, OffsetStore } from '@strandline/core';
import { fileOffsets, memoryOffsets } from '@strandline/stores/local';
import { redisOffsets } from '@strandline/stores/redis';
import { testRedis, testRedisCluster, uniqueName, type TestRedisCluster } from '@strandline/test-kit';
import type { Cluster, Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { offsetStoreSuite, type OffsetStoreBackend } from 'strandline/adapter';
import { describeSuite } from './describe-suite.js';

describeSuite(
  'memory as an offset store',
  offsetStoreSuite(() => {
    const storage = new Map<string, Offset>();
    return Promise.resolve({
      open: () => memoryOffsets({ storage }),
      lose: (pipeline) => Promise.resolve(void storage.delete(pipeline)),
      [Symbol.asyncDispose]: () => Promise.resolve(),
    });
  }),
);

describeSuite(
  'a directory of files as an offset store',
  offsetStoreSuite(async () => {
    const directory = await mkdtemp(path.join(tmpdir(), 'strandline-offsets-'));
    const directoryOf = (pipeline: string): string => path.join(directory, pipeline);
    const inFile = (damage: (file: string) => Promise<void>) => async (pipeline: string) => {
      const names = (await readdir(directoryOf(pipeline))).filter((name) => name.endsWith('.json'));
      for (const name of names) await damage(path.join(directoryOf(pipeline), name));
    };
    const holding = (text: string | Buffer) => inFile((file) => writeFile(file, text));
    return {
      open: () => fileOffsets({ directory }),
      lose: (pipeline) => rm(directoryOf(pipeline), { recursive: true }),
      corruptions: {
        cut: inFile((file) => truncate(file, 60)),
        empty: holding(''),
        garbage: holding(Buffer.from([0, 255, 1, 254])),
        json: holding('[1, 2]'),
        null: holding('null'),
        newer: holding('{"format": 2}'),
        unfinished: holding('{"format": 1, "pipeline": "unfinished", "epoch": 1}'),
        epoch: inFile(async (file) => {
          const offset = { identity: {}, watermark: '', completed: [], epoch: 1.5, revision: 0, savedAt: '' };
          await writeFile(file, JSON.stringify({ format: 1, pipeline: 'epoch', ...offset }));
        }),
        stranger: inFile(async (file) => {
          const offset = { identity: {}, watermark: '', completed: [], epoch: 1, revision: 0, savedAt: '' };
          await writeFile(file, JSON.stringify({ format: 1, pipeline: 'another', ...offset }));
        }),
      },
      corruptOtherRecords: async (pipeline, text) => {
        const files = ['bookmarks/a.json', 'replaced.json'];
        for (const file of files) await writeFile(path.join(directoryOf(pipeline), file), text);
      },
      [Symbol.asyncDispose]: () => rm(directory, { recursive: true }),
    };
  }),
);

interface RedisUnderTest extends AsyncDisposable {
  readonly client: Redis | Cluster;
  readonly keyPrefix: string;
  open(): OffsetStore;
}

describeSuite(
  'Redis as an offset store',
  offsetStoreSuite(async () => {
    const redis = await testRedis();
    const keyPrefix = redis.key('offsets');
    return redisBackend({
      client: redis.client,
      keyPrefix,
      open: () => redisOffsets({ url: redis.url, keyPrefix }),
      [Symbol.asyncDispose]: () => redis[Symbol.asyncDispose](),
    });
  }),
);

// Not in the suite: a store that ignores the revision only repeats more events after a late claim.
it.each(['memory', 'files', 'Redis'] as const)(
  '%s: a claim keeps the identity of an offset that was saved after its revision',
  async (kind) => {
    const directory = await mkdtemp(path.join(tmpdir(), 'strandline-offsets-'));
    onTestFinished(() => rm(directory, { recursive: true }));
    await using redis = await testRedis();
    const open = {
      memory: () => memoryOffsets(),
      files: () => fileOffsets({ directory }),
      Redis: () => redisOffsets({ url: redis.url, keyPrefix: redis.key('offsets') }),
    };
    const store = open[kind]();
    onTestFinished(() => store.close());
    const seed = { identity: { checkpoint: 'earlier' }, watermark: '0/1000:0' };
    const saved = { ...(await store.claim('shop', seed, 0)), identity: { checkpoint: 'later' }, revision: 1 };
    await store.commit('shop', saved);
    expect(await store.claim('shop', seed, 0)).toEqual({ ...saved, epoch: 2 });
    expect(await store.load('shop')).toEqual({ ...saved, epoch: 2 });
    expect(await store.claim('shop', seed, 1)).toEqual({ ...saved, epoch: 3, identity: seed.identity });
  },
);

describe('on three nodes', () => {
  let cluster: TestRedisCluster;
  beforeAll(async () => {
    cluster = await testRedisCluster();
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  describeSuite(
    'a Redis Cluster as an offset store',
    offsetStoreSuite(() => {
      const keyPrefix = uniqueName();
      return Promise.resolve(
        redisBackend({
          client: cluster.client,
          keyPrefix,
          open: () => redisOffsets({ ...cluster.connection, keyPrefix }),
          [Symbol.asyncDispose]: () => Promise.resolve(),
        }),
      );
    }),
  );
});

function redisBackend(redis: RedisUnderTest): OffsetStoreBackend {
  const { keyPrefix } = redis;
  const keyOf = (pipeline: string): string => `${keyPrefix}:{${pipeline}}:offset`;
  const field = (name: string, value: string) => async (pipeline: string) => {
    await redis.client.hset(keyOf(pipeline), name, value);
  };
  const withoutField = (name: string) => async (pipeline: string) => {
    await redis.client.hdel(keyOf(pipeline), name);
  };
  return {
    open: () => redis.open(),
    lose: async (pipeline) => {
      await redis.client.del(keyOf(pipeline));
    },
    corruptions: {
      'a string': async (pipeline) => {
        await redis.client.set(keyOf(pipeline), 'x');
      },
      'a list': async (pipeline) => {
        await redis.client.del(keyOf(pipeline));
        await redis.client.rpush(keyOf(pipeline), 'x');
      },
      'newer format': field('format', '2'),
      'no format': withoutField('format'),
      'no epoch': withoutField('epoch'),
      'no revision': withoutField('revision'),
      'epoch in words': field('epoch', 'seven'),
      'hexadecimal epoch': field('epoch', '0x10'),
      'fractional epoch': field('epoch', '1.5'),
      'negative epoch': field('epoch', '-1'),
      'epoch with a blank': field('epoch', ' 1'),
      'epoch in scientific notation': field('epoch', '1e3'),
      'epoch above 2^53': field('epoch', '9007199254740993'),
      'epoch of thirty digits': field('epoch', '1'.repeat(30)),
      'revision in words': field('revision', ''),
    },
    corruptOtherRecords: async (pipeline, text) => {
      await redis.client.hset(keyOf(pipeline), 'replaced', text);
      await redis.client.hset(`${keyPrefix}:{${pipeline}}:bookmarks`, 'a', text);
    },
    [Symbol.asyncDispose]: () => redis[Symbol.asyncDispose](),
  };
}

/** The scripts do not check these fields. A load detects their corruption, and a commit overwrites it. */
it.each(['identity', 'completed', 'watermark', 'savedAt'])(
  'Redis: a corrupt %s is reported',
  async (field) => {
    await using redis = await testRedis();
    await using store = redisOffsets({ url: redis.url, keyPrefix: redis.key('offsets') });
    const claimed = await store.claim('shop', { identity: {}, watermark: '0' });
    const [key = ''] = await redis.keys();
    await redis.client.hdel(key, field);
    await expect(store.load('shop')).rejects.toMatchObject({ code: 'OFFSETS_CORRUPT' });
    await redis.client.hset(key, field, '{"a": [}');
    if (field !== 'watermark' && field !== 'savedAt') {
      await expect(store.load('shop')).rejects.toMatchObject({ code: 'OFFSETS_CORRUPT' });
    }
    expect(await store.commit('shop', { ...claimed, revision: 1 })).toBe('saved');
    expect(await store.load('shop')).toMatchObject({ revision: 1 });
  },
);
