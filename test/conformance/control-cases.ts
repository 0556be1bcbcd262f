import assert from 'node:assert/strict';
import { NO_CONTROLS, type Controls, type HeldKey, type Order } from '@strandline/core';
import { assertOrder } from '../../packages/conformance/src/assertions.js';
import { closing } from '../../packages/conformance/src/case.js';
import { next, oddNames, seed } from '../../packages/conformance/src/offset-store/fixtures.js';
import type { Each } from './state-suite.js';

const command: Order = { by: 'ann@shop-1', at: '2026-01-02T03:04:05.678Z', note: 'the bank has called' };

function hold(...keys: readonly string[]): readonly HeldKey[] {
  return keys.map((key) => ({ key, ...command }));
}

export function controlCases(each: Each): void {
  each('every process reads the latest controls', async (backend, store) => {
    const { controls } = store;
    assert.deepEqual(await controls.load('shop'), NO_CONTROLS);
    assert.equal(await controls.newer('shop', 0), null);
    const first = await controls.change('shop', NO_CONTROLS, { paused: command, held: [] });
    assert.deepEqual(first, { revision: 1, paused: command, held: [] });
    const second = await controls.change('shop', first, {
      paused: null,
      held: hold('42', '注文🦀'),
    });
    assert.deepEqual(second, { revision: 2, paused: null, held: hold('42', '注文🦀') });
    await using other = closing(backend.open());
    assert.deepEqual(await other.controls.load('shop'), second);
    assert.deepEqual(await other.controls.newer('shop', 1), second);
    assert.equal(await other.controls.newer('shop', 2), null);
    // A revision from the future means that the store has lost a change, so the caller gets the controls.
    assert.deepEqual(await other.controls.newer('shop', 7), second);
  });

  each('a change based on outdated controls is rejected', async (backend, store) => {
    const stores = [store, ...Array.from({ length: 4 }, () => backend.open())];
    let read = NO_CONTROLS;
    for (let round = 0; round < 5; round += 1) {
      const known = read;
      const results = await Promise.all(
        stores.map(({ controls }, n) =>
          controls.change('shop', known, { paused: null, held: hold(`${String(round)}-${String(n)}`) }),
        ),
      );
      const done = results.filter((result) => result !== null);
      // A store may return null to the winner too. The caller then reloads, and finds its change.
      assertOrder(done.length, '<=', 1);
      read = await store.controls.load('shop');
      assert.equal(read.revision, round + 1);
      if (done[0] !== undefined) assert.deepEqual(read, done[0]);
      assert.equal(await store.controls.change('shop', known, { paused: command, held: [] }), null);
    }
    await Promise.all(stores.map((one) => one.close()));
  });

  each('concurrent additions to the controls are all kept', async (backend, store) => {
    const stores = [store, ...Array.from({ length: 3 }, () => backend.open())];
    await Promise.all(
      stores.map(async ({ controls }, n) => {
        for (let i = 0; i < 5; i += 1) {
          const key = `${String(n)}-${String(i)}`;
          for (let done: Controls | null = null; done === null;) {
            const read = await controls.load('shop');
            if (read.held.some((one) => one.key === key)) break;
            done = await controls.change('shop', read, {
              paused: null,
              held: [...read.held, ...hold(key)],
            });
          }
        }
      }),
    );
    const { held } = await store.controls.load('shop');
    assert.equal(new Set(held.map(({ key }) => key)).size, 4 * 5);
    await Promise.all(stores.map((one) => one.close()));
  });

  each('controls hold 10,000 keys and any text', async (_, { controls }) => {
    const texts = { by: '\'"\\', at: command.at, note: '\r\n\u2028\u0000 注文🦀' };
    const keys = Array.from({ length: 10_000 }, (__, n) => ({ key: `key ${String(n)}`, ...command }));
    const held = [{ key: '', ...texts }, { key: '__proto__', ...texts }, ...keys];
    const done = await controls.change('shop', NO_CONTROLS, { paused: texts, held });
    assert.deepEqual(done, { revision: 1, paused: texts, held });
    assert.deepEqual(await controls.load('shop'), done);
  });

  each('controls and the offset do not affect each other', async (_, store) => {
    const done = await store.controls.change('shop', NO_CONTROLS, { paused: command, held: hold('42') });
    assert.equal(await store.load('shop'), null);
    const offset = next(await store.claim('shop', seed), {});
    assert.equal(await store.commit('shop', offset), 'saved');
    await store.replace('shop', offset, null);
    assert.deepEqual(await store.controls.load('shop'), done);
  });

  each('controls of similar pipeline names are distinct', async (_, { controls }) => {
    const pipelines = [...Object.values(oddNames), 'shop', 'Shop', 'shop:controls'];
    for (const name of pipelines)
      await controls.change(name, NO_CONTROLS, { paused: { ...command, note: name }, held: [] });
    for (const name of pipelines) assert.equal((await controls.load(name)).paused?.note, name);
    for (const name of ['', 'half a \ud83e pair'])
      for (const attempt of [
        () => controls.load(name),
        () => controls.newer(name, 0),
        () => controls.change(name, NO_CONTROLS, { paused: null, held: [] }),
      ])
        await assert.rejects(attempt, { code: 'OFFSETS_CONFIG' });
  });
}
