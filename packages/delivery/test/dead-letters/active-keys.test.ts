import { describe, expect, it } from 'vitest';
import { SessionHarness } from '../helpers/session-harness.js';
import { keysOf } from '../helpers/fixtures.js';
import { pass, useManualClock } from '../helpers/manual-clock.js';

useManualClock();

const SMALL = { window: { events: 300 } };

function withBadKeys(): SessionHarness {
  const harness = new SessionHarness();
  harness.behave = ({ key }) => key.startsWith('bad') && Promise.reject(new Error('500'));
  return harness;
}

/** Every event is a transaction of its own, so only its later traffic sets the healthy key apart. */
describe('a healthy key whose first event lies between failing keys is probed for its later events', () => {
  it.each([
    ['in a window that is not full', 250, 100],
    ['in a full window', 1_000, 100],
    ['beyond the window', 1_000, 600],
  ])('%s', async (_, count, index) => {
    const harness = await withBadKeys().start(SMALL);
    harness.put(keysOf('bad', count).toSpliced(index, 0, 'good'));
    await pass(2_000);
    harness.put(['good']);
    await pass(8_000);
    expect(harness.handled[0]?.id).toBe(String(index + 1));
  });
});

it('probes keys from beyond the window during crash detection', async () => {
  const harness = withBadKeys();
  const store = harness.table.store();
  for (const epoch of [1, 2, 3]) {
    await store.claim({ pipeline: 'shop', epoch }, 'p0');
    await store.suspect({ pipeline: 'shop', epoch }, null);
  }
  await harness.start(SMALL);
  harness.put([...keysOf('bad', 400), 'good']);
  await pass(500);
  expect(harness.session.deadLetters?.crashes.active).toBe(true);
  await pass(5_000);
  expect(harness.countOf('good')).toBe(1);
});

// The last failing keys fill the window, so that only the healthy key is left beyond it.
it.each([
  ['in the window', [...keysOf('bad', 39).toSpliced(20, 0, 'good'), 'good']],
  ['beyond the window', [...keysOf('bad', 77), ...Array.from({ length: 8 }, () => 'good')]],
])('overflows failing keys for a later event of a healthy key that was seen %s', async (_, keys) => {
  const options = { window: { events: 40 }, concurrency: 1, retry: { attempts: Infinity } };
  const harness = await withBadKeys().start(options);
  harness.put(keys);
  await pass(15_000);
  expect(harness.handled.at(-1)?.id).toBe(String(keys.length));
});

it("probes the successor of a skipped event beyond the window, with onFailure: 'skip'", async () => {
  const harness = await new SessionHarness().start({
    window: { events: 40 },
    onFailure: 'skip',
    retry: { maxDelay: 100 },
  });
  harness.behave = ({ id }) => Number(id) <= 120 && Promise.reject(new Error('500'));
  harness.put(keysOf('k', 120), 2);
  await pass(8_000);
  expect(harness.handled).toHaveLength(120);
});
