import assert from 'node:assert/strict';
import type { DeadLetter, DeadLetterFilter, ResolveCheck } from '@strandline/core';
import { assertFields } from '../assertions.js';
import { closing } from '../case.js';
import {
  event,
  failure,
  headOf,
  ids,
  letter,
  lettersOf,
  parked,
  PIPELINE,
  NO_LIMITS,
  waiting,
  type Claimed,
  type Each,
} from './fixtures.js';

/** a: 1 (failed), 2; b: 3 (failed, of another type, with a code); c: 4 (skipped), 5 (skipped). */
async function fill(claimed: Claimed): Promise<void> {
  const { store, fence } = claimed;
  await parked(claimed, 'a', 1, 2);
  const lost = failure('connection lost');
  const refused = { ...lost, error: { ...lost.error, name: 'TimeoutError', code: 'E100%_' } };
  const other = { event: event('b', 3, { type: 'Paid ' }), reason: 'failed' as const, failure: refused };
  await store.park(fence, 'b', [other], 'behind', NO_LIMITS);
  for (const n of [4, 5]) await store.skip(fence, letter(event('c', n), 'failed'), NO_LIMITS);
}

const FILTERS: readonly (readonly [DeadLetterFilter, readonly string[]])[] = [
  [{}, ['1', '2', '3', '4', '5']],
  [{ key: 'a' }, ['1', '2']],
  [{ key: 'A' }, []],
  [{ type: 'paid' }, ['1', '2', '4', '5']],
  [{ type: 'Paid ' }, ['3']],
  [{ type: 'Paid' }, []],
  [{ error: 'stock' }, ['1', '4', '5']],
  [{ error: 'Timeout' }, ['3']],
  [{ error: '0%_' }, ['3']],
  [{ error: '%' }, ['3']],
  [{ error: 'lost' }, ['3']],
  [{ error: 'LOST' }, []],
  [{ state: 'waiting' }, ['1', '2', '3']],
  [{ state: 'skipped' }, ['4', '5']],
  [{ olderThan: 0 }, ['1', '2', '3', '4', '5']],
  [{ olderThan: 3_600_000 }, []],
  [{ key: 'c', error: 'stock', state: 'skipped', type: 'paid', olderThan: 0 }, ['4', '5']],
];

