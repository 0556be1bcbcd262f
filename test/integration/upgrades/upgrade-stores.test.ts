import type { FormerControls } from 'strandline/adapter';
import { partOf, type OffsetStore } from '@strandline/core';
import { testRedis } from '@strandline/test-kit';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileOffsets, memoryOffsets, redisOffsets } from 'strandline';
import { describe, expect, test, vi } from 'vitest';
import { identityOf } from '../../../packages/kafka/src/source/identity.js';
import { markIn } from '../../../packages/kafka/src/source/offsets/completed.js';
import { GroupOffsets } from '../../../packages/kafka/src/source/offsets/group-offsets.js';
import { newestOf } from '../../../packages/kafka/src/source/offsets/newest.js';
import { fixture, readRecords, releases } from '../../upgrade/fixtures.js';
import { dumpFiles, dumpRedis } from '../../upgrade/raw-stores.js';

interface Restored extends AsyncDisposable {
  readonly store: OffsetStore;
  dump(): Promise<unknown>;
}

const SEED = { identity: {}, watermark: '3:0' };

function newer(found: string): object {
  const message: unknown = expect.stringMatching(`newer release.*found ${found}`);
  return { code: 'OFFSETS_CORRUPT', transient: false, message };
}

function inFormat(format: string | undefined, json: string): string {
  return format === undefined ? json : json.replace(/"format":\d+/, `"format":${format}`);
}

/** Each restores a release's records, optionally marked with another format number. */
const RESTORE = {
  async redis(release: string, format?: string): Promise<Restored> {
    const redis = await testRedis();
    for (const [key, hash] of Object.entries(fixture(release, 'redis').raw))
      for (const [field, text] of Object.entries(hash))
        await redis.client.hset(
          redis.key(key),
          field,
          field === 'format' ? (format ?? text) : inFormat(format, text),
        );
    const store = redisOffsets({ url: redis.url, keyPrefix: redis.prefix.slice(0, -1) });
    return {
      store,
      dump: () => dumpRedis(redis.client, redis.prefix),
      async [Symbol.asyncDispose]() {
        await store.close();
        await redis[Symbol.asyncDispose]();
      },
    };
  },
  files(release: string, format?: string): Promise<Restored> {
    const directory = mkdtempSync(path.join(tmpdir(), 'strandline-upgrade-'));
    for (const [name, text] of Object.entries(fixture(release, 'files').raw)) {
      mkdirSync(path.dirname(path.join(directory, name)), { recursive: true });
      writeFileSync(path.join(directory, name), inFormat(format, text));
    }
    const store = fileOffsets({ directory });
    return Promise.resolve({
      store,
      dump: () => Promise.resolve(dumpFiles(directory)),
      async [Symbol.asyncDispose]() {
        await store.close();
        rmSync(directory, { recursive: true });
      },
    });
  },
};

describe.each(releases())('release %s', (release) => {
  describe.each(['redis', 'files'] as const)('records in %s', (kind) => {
    const { records } = fixture(release, kind);

    test('are read whole, and can be claimed and committed', async () => {
      await using restored = await RESTORE[kind](release);
      const { store } = restored;
      expect(await store.list()).toHaveLength(
        Object.values(records).filter(({ offset }) => offset !== null).length,
      );
      for (const [name, expected] of Object.entries(records)) {
        // A release's records also have its status reports, which are of no use once its processes have ended.
        const { offset, replaced, bookmarks, controls } = expected;
        expect(await readRecords(store, name)).toMatchObject({ offset, replaced, bookmarks, controls });
        const claimed = await store.claim(name, SEED);
        const { watermark, completed, epoch } = expected.offset ?? { ...SEED, completed: [], epoch: 2 };
        expect(claimed).toMatchObject({ watermark, completed, epoch: epoch + 1 });
        expect(await store.commit(name, { ...claimed, revision: claimed.revision + 1 })).toBe('saved');
      }
    });

    test('that are damaged bookmarks can be deleted', async () => {
      await using restored = await RESTORE[kind](release, 'not JSON');
      const { bookmarks } = restored.store;
      const name = records['postgres']?.bookmarks[0]?.name ?? expect.fail('no bookmark');
      await expect(bookmarks.get('postgres', name)).rejects.toMatchObject({ code: 'OFFSETS_CORRUPT' });
      expect(await bookmarks.delete('postgres', name)).toBe(true);
    });

    test('in a newer format are refused by name and left unchanged', async () => {
      await using restored = await RESTORE[kind](release, '99');
      const { store } = restored;
      const before = await restored.dump();
      const { offset, controls, bookmarks } = records['postgres'] ?? expect.fail('no records');
      const former = store.controls as FormerControls;
      for (const use of [
        () => store.load('postgres'),
        () => store.load('reset'),
        () => store.list(),
        () => store.claim('postgres', SEED),
        () => store.commit('postgres', { ...(offset ?? expect.fail('no offset')), revision: 100 }),
        () => store.replace('postgres', offset, null),
        () => store.replaced('set'),
        () => store.bookmarks.list('postgres'),
        () => store.bookmarks.delete('postgres', bookmarks[0]?.name ?? expect.fail('no bookmark')),
        () => former.load('postgres'),
        () => former.remove('postgres', controls),
      ])
        await expect(use()).rejects.toMatchObject(newer('format "?99'));
      expect(await restored.dump()).toEqual(before);
    });
  });

  test('Kafka commit metadata and identities are read whole', () => {
    const { commits, identity } = fixture(release, 'kafka');
    expect(identityOf('cluster-id', 'orders', 'topic-id', 3)).toMatchObject(identity);
    for (const { commit, replacedAt, offset, mark } of commits) {
      expect(newestOf(commit, null)).toEqual(offset);
      expect(markIn(commit.metadata, replacedAt)).toEqual(mark);
    }
  });
});

test.each(['strandline2 1 1 1', 'strandline10', 'strandline3:{}'])(
  'Kafka metadata %j is refused by name and left unchanged',
  async (metadata) => {
    const write = vi.fn<() => never>();
    const store = memoryOffsets();
    const fetch = () => Promise.resolve({ partition: 3, offset: 9, metadata });
    const offsets = new GroupOffsets(
      store,
      { fetch, resume: write, save: write, set: write, clear: write, close: write },
      4_096,
    );
    const name = partOf('orders', 3);
    for (const use of [
      () => offsets.load(name),
      () => offsets.claim(name, SEED),
      () => offsets.replace(name, null, null),
    ])
      await expect(use()).rejects.toMatchObject(newer(metadata.split(/\W/)[0] ?? ''));
    expect(write).not.toHaveBeenCalled();
    expect(await store.list()).toEqual([]);
  },
);
