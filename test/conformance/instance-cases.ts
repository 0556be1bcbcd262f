import assert from 'node:assert/strict';
import type { InstanceReport } from '@strandline/core';
import { waitUntil } from '../../packages/conformance/src/wait.js';
import { closing } from '../../packages/conformance/src/case.js';
import { oddNames, seed } from '../../packages/conformance/src/offset-store/fixtures.js';
import type { Each } from './state-suite.js';

function report(id: string, overrides: Partial<InstanceReport> = {}): InstanceReport {
  return {
    id,
    host: 'shop-1',
    pid: 4_711,
    state: 'running',
    epoch: 3,
    startedAt: '2026-01-02T03:04:05.678Z',
    reportedAt: '2026-01-02T03:05:05.678Z',
    details: { lag: null, keys: ['注文🦀'], deep: [[{}]] },
    ...overrides,
  };
}

const byId = (a: InstanceReport, b: InstanceReport): number => (a.id < b.id ? -1 : 1);

/** Milliseconds: longer than any test. */
const LONG = 600_000;

export function instanceCases(each: Each): void {
  each('every process reads the latest instance reports', async (backend, store) => {
    assert.deepEqual(await store.instances.list('shop'), []);
    await store.instances.report('shop', report('a'), LONG);
    await store.instances.report('shop', report('b', { state: 'standby', epoch: null }), LONG);
    await store.instances.report('shop', report('a', { state: 'stopping', details: null }), LONG);
    await using other = closing(backend.open());
    assert.deepEqual((await other.instances.list('shop')).toSorted(byId), [
      report('a', { state: 'stopping', details: null }),
      report('b', { state: 'standby', epoch: null }),
    ]);
  });

  each('each instance report expires after its own ttl', async (_, { instances }) => {
    await instances.report('shop', report('stays'), LONG);
    await instances.report('shop', report('goes'), 60);
    await instances.report('other', report('goes'), 60);
    await waitUntil('one report has expired', async () => (await instances.list('shop')).length === 1);
    assert.deepEqual(await instances.list('shop'), [report('stays')]);
    await waitUntil('all reports have expired', async () => (await instances.list('other')).length === 0);
    await instances.report('shop', report('goes'), LONG);
    assert.deepEqual((await instances.list('shop')).toSorted(byId), [report('goes'), report('stays')]);
  });

  each('leave removes an instance report and is idempotent', async (_, { instances }) => {
    await instances.leave('shop', 'a');
    await instances.report('shop', report('a'), LONG);
    await instances.report('shop', report('b'), LONG);
    await instances.leave('shop', 'a');
    await instances.leave('shop', 'a');
    assert.deepEqual(await instances.list('shop'), [report('b')]);
    await instances.report('shop', report('a'), LONG);
    assert.deepEqual((await instances.list('shop')).toSorted(byId), [report('a'), report('b')]);
  });

  each('instance reports of similar ids and pipelines are distinct', async (_, store) => {
    const ids = ['A', 'a', '__proto__', ...Object.values(oddNames)];
    const pipelines = ['shop', 'Shop', ...Object.values(oddNames)];
    for (const pipeline of pipelines)
      for (const id of ids) await store.instances.report(pipeline, report(id, { host: pipeline }), LONG);
    for (const pipeline of pipelines) {
      const listed = (await store.instances.list(pipeline)).toSorted(byId);
      assert.deepEqual(
        listed,
        ids.toSorted().map((id) => report(id, { host: pipeline })),
      );
    }
    assert.equal(await store.load('shop'), null);
    assert.equal((await store.claim('shop', seed)).epoch, 1);
  });
}
