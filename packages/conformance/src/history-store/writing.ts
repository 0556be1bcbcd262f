import assert from 'node:assert/strict';
import { assertAnswers } from './answers.js';
import { entry } from './entries.js';
import { all, HOUR, Owner, spanOf, writeOf, type Each } from './fixtures.js';

export function writingCases(each: Each): void {
  each('a pipeline that has never recorded has nothing, and a hold does not create it', async (owner) => {
    const { store } = owner;
    await owner.append(1, [entry(1), entry(2)], { pending: ['1'] });
    await store.hold('other', { holder: 'replay', cutoff: 0, lapsesAt: Date.now() + HOUR });
    assert.deepEqual([await store.state('other'), await store.expired('other')], [null, null]);
    const lists = [
      ...[await new Owner(store, 'other').read(1), await owner.read(2), await store.newest('other', 'a', 9)],
      ...[await all(store.settledIds('other')), await store.pendingIds('other')],
      ...[await store.remembered('other', null, 9), await all(store.rememberedChecksums('other'))],
      ...[await store.discarded('other', [entry(1)]), [...(await store.lookUp('other', ['1']))]],
    ];
    assert.deepEqual(lists.flat(), []);
  });

  each('a claim stores the settings, and fences every change of a former owner', async (former, backend) => {
    const { store, fence, pipeline } = former;
    await former.append(1, [entry(1)]);
    await former.expireAll();
    await former.append(1, [entry(2)]);
    await former.age();
    const segment = (await store.expired(pipeline)) ?? assert.fail('Nothing has expired.');
    const settings = { retention: 2, payloads: false };
    const expected = { ...(await store.state(pipeline)), ...settings, epoch: 2 };
    assert.deepEqual(await backend.open().claim({ pipeline, epoch: 2 }, settings), expected);
    const results = [
      await store.claim(fence, { retention: HOUR, payloads: true }),
      await store.write(fence, writeOf(former.revision, { pending: ['2'] })),
      await store.expire(fence, segment, ['2']),
      await store.markDiscarded(fence, [entry(2)]),
      await store.forget(fence, ['1']),
    ];
    assert.deepEqual(new Set(results), new Set(['fenced']));
    assert.notEqual(await store.compact?.(fence), true);
    assert.deepEqual(await store.state(pipeline), expected);
    assert.deepEqual([await former.read(1), await store.remembered(pipeline, null, 9)], [[entry(2)], ['1']]);
    assert.deepEqual(
      [await store.pendingIds(pipeline), await store.discarded(pipeline, [entry(2)])],
      [[], []],
    );
  });

  each(
    'of two writes on one revision, one is stored and the other changes nothing',
    async (owner, backend) => {
      const stores = [owner.store, (await new Owner(backend.open()).claim()).store];
      const results = await Promise.all(
        stores.map((store, n) => {
          const append = { span: n + 1, after: 'start', entries: [entry(n)] };
          const change = { spans: [spanOf(n + 1)], append, pending: [String(n)] };
          return store.write(owner.fence, writeOf(owner.revision, change));
        }),
      );
      assert.deepEqual(results.toSorted(), ['changed', 'stored']);
      const n = results.indexOf('stored');
      assert.deepEqual((await owner.store.state(owner.pipeline))?.spans, [spanOf(n + 1)]);
      assert.deepEqual(await owner.store.newest(owner.pipeline, 'a', 9), [entry(n)]);
      assert.deepEqual(await owner.store.pendingIds(owner.pipeline), [String(n)]);
    },
  );

  each('spans are ordered by id, and an update keeps their start', async (owner) => {
    const odd = spanOf(10, {
      identity: { system: 'é\0\ud83d' },
      after: '\0\ud83d',
      since: '1970-01-01T00:00:00.000000Z',
    });
    const changed = { identity: { timeline: '2' }, through: '\0\ude00', obsolete: true };
    await owner.write({ spans: [odd, spanOf(9)] });
    await owner.write({ spans: [spanOf(9, { ...changed, after: 'later', since: odd.since })] });
    const { revision } = owner;
    const expected = {
      epoch: 1,
      revision,
      retention: HOUR,
      payloads: true,
      spans: [spanOf(9, changed), odd],
    };
    assert.deepEqual(await owner.store.state(owner.pipeline), expected);
  });

  each('an id is pending until a write settles it, also after its entry has expired', async (owner) => {
    const { store, pipeline } = owner;
    const entries = Array.from({ length: 1_100 }, (_, n) => entry(n));
    const ids = entries.map(({ id }) => id);
    const assertPending = async (pending: readonly string[]): Promise<void> => {
      const found = await store.lookUp(pipeline, ids);
      assert.deepEqual(
        ids.filter((id) => found.get(id)?.pending),
        pending,
      );
      assert.deepEqual((await store.pendingIds(pipeline)).toSorted(), pending.toSorted());
      const settled = new Set(ids.filter((id) => !pending.includes(id)));
      assert.deepEqual(new Set(await all(store.settledIds(pipeline))), settled);
    };
    await owner.append(1, entries, { pending: ids.slice(1) });
    await assertPending(ids.slice(1));
    await owner.write({ settled: [...ids.slice(3), 'absent'], pending: ['2'] });
    await owner.expireAll();
    await assertPending(['1', '2']);
  });

  each('pipelines with the same ids and keys do not see or change each other', async (owner) => {
    const { store, pipeline } = owner;
    const other = await new Owner(store, 'Shop', 5).claim();
    await other.append(1, [entry(1, { checksum: 9 }), entry(3)], { pending: ['1'] });
    await owner.append(1, [entry(1), entry(2)]);
    await store.markDiscarded(other.fence, [entry(1)]);
    await store.hold(pipeline, { holder: 'replay', cutoff: 0, lapsesAt: Date.now() + HOUR });
    await other.expireAll();
    await store.forget(owner.fence, ['1']);
    await assertAnswers(owner);
    assert.deepEqual(await store.newest(other.pipeline, 'a', 9), []);
    assert.deepEqual((await store.remembered(other.pipeline, null, 9)).toSorted(), ['1', '3']);
    const marked = [pipeline, other.pipeline].map((name) => store.discarded(name, [entry(1)]));
    assert.deepEqual(await Promise.all(marked), [[], [entry(1)]]);
  });
}
