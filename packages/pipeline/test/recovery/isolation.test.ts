import { PermanentError, type OutboxEvent } from '@strandline/core';
import { describe, expect, it, vi } from 'vitest';
import { gate } from '../fixtures.js';
import { keysOf, pass, take, useManualClock, World, type Options } from './world.js';

useManualClock();

const SMALL = { window: { events: 200, bytes: 10_000 } };
const GOOD = keysOf('good', 20);
const isBad = ({ key }: OutboxEvent): boolean => key.startsWith('bad');

/** Starts a world in which the keys `bad…` are in trouble until `end`. */
async function troubled(
  trouble: string,
  bad: readonly string[],
  options: Options = {},
): Promise<{ world: World; end: () => void }> {
  const world = await new World().start({ ...SMALL, ...options });
  const over = gate();
  const { holds } = world.session.executor;
  const behaviours: Record<string, () => unknown> = {
    slow: () => take(1_500),
    stuck: () => over.promise,
    failing: () => Promise.reject(new Error('no')),
  };
  world.behave = (event) => (isBad(event) ? behaviours[trouble]?.() : undefined);
  if (trouble === 'held') holds.add(bad);
  const end = (): void => {
    world.behave = () => undefined;
    over.open();
    holds.release(bad);
    world.session.dispatcher.pump();
  };
  return { world, end };
}

describe.each(['slow', 'stuck', 'failing', 'held'])('keys that are %s', (trouble) => {
  it.each([
    ['one key fills the events', 1, 500, 1],
    ['one key fills the bytes', 1, 30, 1_000],
    ['many keys fill the events', 20, 25, 1],
  ])('overflow and come back in order when %s of the window', async (_, keys, each, bytes) => {
    const bad = keysOf('bad', keys);
    const { world, end } = await troubled(trouble, bad, { retry: { attempts: Infinity } });
    world.put(bad, each, bytes);
    world.put(GOOD);
    await pass(8_000);
    expect(world.countOf('good')).toBe(GOOD.length);
    expect(world.session.backpressure.reason).toBeNull();
    end();
    await pass(35_000);
    expect(world.isComplete).toBe(true);
  });
});

it('reports a key as overflowing until its dead letter fails or it is live again', async () => {
  const { world, end } = await troubled('held', ['bad1', 'bad2']);
  const counts = (): number[] => [
    world.session.executor.counts().parked,
    world.session.deadLetters?.status().overflowing ?? NaN,
  ];
  world.put(['bad1', 'bad2'], 250);
  world.put(GOOD);
  await pass(8_000);
  expect(counts()).toEqual([2, 2]);
  end();
  world.behave = ({ key }) => (key === 'bad1' ? Promise.reject(new PermanentError('no')) : undefined);
  await pass(35_000);
  expect(counts()).toEqual([1, 0]);
});

it('moves heads too when they alone fill the window, and keeps their attempts', async () => {
  const bad = keysOf('bad', 300);
  const retry = { attempts: 3, initialDelay: 10_000, jitter: 'none' } as const;
  const { world } = await troubled('failing', bad, { retry, breaker: false });
  world.put(bad);
  world.put(GOOD);
  await pass(5_000);
  expect(world.countOf('good')).toBe(GOOD.length);
  expect(world.calls).toHaveLength(bad.length + GOOD.length);
  const failing = [...(world.session.deadLetters?.failingKeys() ?? [])];
  expect(failing.length + world.session.executor.counts().backoff).toBe(bad.length);
  expect(failing[0]).toMatchObject({ state: 'backoff', attempt: 1, lastError: { message: 'no' } });
  await pass(60_000);
  expect(world.calls).toHaveLength(3 * bad.length + GOOD.length);
  expect(await world.desk.list('shop', { key: 'bad0' }, { after: null, limit: 5 })).toMatchObject([
    { state: 'waiting', failure: { attempts: 3 } },
  ]);
});

it('does not charge a head that overflows for calls that a rate limit refused', async () => {
  const bad = keysOf('bad', 20);
  const world = await new World().start({ window: { events: 20 } });
  world.behave = (event, ctx) => {
    if (!isBad(event)) return;
    ctx.retryAfter(110, { rateLimited: 'key' });
    throw new Error('429');
  };
  world.put([...bad, 'good']);
  await pass(10_000);
  expect(world.countOf('good')).toBe(1);
  expect(world.session.counters.exhausted).toBe(0);
});

it('finds a stuck key among others that keep every handler busy', async () => {
  const { world } = await troubled('stuck', [], { concurrency: 4 });
  const { behave } = world;
  world.behave = (event, ctx) => (isBad(event) ? behave(event, ctx) : take(10));
  world.put(['bad', ...GOOD.slice(0, 9)], 300);
  await pass(12_000);
  expect(world.countOf('good')).toBe(2_700);
  expect(world.log.readers).toEqual([]);
});

