import { MemoryDeadLetters } from '@strandline/test-kit';
import { describe, expect, it, vi } from 'vitest';
import type { OperationsContext } from '../../src/commands/context.js';
import { DeadLetterOperations } from '../../src/commands/dead-letters.js';
import { completeStore } from '../../src/support/complete-ports.js';
import { pages } from '../../src/support/pages.js';
import { livePipeline } from '../helpers/live-pipeline.js';
import { event, FakeStore, recordingLog, noSource } from '../helpers/fixtures.js';

const OPTIONS = { name: 'shop', source: noSource, log: recordingLog().log, handle: () => undefined };

/** A pipeline that is not running, with the dead letters 5, 3, 1 of key a and 2, 4 of key b. A page has at most two. */
async function withDeadLetters() {
  const store = new MemoryDeadLetters().store();
  const fence = { pipeline: 'shop', epoch: 1 };
  await store.claim(fence, 'p0');
  for (const n of [1, 2, 3, 4, 5]) {
    const [key, where] = n % 2 === 1 ? (['a', 'front'] as const) : (['b', 'behind'] as const);
    const letter = { event: event(key, n), reason: 'behind', failure: null } as const;
    await store.park(fence, key, [letter], where, { perKey: 10, inAll: 10 });
  }
  const tables = store.desk();
  const list = vi.fn<typeof tables.list>((name, filter, { after, limit }) =>
    tables.list(name, filter, { after, limit: Math.min(2, limit) }),
  );
  const close = vi.fn(() => Promise.resolve());
  const connect = vi.fn(() => ({ ...tables, list, close }));
  const pipeline = livePipeline({
    ...OPTIONS,
    offsets: new FakeStore(),
    deadLetters: { ...store, desk: connect },
  });
  const client = pipeline.deadLetters ?? expect.fail('no client');
  return {
    pipeline,
    client,
    connect,
    list,
    close,
    remove: async (id: string) =>
      store.remove?.(fence, [(await tables.show('shop', id)) ?? expect.fail('not stored')]),
  };
}

describe('pipeline.deadLetters', () => {
  it('is null without a dead-letter store', () => {
    expect(livePipeline({ ...OPTIONS, offsets: new FakeStore() }).deadLetters).toBeNull();
  });

  it("connects on first use, and acts on the pipeline's dead letters without running it", async () => {
    const { pipeline, client, connect, list } = await withDeadLetters();
    expect(client).toBe(pipeline.deadLetters);
    expect(connect).not.toHaveBeenCalled();
    expect(await client.counts()).toEqual({ keys: 2, waiting: 5, skipped: 0 });
    expect((await client.list()).map(({ id }) => id)).toEqual(['1', '2']);
    expect(list).toHaveBeenLastCalledWith('shop', {}, { after: null, limit: 100, content: true });
    expect(await client.list({ key: 'a' }, { after: '1', limit: 1 })).toMatchObject([{ id: '3' }]);
    expect(await client.show('3')).toMatchObject({ id: '3' });
    expect(await client.retry({ error: 'timeout' })).toEqual([]);
    expect(await client.retry()).toEqual(['a', 'b']);
    expect(await client.skip('b')).toMatchObject({ id: '2' });
    expect(await client.skip('c')).toBeNull();
    expect(await client.discard('a')).toBe(3);
    expect(connect).toHaveBeenCalledOnce();
  });

  it('exports key by key in delivery order, and omits a dead letter that is removed meanwhile', async () => {
    const { client, remove } = await withDeadLetters();
    const all: string[] = [];
    for await (const { id } of client.export()) {
      if (all.length === 0) await remove('4');
      all.push(id);
    }
    expect(all).toEqual(['5', '3', '1', '2']);
    const ofB: string[] = [];
    for await (const { id } of client.export({ key: 'b' })) ofB.push(id);
    expect(ofB).toEqual(['2']);
  });

  it('is closed with the pipeline, and opens no connection after that', async () => {
    const { pipeline, client, close } = await withDeadLetters();
    await client.counts();
    await pipeline.stop();
    await pipeline.stop();
    expect(close).toHaveBeenCalledOnce();
    await expect(client.counts()).rejects.toMatchObject({ code: 'PIPELINE_STATE' });
    const unused = await withDeadLetters();
    await unused.pipeline.stop();
    await expect(unused.client.retry()).rejects.toMatchObject({ code: 'PIPELINE_STATE' });
    expect(unused.connect).not.toHaveBeenCalled();
  });
});

it.each([1, 7, 100])(
  'merges partitions into pages of 8 MiB and up to %i, and passes over nothing',
  async (limit) => {
    const store = new MemoryDeadLetters().store();
    const [names, limits] = [['a', 'b', 'c'], { perKey: 1_000, inAll: 1_000 }];
    for (const pipeline of names) await store.claim({ pipeline, epoch: 1 }, 'p0');
    for (let n = 1; n <= 200; n += 1) {
      const bytes = n > 120 && n % 4 === 0 ? (n % 11) * 2 ** 20 : 1;
      const letter = { event: event('k', n, bytes), reason: 'behind', failure: null } as const;
      await store.park({ pipeline: names[(n % 7) % 3] ?? '', epoch: 1 }, 'k', [letter], 'behind', limits);
    }
    const context = { runner: { storedNames: () => names } } as unknown as OperationsContext;
    const client = new DeadLetterOperations(context, completeStore(store), limits);
    expect(await client.list({}, { limit })).toHaveLength(limit);
    const ids: number[] = [];
    for await (const page of pages((after) => client.list({}, { after, limit }))) {
      const bytes = page.reduce((sum, letter) => sum + letter.event.bytes, 0);
      expect(page.length === 1 || bytes <= 8 * 2 ** 20).toBe(true);
      ids.push(...page.map((letter) => Number(letter.event.id)));
    }
    expect(ids).toEqual(Array.from({ length: 200 }, (_, index) => index + 1));
  },
);
