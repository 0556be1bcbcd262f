import assert from 'node:assert/strict';
import type { OffsetChange } from '@strandline/core';
import { assertFields, assertOrder } from '../assertions.js';
import { closing } from '../case.js';
import { next, otherIdentity, range, seed, type Each } from './fixtures.js';

const change: OffsetChange = {
  identity: otherIdentity,
  watermark: '0/0800:0',
  completed: [range('0/0900:1', '0/0900:4'), range('0/0A00:1')],
};

export function replaceCases(each: Each): void {
  each('replace sets the offset from which the next owner starts', async (_, store) => {
    const held = next(await store.claim('shop', seed), { watermark: '0/2000:0' });
    await store.commit('shop', held);
    assert.equal(await store.replace('shop', held, change), 'replaced');
    const stored = await store.load('shop');
    assertFields(stored, change);
    assertOrder(stored?.epoch, '>', held.epoch);
    const claimed = await store.claim('shop', { identity: seed.identity, watermark: '0/FFFF:0' });
    assertFields(claimed, { ...change, identity: seed.identity });
    assertOrder(claimed.epoch, '>', stored?.epoch ?? Infinity);
    assert.equal(await store.commit('shop', next(claimed, {})), 'saved');
  });

  each('replace changes nothing after a later commit', async (_, store) => {
    const read = await store.claim('shop', seed);
    const moved = next(read, { watermark: '0/2000:0' });
    assert.equal(await store.replace('shop', null, change), 'changed');
    await store.commit('shop', moved);
    for (const by of [change, null]) assert.equal(await store.replace('shop', read, by), 'changed');
    assert.equal(await store.replaced('shop'), null);
    assert.deepEqual(await store.load('shop'), moved);
    assert.equal(await store.commit('shop', next(moved, {})), 'saved');
  });

  each('replace changes nothing after another claim, loss or replacement', async (backend, store) => {
    await using other = closing(backend.open());
    const read = await store.claim('shop', seed);
    const claimed = await other.claim('shop', seed);
    assert.equal(await store.replace('shop', read, change), 'changed');
    assert.equal(await other.replace('shop', claimed, null), 'replaced');
    assert.equal(await store.replace('shop', claimed, change), 'changed');
    assert.equal(await store.replace('shop', null, change), 'replaced');
    await backend.lose('shop');
    await other.claim('shop', { ...seed, watermark: '0/1001:0' });
    assert.equal(await store.replace('shop', read, change), 'changed');
    assertFields(await store.load('shop'), { epoch: 1, watermark: '0/1001:0' });
  });

  each('only one of several concurrent replacements succeeds', async (backend, store) => {
    const read = await store.claim('shop', seed);
    const stores = [store, ...Array.from({ length: 4 }, () => backend.open())];
    const results = await Promise.all(
      stores.map((one, n) => one.replace('shop', read, { ...change, watermark: `0/${String(n)}:0` })),
    );
    assert.equal(results.filter((result) => result === 'replaced').length, 1);
    const watermark = `0/${String(results.indexOf('replaced'))}:0`;
    assertFields(await store.load('shop'), { watermark });
    await Promise.all(stores.map((one) => one.close()));
  });

  each('replace fences every owner until the next claim', async (backend, store) => {
    const owner = await store.claim('shop', seed);
    await using operator = closing(backend.open());
    assert.equal(await operator.replace('shop', owner, change), 'replaced');
    const stored = await operator.load('shop');
    // A failover of the store may have lost claims, so a slightly higher epoch is a former owner too.
    for (const epoch of [owner.epoch, owner.epoch + 1, owner.epoch + 4])
      assert.equal(await store.commit('shop', { ...owner, epoch, revision: 9 }), 'fenced');
    assertFields(await operator.load('shop'), change);
    assert.equal((await operator.load('shop'))?.savedAt, stored?.savedAt);
    const claimed = await operator.claim('shop', seed);
    assertOrder(claimed.epoch, '>', owner.epoch + 4);
    assert.equal(await store.commit('shop', { ...owner, epoch: owner.epoch + 4, revision: 99 }), 'fenced');
    assert.equal(await operator.commit('shop', next(claimed, {})), 'saved');
  });

  each('replace with null resets the pipeline, and its epoch keeps increasing', async (backend, store) => {
    const owner = next(await store.claim('shop', seed), { watermark: '0/2000:0' });
    await store.commit('shop', owner);
    await using operator = closing(backend.open());
    assert.equal(await operator.replace('shop', owner, null), 'replaced');
    assert.equal(await store.load('shop'), null);
    for (const epoch of [owner.epoch, owner.epoch + 1, owner.epoch + 4])
      assert.equal(await store.commit('shop', { ...owner, epoch, revision: 9 }), 'fenced');
    assert.equal(await store.load('shop'), null);
    const first = await store.claim('shop', { identity: otherIdentity, watermark: '0/3000:0' });
    assertFields(first, {
      identity: otherIdentity,
      watermark: '0/3000:0',
      completed: [],
      revision: 0,
    });
    assertOrder(first.epoch, '>', owner.epoch + 4);
    assert.equal(await store.commit('shop', { ...owner, epoch: owner.epoch + 4, revision: 99 }), 'fenced');
    assert.equal(await store.commit('shop', next(first, {})), 'saved');
    assert.deepEqual(await store.load('shop'), next(first, {}));
  });

  each('replaced has the epoch of a reset until the next claim', async (_, store) => {
    const owner = await store.claim('shop', seed);
    await store.replace('shop', owner, null);
    // The field is optional.
    const { resetEpoch = owner.epoch + 1 } = (await store.replaced('shop')) ?? {};
    assertOrder(resetEpoch, '>', owner.epoch);
    // So is this method.
    if (store.names !== undefined) assert.deepEqual(await store.names(), ['shop']);
    assertOrder((await store.claim('shop', seed)).epoch, '>', resetEpoch);
    assert.equal((await store.replaced('shop'))?.resetEpoch, undefined);
  });

  each('replace creates an offset where there is none', async (_, store) => {
    assert.equal(await store.replace('shop', null, change), 'replaced');
    assertFields(await store.load('shop'), change);
    assertFields(await store.claim('shop', seed), { ...change, identity: seed.identity });
  });

  each('replaced returns the previous offset, for undo', async (backend, store) => {
    assert.equal(await store.replaced('shop'), null);
    const held = next(await store.claim('shop', seed), {
      completed: [range('0/2000:1'), range('0/2100:1', '0/2100:3')],
    });
    await store.commit('shop', held);
    const { identity, watermark, completed } = held;
    const before = { identity, watermark, completed };
    for (const by of [change, null]) {
      await using operator = closing(backend.open());
      const read = await operator.load('shop');
      assert.equal(await operator.replace('shop', read, by), 'replaced');
      const replaced = await store.replaced('shop');
      assert.deepEqual(replaced?.offset, before);
      assert.equal(new Date(replaced.replacedAt).toISOString(), replaced.replacedAt);
      const now = await operator.load('shop');
      assert.equal(await operator.replace('shop', now, replaced.offset), 'replaced');
      assertFields(await store.load('shop'), before);
      assert.deepEqual((await store.replaced('shop'))?.offset, by);
    }
    // Later claims and commits keep the replaced offset.
    await store.commit('shop', next(await store.claim('shop', seed), {}));
    assert.equal((await store.replaced('shop'))?.offset, null);
  });

  each('replace keeps any text and thousands of ranges unchanged', async ({ takesOnly }, store) => {
    const identity = { quotes: '"\'\\', unicode: '注文🦀\u0000', empty: '' };
    const isText = takesOnly === undefined;
    const textOf = (index: number): string => (isText ? `${String(index)}\r\n` : `0/${index.toString(16)}:1`);
    const watermark = isText ? '' : '0/0:0';
    const completed = Array.from({ length: 5_000 }, (_, index) => range(textOf(index)));
    assert.equal(await store.replace('shop', null, { identity, watermark, completed }), 'replaced');
    const stored = await store.load('shop');
    assertFields(stored, { identity, watermark, completed });
    assert.equal(await store.replace('shop', stored, null), 'replaced');
    assert.deepEqual((await store.replaced('shop'))?.offset, { identity, watermark, completed });
  });
}
