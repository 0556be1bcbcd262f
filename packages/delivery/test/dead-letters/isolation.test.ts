import { PermanentError, type OutboxEvent } from '@strandline/core';
import { describe, expect, it, vi } from 'vitest';
import { gate, keysOf } from '../helpers/fixtures.js';
import { SessionHarness, type Options } from '../helpers/session-harness.js';
import { pass, sleep, useManualClock } from '../helpers/manual-clock.js';

useManualClock();

const SMALL = { window: { events: 200, bytes: 10_000 } };
const GOOD = keysOf('good', 20);
const isBad = ({ key }: OutboxEvent): boolean => key.startsWith('bad');

/** Starts a session in which the keys `bad…` are slow, stuck, failing or held until `end`. */
async function withSlowKeys(
  condition: string,
  bad: readonly string[],
  options: Options = {},
): Promise<{ harness: SessionHarness; end: () => void }> {
  const harness = await new SessionHarness().start({ ...SMALL, ...options });
  const recovered = gate();
  const { holds } = harness.session.executor;
  const behaviours: Record<string, () => unknown> = {
    slow: () => sleep(1_500),
    stuck: () => recovered.promise,
    failing: () => Promise.reject(new Error('no')),
  };
  harness.behave = (event) => (isBad(event) ? behaviours[condition]?.() : undefined);
  if (condition === 'held') holds.add(bad);
  const end = (): void => {
    harness.behave = () => undefined;
    recovered.open();
    holds.release(bad);
    harness.session.dispatcher.pump();
  };
  return { harness, end };
}

describe.each(['slow', 'stuck', 'failing', 'held'])('keys that are %s', (condition) => {
  it.each([
    ['one key fills the events', 1, 500, 1],
    ['one key fills the bytes', 1, 30, 1_000],
    ['many keys fill the events', 20, 25, 1],
  ])('overflow and come back in order when %s of the window', async (_, keys, each, bytes) => {
    const bad = keysOf('bad', keys);
    const { harness, end } = await withSlowKeys(condition, bad, { retry: { attempts: Infinity } });
    harness.put(bad, each, bytes);
    harness.put(GOOD);
    await pass(8_000);
    expect(harness.countOf('good')).toBe(GOOD.length);
    expect(harness.session.backpressure.reason).toBeNull();
    end();
    await pass(35_000);
    expect(harness.isComplete).toBe(true);
  });
});

it('reports a key as overflowing until its dead letter fails or it is live again', async () => {
  const { harness, end } = await withSlowKeys('held', ['bad1', 'bad2']);
  const counts = (): number[] => [
    harness.session.executor.counts().parked,
    harness.session.deadLetters?.status().overflowing ?? NaN,
  ];
  harness.put(['bad1', 'bad2'], 250);
  harness.put(GOOD);
  await pass(8_000);
  expect(counts()).toEqual([2, 2]);
  end();
  harness.behave = ({ key }) => (key === 'bad1' ? Promise.reject(new PermanentError('no')) : undefined);
  await pass(35_000);
  expect(counts()).toEqual([1, 0]);
});

it('moves heads too when they alone fill the window, and keeps their attempts', async () => {
  const bad = keysOf('bad', 300);
  const retry = { attempts: 3, initialDelay: 10_000, jitter: 'none' } as const;
  const { harness } = await withSlowKeys('failing', bad, {
    retry,
    breaker: false,
    parking: { schedule: null },
  });
  harness.put(bad);
  harness.put(GOOD);
  await pass(5_000);
  expect(harness.countOf('good')).toBe(GOOD.length);
  expect(harness.calls).toHaveLength(bad.length + GOOD.length);
  const failing = [...(harness.session.deadLetters?.failingKeys() ?? [])];
  expect(failing.length + harness.session.executor.counts().backoff).toBe(bad.length);
  expect(failing[0]).toMatchObject({ state: 'backoff', attempt: 1, lastError: { message: 'no' } });
  await pass(60_000);
  expect(harness.calls).toHaveLength(3 * bad.length + GOOD.length);
  expect(await harness.operator.list('shop', { key: 'bad0' }, { after: null, limit: 5 })).toMatchObject([
    { state: 'waiting', failure: { attempts: 3 } },
  ]);
});

it('does not charge a head that overflows for calls that a rate limit refused', async () => {
  const bad = keysOf('bad', 20);
  const harness = await new SessionHarness().start({ window: { events: 20 } });
  harness.behave = (event, ctx) => {
    if (!isBad(event)) return;
    ctx.retryAfter(110, { rateLimited: 'key' });
    throw new Error('429');
  };
  harness.put([...bad, 'good']);
  await pass(10_000);
  expect(harness.countOf('good')).toBe(1);
  expect(harness.session.counters.exhausted).toBe(0);
});

it('finds a stuck key among others that keep every handler busy', async () => {
  const { harness } = await withSlowKeys('stuck', [], { concurrency: 4 });
  const { behave } = harness;
  harness.behave = (event, ctx) => (isBad(event) ? behave(event, ctx) : sleep(10));
  harness.put(['bad', ...GOOD.slice(0, 9)], 300);
  await pass(12_000);
  expect(harness.countOf('good')).toBe(2_700);
  expect(harness.log.readers).toEqual([]);
});