describe('the log keeps', () => {
  it.each<[string, number, number, Options]>([
    ['a backlog on more keys than handlers', 100, 500, {}],
    ['a backlog on a few equally slow keys', 5, 200, {}],
    ['a backlog under a rate limit', 1, 0, { rateLimit: 5 }],
    ["the events of a slow key with overflow: 'pause'", 1, 200, { overflow: 'pause' }],
    ['the events of a slow key with maxPerKey', 1, 200, { maxPerKey: 150 }],
  ])('%s', async (_, keys, milliseconds, options) => {
    const world = await new World().start({ ...SMALL, ...options });
    world.behave = () => take(milliseconds);
    world.put(keysOf('k', keys), 1_000 / keys);
    await pass(10_000);
    expect(world.session.backpressure.reason).not.toBeNull();
    expect(await world.desk.list('shop', {}, { after: null, limit: 1 })).toEqual([]);
    await world.stop();
    expect(world.log.readers.filter(({ closed }) => closed === 0)).toEqual([]);
  });

  it.each([20, 100, 1_000])('an outage over %i keys', async (keys) => {
    const world = await new World().start(SMALL);
    const park = vi.spyOn(world.session.deadLetters?.table ?? expect.fail(), 'park');
    world.behave = () => Promise.reject(new Error('503'));
    world.put(keysOf('k', keys), 1_000 / keys);
    await pass(150_000);
    world.behave = () => undefined;
    await pass(15_000);
    expect(world.isComplete).toBe(true);
    expect(park).not.toHaveBeenCalled();
  });

  it("the events behind an operator's pause", async () => {
    const world = await new World().start(SMALL);
    world.session.executor.holds.paused = true;
    world.put(['a'], 500);
    await pass(10_000);
    expect(await world.waiting()).toBe(0);
  });
});

describe('events that have overflowed', () => {
  it('are handled in batches, and one by one when a batch fails for good', async () => {
    const { world, end } = await troubled('stuck', [], { batch: { max: 50 } });
    world.put(['bad'], 300);
    await pass(3_000);
    end();
    world.behave = ({ id }) => (id === '203' ? Promise.reject(new PermanentError('no')) : undefined);
    await pass(3_000);
    expect(world.calls.map(({ size }) => size)).toEqual([50, 50, 50, 50, 50, 1, 1, 1]);
    expect(world.handled.map(({ id }) => id)).toEqual(world.log.events.slice(0, 202).map(({ id }) => id));
    expect(await world.waiting()).toBe(98);
  });

  it("are skipped when they fail with onFailure: 'skip'", async () => {
    const { world, end } = await troubled('stuck', [], { onFailure: 'skip' });
    world.put(['bad'], 300);
    await pass(3_000);
    expect(await world.waiting()).toBe(299);
    end();
    world.behave = ({ id }) => (id === '7' ? Promise.reject(new PermanentError('no')) : undefined);
    await pass(3_000);
    expect(world.countOf('bad')).toBe(299);
    expect(await world.desk.counts('shop')).toEqual({ keys: 0, waiting: 0, skipped: 1 });
  });

  it('are stored in few transactions while they keep arriving, and all before a stop', async () => {
    const { world } = await troubled('held', ['bad']);
    world.put(['bad'], 100);
    await pass(3_000);
    const table = world.session.deadLetters?.table ?? expect.fail();
    const store = table.park.bind(table);
    const park = vi.spyOn(table, 'park').mockImplementation((...args) => take(2).then(() => store(...args)));
    for (let n = 0; n < 50; n += 1) {
      world.put(['bad']);
      await pass(1);
    }
    await world.stop();
    expect(park).toHaveBeenCalledTimes(2);
    expect(await world.waiting()).toBe(149);
  });

  it('come back after a restart', async () => {
    const { world, end } = await troubled('held', ['bad']);
    world.put(['bad'], 300);
    await pass(3_000);
    await world.stop();
    end();
    await world.start(SMALL);
    await pass(3_000);
    expect(world.isComplete).toBe(true);
  });

  it('keep flowing when their key is at its limit in the table', async () => {
    const { world } = await troubled('slow', [], { parking: { limits: { perKey: 250, inAll: 1_000 } } });
    world.behave = (event) => (isBad(event) ? take(50) : undefined);
    world.put(['bad'], 500);
    world.put(GOOD);
    await pass(9_000);
    expect(world.countOf('good')).toBe(GOOD.length);
    await pass(20_000);
    expect(world.isComplete).toBe(true);
  });

  it('run live again when a full table takes none of them', async () => {
    const { world, end } = await troubled('stuck', [], { parking: { limits: { perKey: 1, inAll: 1 } } });
    const { behave } = world;
    world.behave = (event, ctx) =>
      event.key === 'other' ? Promise.reject(new PermanentError('no')) : behave(event, ctx);
    world.put(['other']);
    world.put(['bad'], 300);
    await pass(3_000);
    expect(world.session.deadLetters?.status().fullKeys).toEqual(['bad']);
    end();
    await pass(3_000);
    expect(world.countOf('bad')).toBe(300);
  });
});

it.each([1, 3, 8])('overflowed keys share a concurrency of %i with the live keys', async (concurrency) => {
  const world = await new World().start({ ...SMALL, concurrency });
  const { holds } = world.session.executor;
  const bad = keysOf('bad', 6);
  let running = 0;
  let most = 0;
  world.behave = async () => {
    most = Math.max(most, (running += 1));
    await take(10);
    running -= 1;
  };
  holds.add(bad);
  world.put(bad, 50);
  await pass(8_000);
  expect(world.session.executor.parked.size).toBeGreaterThan(0);

  holds.release(bad);
  world.put(GOOD, 100 * concurrency);
  await pass(5_000);
  expect(world.countOf('good'), 'neither side starves').toBeGreaterThan(100);
  expect(world.countOf('bad'), 'neither side starves').toBeGreaterThan(100);
  await pass(30_000);
  expect(world.isComplete).toBe(true);
  expect(most).toBe(concurrency);
});