export function clientCases(each: Each): void {
  each('list applies each filter', async (claimed) => {
    await fill(claimed);
    for (const [filter, expected] of FILTERS) {
      const found = await claimed.client.list(PIPELINE, filter, { after: null, limit: 10 });
      assert.deepEqual(ids(found), expected, JSON.stringify(filter));
    }
  });

  each('a store opens a client that can change keys after the store is closed', async (claimed) => {
    await fill(claimed);
    const { store, client } = claimed;
    await using own = closing(store.desk());
    assert.deepEqual(await own.counts(PIPELINE), await client.counts(PIPELINE));
    await store.close();
    assert.deepEqual(await own.retry(PIPELINE, { key: 'a' }), ['a']);
  });

  each('list returns pages', async (claimed) => {
    await fill(claimed);
    const { client } = claimed;
    const first = await client.list(PIPELINE, {}, { after: null, limit: 2 });
    const second = await client.list(PIPELINE, {}, { after: first[1]?.id ?? '', limit: 2 });
    const third = await client.list(PIPELINE, {}, { after: second[1]?.id ?? '', limit: 2 });
    assert.deepEqual([first, second, third].map(ids), [['1', '2'], ['3', '4'], ['5']]);
    assert.deepEqual(await client.list(PIPELINE, {}, { after: third[0]?.id ?? '', limit: 2 }), []);
  });

  each('show finds a dead letter by id, in its own pipeline only', async (claimed) => {
    await fill(claimed);
    const { backend, client } = claimed;
    const [first] = await client.list(PIPELINE, {}, { after: null, limit: 1 });
    assert.deepEqual(await client.show(PIPELINE, first?.id ?? ''), first);
    await using other = closing(backend.open());
    await other.claim({ pipeline: 'other', epoch: 1 }, 'w');
    for (const [pipeline, id] of [
      ['other', first?.id ?? ''],
      [PIPELINE, '999999999'],
      [PIPELINE, '9'.repeat(40)],
      [PIPELINE, "1' or '1'='1"],
      [PIPELINE, '-1'],
      ['none', '1'],
    ] as const)
      assert.equal(await client.show(pipeline, id), null);
  });

  each('an unused store opens a client for the same table', async (claimed) => {
    await fill(claimed);
    const store = claimed.backend.open();
    await using client = closing(store.desk());
    await store.close();
    assert.deepEqual(await client.counts(PIPELINE), { keys: 2, waiting: 3, skipped: 2 });
  });

  each('the client finds nothing of an unknown pipeline', async ({ client }) => {
    assert.deepEqual(await client.list('none', {}, { after: null, limit: 10 }), []);
    assert.deepEqual(await client.counts('none'), { keys: 0, waiting: 0, skipped: 0 });
    assert.deepEqual(await client.retry('none', {}), []);
    assert.equal(await client.skipHead('none', 'a'), null);
    assert.equal(await client.discard('none', 'a'), 0);
  });

  for (const [filter, keys] of [
    [{ key: 'a' }, ['a']],
    [{ error: 'Timeout' }, ['b']],
    [{ type: 'paid', state: 'waiting' }, ['a']],
    [{ state: 'waiting' }, ['a', 'b']],
    [{ olderThan: 3_600_000 }, []],
    [{ state: 'handled' }, []],
    [{ error: 'stock' }, ['a', 'c']],
    [{}, ['a', 'b', 'c']],
  ] as readonly (readonly [DeadLetterFilter, readonly string[]])[]) {
    each(`retry releases the keys that match ${JSON.stringify(filter)}`, async (claimed) => {
      await fill(claimed);
      const { store, client, fence } = claimed;
      assert.deepEqual((await client.retry(PIPELINE, filter)).toSorted(), keys);
      assert.deepEqual((await store.released(fence, 10)).toSorted(), keys);
      assert.deepEqual((await client.retry(PIPELINE, filter)).toSorted(), keys);
      assert.deepEqual(await waiting(claimed, 'c'), keys.includes('c') ? ['4', '5'] : []);
    });
  }

  each('retry puts skipped dead letters behind the waiting ones', async (claimed) => {
    const { store, client, fence } = claimed;
    await parked(claimed, 'a', 1, 4);
    await parked(claimed, 'b', 9, 9);
    await client.skipHead(PIPELINE, 'a');
    await client.skipHead(PIPELINE, 'a');
    await parked(claimed, 'a', 5, 5);
    assert.deepEqual(await client.counts(PIPELINE), { keys: 2, waiting: 4, skipped: 2 });
    assert.deepEqual(await client.retry(PIPELINE, { state: 'skipped' }), ['a']);
    assert.deepEqual(await client.counts(PIPELINE), { keys: 2, waiting: 6, skipped: 0 });
    await store.park(fence, 'a', [letter(event('a', 6))], 'behind', NO_LIMITS);
    assert.deepEqual(await waiting(claimed, 'a'), ['3', '4', '5', '1', '2', '6']);
    assert.deepEqual(await store.released(fence, 10), ['a']);
  });

  each('skipHead with an id skips no other dead letter', async (claimed) => {
    const { store, client, fence } = claimed;
    await parked(claimed, 'a', 1, 2);
    const { id } = await headOf(claimed, 'a');
    await client.skipHead(PIPELINE, 'a');
    await store.released(fence, 10);
    assert.equal(await client.skipHead(PIPELINE, 'a', id), null);
    assert.deepEqual(await waiting(claimed, 'a'), ['2']);
    const next = await headOf(claimed, 'a');
    assertFields(await client.skipHead(PIPELINE, 'a', next.id), { id: next.id });
  });

  each('skipHead skips and returns the first dead letter, and releases the key', async (claimed) => {
    const { store, client, fence } = claimed;
    await parked(claimed, 'a', 1, 2);
    const head = await headOf(claimed, 'a');
    assert.deepEqual(await client.skipHead(PIPELINE, 'a'), { ...head, state: 'skipped' });
    assert.deepEqual(await waiting(claimed, 'a'), ['2']);
    assert.deepEqual(await store.released(fence, 10), ['a']);
    assertFields(await client.skipHead(PIPELINE, 'a'), { event: { id: '2' } });
    assert.equal(await client.skipHead(PIPELINE, 'a'), null);
    assert.equal(await store.unpark(fence, 'a'), true);
    assert.deepEqual(await client.counts(PIPELINE), { keys: 0, waiting: 0, skipped: 2 });
  });

  each('discard drops the dead letters of a key and releases it', async (claimed) => {
    const { store, client, fence } = claimed;
    await fill(claimed);
    assert.equal(await client.discard(PIPELINE, 'a'), 2);
    assert.equal(await client.discard(PIPELINE, 'a'), 0);
    assert.equal(await client.discard(PIPELINE, 'c'), 2);
    assert.deepEqual(await store.released(fence, 10), ['a']);
    await store.park(fence, 'a', [letter(event('a', 6))], 'behind', NO_LIMITS);
    assert.deepEqual(await store.released(fence, 10), ['a']);
    assert.deepEqual(await waiting(claimed, 'a'), ['6']);
    assert.deepEqual(await client.retry(PIPELINE, { state: 'discarded' }), []);
  });

  each(
    'resolve, if present, changes only the given dead letters, and releases a key only with its first',
    async (claimed) => {
      const { store, client, fence } = claimed;
      if (client.resolve === undefined) return;
      await fill(claimed);
      const all = await client.list(PIPELINE, {}, { after: null, limit: 10 });
      const resolve = async (action: 'retry' | 'discard', ...events: string[]): Promise<unknown> =>
        client.resolve?.(
          PIPELINE,
          all.filter((one) => events.includes(one.event.id)).map(({ id }) => id),
          action,
        );
      assert.deepEqual(await resolve('retry', '2'), { letters: 1, released: [] });
      assert.deepEqual(await resolve('discard', '2', '3', '4'), { letters: 3, released: ['b'] });
      assert.deepEqual(await resolve('discard', '2'), { letters: 0, released: [] });
      assertFields(await client.counts(PIPELINE), { keys: 1, waiting: 1, skipped: 1 });
      assert.deepEqual(await resolve('retry', '4', '5'), { letters: 1, released: ['c'] });
      assert.deepEqual((await store.released(fence, 10)).toSorted(), ['b', 'c']);
      assert.deepEqual([await waiting(claimed, 'a'), await waiting(claimed, 'c')], [['1'], ['5']]);
      assertFields(await client.counts(PIPELINE), { keys: 2, waiting: 2, skipped: 0 });
    },
  );

  each('resolve, and skipHead too, change nothing if a check that they call refuses', async (claimed) => {
    const { client } = claimed;
    await fill(claimed);
    await client.retry(PIPELINE, { key: 'b' });
    const list = (): Promise<readonly DeadLetter[]> => client.list(PIPELINE, {}, { after: null, limit: 10 });
    const all = await list();
    const seen: Parameters<ResolveCheck>[0][] = [];
    const refuse: ResolveCheck = (found) => seen.push(found) < 0;
    const ids = all.map(({ id }) => id);
    const resolved = await client.resolve?.(PIPELINE, ids, 'discard', refuse);
    // A store need not call it.
    if (seen.length === 0) return;
    assert.deepEqual(resolved, { letters: 0, released: [] });
    assert.deepEqual(seen[0]?.released, ['b']);
    assert.deepEqual(
      seen[0].letters.map(({ id, state }) => `${id} ${state}`).sort(),
      all.map(({ id, state }) => `${id} ${state}`).sort(),
    );
    assert.equal(await client.skipHead(PIPELINE, 'a', undefined, refuse), null);
    assertFields(seen[1], { released: [] });
    assert.deepEqual(await list(), all);
  });

  each(
    'erase, if present, deletes the given dead letters at once, unless their key is being retried',
    async (claimed) => {
      const { store, client, fence } = claimed;
      if (client.erase === undefined) return;
      await fill(claimed);
      const list = (): Promise<readonly DeadLetter[]> =>
        client.list(PIPELINE, {}, { after: null, limit: 10 });
      const all = await list();
      const idsOf = (...events: string[]): string[] =>
        all.filter((one) => events.includes(one.event.id)).map(({ id }) => id);
      assert.equal(await client.erase('another pipeline', idsOf('1')), 'erased');
      await client.retry(PIPELINE, { key: 'b' });
      assert.equal(await client.erase(PIPELINE, idsOf('1', '3')), 'released');
      assert.equal((await list()).length, all.length);
      assert.equal(await client.erase(PIPELINE, idsOf('1', '5')), 'erased');
      assert.deepEqual(
        (await list()).map((one) => one.event.id),
        ['2', '3', '4'],
      );
      assert.deepEqual((await store.released(fence, 10)).toSorted(), ['a', 'b']);
      assert.deepEqual(await waiting(claimed, 'a'), ['2']);
      const { waiting: left, skipped } = await client.counts(PIPELINE);
      assert.equal(left + skipped, 3);
    },
  );

  each('an owner and two clients that work concurrently keep the counts consistent', async (claimed) => {
    const { store, client, fence } = claimed;
    await using second = closing(store.desk());
    const keys = Array.from({ length: 8 }, (_, i) => `k${String(i)}`);
    const owner = async (): Promise<void> => {
      for (let round = 0; round < 12; round += 1) {
        for (const [i, key] of keys.entries()) {
          const from = round * 100 + i * 10;
          const result = await store.park(fence, key, lettersOf(key, from, from + 4), 'behind', NO_LIMITS);
          assert.equal(result, 'stored');
        }
        for (const key of await store.released(fence, 4)) {
          for (const one of await store.read(fence, key, 3)) await store.handled(fence, [one]);
          await store.unpark(fence, key);
        }
        await store.prune(fence, (position) => position.endsWith('1'), 10);
      }
    };
    const operator = async (one: typeof client, index: number): Promise<void> => {
      for (let round = 0; round < 20; round += 1) {
        const key = keys[(round * (index + 2)) % keys.length] ?? '';
        await one.retry(PIPELINE, index === 0 ? {} : { key });
        await one.skipHead(PIPELINE, key);
        if (round % 5 === index) await one.discard(PIPELINE, key);
        await one.list(PIPELINE, { key }, { after: null, limit: 20 });
      }
    };
    await Promise.all([owner(), operator(client, 0), operator(second, 1)]);
    const all: DeadLetter[] = [];
    for (let after: string | null = null; ;) {
      const page = await client.list(PIPELINE, {}, { after, limit: 500 });
      const last = page.at(-1);
      if (last === undefined) break;
      all.push(...page);
      after = last.id;
    }
    const counted = await client.counts(PIPELINE);
    const of = (state: string): number => all.filter((one) => one.state === state).length;
    assertFields(counted, { waiting: of('waiting'), skipped: of('skipped') });
    assert.equal(new Set(all.map(({ place }) => place)).size, all.length);
    let read = 0;
    for (const key of keys) read += (await store.read(fence, key, 1_000)).length;
    assert.equal(read, of('waiting'));
  });
}
