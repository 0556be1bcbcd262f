import { PermanentError } from '@strandline/core';
import { expect, test } from 'vitest';
import { route } from '../../src/api/routing/route.js';
import { readInstanceDetails } from '../../../delivery/src/status/instance-details.js';
import { problemsOf } from '../../../delivery/src/status/problems.js';
import { advanceUntil, OutageHarness, pass } from '../../../delivery/test/helpers/outage-harness.js';

/** Appends the keys every half second for ten seconds, and returns the problems that the stored report then shows. */
async function problemsAfter(harness: OutageHarness, keysAt: (step: number) => string[]): Promise<string[]> {
  const { pipeline } = harness;
  pipeline.setStalledAfter(5_000);
  for (let step = 0; step < 20; step += 1) {
    harness.append(keysAt(step));
    await pass(500);
  }
  const [report] = await pipeline.offsets.instances.list(pipeline.name);
  const problems = problemsOf({ ...pipeline.status(), details: readInstanceDetails(report?.details) });
  return problems
    .filter(({ severity }) => severity !== 'info')
    .map(({ severity, code }) => `${severity} ${code}`);
}

function refuse({ key }: { readonly key: string }): void {
  if (key === 'poison') throw new PermanentError('refused');
}

test.each<[string, (step: number) => string[], string[]]>([
  ['on a quiet pipeline', (step) => (step < 2 ? ['poison'] : []), []],
  ['on a healthy pipeline', () => ['fine', ...Array<string>(20).fill('poison')], []],
  ['that is all the traffic', () => ['poison'], ['critical NOTHING_SUCCEEDS']],
])('a parked key %s', async (_, keysAt, critical) => {
  const harness = await OutageHarness.start();
  harness.behave = refuse;
  expect(await problemsAfter(harness, keysAt)).toEqual([...critical, 'warning KEYS_PARKED']);
  expect(harness.pipeline.details().parkedKeys).toEqual(['poison']);
});

test('ignored events do not hide a failing key', async () => {
  const ignore = route({ other: () => undefined }, { unknown: 'ignore' });
  const harness = await OutageHarness.start({
    handle: (event, ctx) => (event.key === 'a' ? Promise.reject(new Error('down')) : ignore(event, ctx)),
  });
  expect(await problemsAfter(harness, () => ['a', 'b'])).toEqual([
    'critical NOTHING_SUCCEEDS',
    'critical STALLED',
    'warning KEYS_FAILING',
  ]);
  expect(harness.pipeline.status().ignored).toBe(20);
});

test('the backlog behind one failing key is only a warning', async () => {
  const harness = await OutageHarness.start();
  const problems = await problemsAfter(harness, () => ['fine', ...Array<string>(20).fill('poison')]);
  expect(problems).toEqual(['warning BACKLOG_GROWING', 'warning KEYS_FAILING']);
});

test('an overflowing key is not parked, and is reported when it never catches up', async () => {
  const harness = await OutageHarness.start({ maxPerKey: 10, overflow: 'park' });
  harness.latency = 100;
  expect(await problemsAfter(harness, () => Array<string>(20).fill('busy'))).toEqual([
    'critical BACKLOG_GROWING',
  ]);
  expect(harness.pipeline.details()).toMatchObject({ parked: 1, parkedKeys: [] });
});

test('a released key that fails again is counted once, as retrying', async () => {
  const harness = await OutageHarness.start();
  harness.behave = refuse;
  harness.append(['poison']);
  await pass(1_000);
  expect((await harness.pipeline.errors()).groups).toMatchObject([{ parked: 1, retrying: 0 }]);
  harness.isDown = true;
  harness.latency = 3_000;
  await advanceUntil(harness.pipeline.retryAll());
  await pass(2_500);
  expect((await harness.pipeline.errors()).groups).toMatchObject([{ parked: 0, retrying: 1 }]);
  expect(await problemsAfter(harness, () => [])).not.toContain('warning KEYS_PARKED');
});
