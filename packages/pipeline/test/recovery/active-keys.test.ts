import { describe, expect, it } from 'vitest';
import { keysOf, pass, useManualClock, World } from './world.js';

useManualClock();

const SMALL = { window: { events: 300 } };

function withBadKeys(): World {
  const world = new World();
  world.behave = ({ key }) => key.startsWith('bad') && Promise.reject(new Error('500'));
  return world;
}

/** Every event is a transaction of its own, so only its later traffic sets the healthy key apart. */
describe('a healthy key whose first event lies between failing keys is probed for its later events', () => {
  it.each([
    ['in a window that is not full', 250, 100],
    ['in a full window', 1_000, 100],
    ['beyond the window', 1_000, 600],
  ])('%s', async (_, count, index) => {
    const world = await withBadKeys().start(SMALL);
    world.put(keysOf('bad', count).toSpliced(index, 0, 'good'));
    await pass(2_000);
    world.put(['good']);
    await pass(8_000);
    expect(world.handled[0]?.id).toBe(String(index + 1));
  });
});

it('probes keys from beyond the window during crash detection', async () => {
  const world = withBadKeys();
  for (const epoch of [1, 2, 3]) await world.table.store().claim({ pipeline: 'shop', epoch }, 'p0');
  await world.start(SMALL);
  world.put([...keysOf('bad', 400), 'good']);
  await pass(500);
  expect(world.session.deadLetters?.crashes.active).toBe(true);
  await pass(5_000);
  expect(world.countOf('good')).toBe(1);
});

// The last failing keys fill the window, so that only the healthy key is left beyond it.
it.each([
  ['in the window', [...keysOf('bad', 39).toSpliced(20, 0, 'good'), 'good']],
  ['beyond the window', [...keysOf('bad', 77), ...Array.from({ length: 8 }, () => 'good')]],
])('overflows failing keys for a later event of a healthy key that was seen %s', async (_, keys) => {
  const options = { window: { events: 40 }, concurrency: 1, retry: { attempts: Infinity } };
  const world = await withBadKeys().start(options);
  world.put(keys);
  await pass(15_000);
  expect(world.handled.at(-1)?.id).toBe(String(keys.length));
});

it("probes the successor of a skipped event beyond the window, with onFailure: 'skip'", async () => {
  const world = await new World().start({
    window: { events: 40 },
    onFailure: 'skip',
    retry: { maxDelay: 100 },
  });
  world.behave = ({ id }) => Number(id) <= 120 && Promise.reject(new Error('500'));
  world.put(keysOf('k', 120), 2);
  await pass(8_000);
  expect(world.handled).toHaveLength(120);
});
