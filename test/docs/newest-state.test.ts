import { transformSync } from 'oxc-transform';
import { expect, onTestFinished, test, vi } from 'vitest';
import { pass, useManualClock } from '../../packages/delivery/test/helpers/manual-clock.js';
import { SessionHarness, type Options } from '../../packages/delivery/test/helpers/session-harness.js';
import { readPage } from './pages.js';

const block = readPage('docs/guides/batches.md').blocks.find(({ text }) => text.includes('loadOrder'));
const { code } = transformSync('recipe.ts', block?.text ?? '');
const recipe = (await import(`data:text/javascript,${encodeURIComponent(code)}`)) as Options;

useManualClock();

test.each([
  ['makes one update for fifty changes', 0, 1],
  ['writes no old state when its batch is retried event by event', 10, 50],
])('the recipe for the newest state %s', async (_, failures, updates) => {
  const indexed: unknown[] = [];
  let calls = 0;
  onTestFinished(() => void vi.unstubAllGlobals());
  vi.stubGlobal('loadOrder', (id: string) => Promise.resolve({ id, version: 50 }));
  vi.stubGlobal('index', (_id: string, order: unknown) =>
    (calls += 1) <= failures ? Promise.reject(new Error('down')) : Promise.resolve(indexed.push(order)),
  );
  const harness = await new SessionHarness().start({ ...recipe, retry: { maxDelay: 100 } });
  harness.put(['order-1'], 50);
  await pass(2_000);
  expect(indexed).toEqual(Array.from({ length: updates }, () => ({ id: 'order-1', version: 50 })));
  expect(harness.session.executor.progress.unsettled).toBe(0);
});