describe('the log keeps', () => {
  it.each<[string, number, number, Options]>([
    ['a backlog on more keys than handlers', 100, 500, {}],
    ['a backlog on a few equally slow keys', 5, 200, {}],
    ['a backlog under a rate limit', 1, 0, { rateLimit: 5 }],
    ['the events of a slow key with maxPerKey', 1, 200, { maxPerKey: 150 }],
  ])('%s', async (_, keys, milliseconds, options) => {
    const harness = await new SessionHarness().start({ ...SMALL, ...options });
    harness.behave = () => sleep(milliseconds);
    harness.put(keysOf('k', keys), 1_000 / keys);
    await pass(10_000);
    expect(harness.session.backpressure.reason).not.toBeNull();
    expect(await harness.operator.list('shop', {}, { after: null, limit: 1 })).toEqual([]);
    await harness.stop();
    expect(harness.log.readers.filter(({ closed }) => closed === 0)).toEqual([]);
  });

  it.each([20, 100, 1_000])('an outage over %i keys', async (keys) => {
    const harness = await new SessionHarness().start(SMALL);
    const park = vi.spyOn(harness.session.deadLetters?.table ?? expect.fail(), 'park');
    harness.behave = () => Promise.reject(new Error('503'));
    harness.put(keysOf('k', keys), 1_000 / keys);
    await pass(150_000);
    harness.behave = () => undefined;
    await pass(15_000);
    expect(harness.isComplete).toBe(true);
    expect(park).not.toHaveBeenCalled();
  });

  it("the events behind an operator's pause", async () => {
    const harness = await new SessionHarness().start(SMALL);
    harness.session.executor.holds.paused = true;
    harness.put(['a'], 500);
    await pass(10_000);
    expect(await harness.waiting()).toBe(0);
  });
});

describe('events that have overflowed', () => {
  it('are handled in batches, and one by one when a batch is out of retries', async () => {
    const { harness, end } = await withSlowKeys('stuck', [], { batch: { max: 50 } });
    harness.put(['bad'], 300);
    await pass(3_000);
    end();
    harness.behave = ({ id }) => (id === '203' ? Promise.reject(new PermanentError('no')) : undefined);
    await pass(3_000);
    expect(harness.calls.map(({ size }) => size)).toEqual([50, 50, 50, 50, 50, 1, 1, 1]);
    expect(harness.handled.map(({ id }) => id)).toEqual(harness.log.events.slice(0, 202).map(({ id }) => id));
    expect(await harness.waiting()).toBe(98);
  });

  it("are skipped when they fail with onFailure: 'skip'", async () => {
    const { harness, end } = await withSlowKeys('stuck', [], { onFailure: 'skip' });
    harness.put(['bad'], 300);
    await pass(3_000);
    expect(await harness.waiting()).toBe(299);
    end();
    harness.behave = ({ id }) => (id === '7' ? Promise.reject(new PermanentError('no')) : undefined);
    await pass(3_000);
    expect(harness.countOf('bad')).toBe(299);
    expect(await harness.operator.counts('shop')).toEqual({ keys: 0, waiting: 0, skipped: 1 });
  });

  it('are stored in few transactions while they keep arriving, and all before a stop', async () => {
    const { harness } = await withSlowKeys('held', ['bad']);
    harness.put(['bad'], 100);
    await pass(3_000);
    const table = harness.session.deadLetters?.table ?? expect.fail();
    const store = table.park.bind(table);
    const park = vi.spyOn(table, 'park').mockImplementation((...args) => sleep(2).then(() => store(...args)));
    for (let n = 0; n < 50; n += 1) {
      harness.put(['bad']);
      await pass(1);
    }
    await harness.stop();
    expect(park).toHaveBeenCalledTimes(2);
    expect(await harness.waiting()).toBe(149);
  });

  it('come back after a restart', async () => {
    const { harness, end } = await withSlowKeys('held', ['bad']);
    harness.put(['bad'], 300);
    await pass(3_000);
    await harness.stop();
    end();
    await harness.start(SMALL);
    await pass(3_000);
    expect(harness.isComplete).toBe(true);
  });

  it('keep flowing when their key is at its limit in the table', async () => {
    const { harness } = await withSlowKeys('slow', [], {
      parking: { limits: { perKey: 250, inAll: 1_000 } },
    });
    harness.behave = (event) => (isBad(event) ? sleep(50) : undefined);
    harness.put(['bad'], 500);
    harness.put(GOOD);
    await pass(9_000);
    expect(harness.countOf('good')).toBe(GOOD.length);
    await pass(20_000);
    expect(harness.isComplete).toBe(true);
  });

  it('run live again when a full table takes none of them', async () => {
    const { harness, end } = await withSlowKeys('stuck', [], {
      parking: { limits: { perKey: 1, inAll: 1 } },
    });
    const { behave } = harness;
    harness.behave = (event, ctx) =>
      event.key === 'other' ? Promise.reject(new PermanentError('no')) : behave(event, ctx);
    harness.put(['other']);
    harness.put(['bad'], 300);
    await pass(3_000);
    expect(harness.session.deadLetters?.status().fullKeys).toEqual(['bad']);
    end();
    await pass(3_000);
    expect(harness.countOf('bad')).toBe(300);
  });
});

it.each([1, 3, 8])('overflowed keys share a concurrency of %i with the live keys', async (concurrency) => {
  const harness = await new SessionHarness().start({ ...SMALL, concurrency });
  const { holds } = harness.session.executor;
  const bad = keysOf('bad', 6);
  let running = 0;
  let most = 0;
  harness.behave = async () => {
    most = Math.max(most, (running += 1));
    await sleep(10);
    running -= 1;
  };
  holds.add(bad);
  harness.put(bad, 50);
  await pass(8_000);
  expect(harness.session.executor.parked.size).toBeGreaterThan(0);

  holds.release(bad);
  harness.put(GOOD, 100 * concurrency);
  await pass(5_000);
  expect(harness.countOf('good'), 'neither side starves').toBeGreaterThan(100);
  expect(harness.countOf('bad'), 'neither side starves').toBeGreaterThan(100);
  await pass(30_000);
  expect(harness.isComplete).toBe(true);
  expect(most).toBe(concurrency);
});
