import { DeferError, PermanentError } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { SessionHarness, type Options } from '../helpers/session-harness.js';
import { keysOf } from '../helpers/fixtures.js';
import { pass, sleep, useManualClock } from '../helpers/manual-clock.js';

useManualClock();

async function parked(keys: readonly string[], options: Options = {}): Promise<SessionHarness> {
  const harness = await new SessionHarness().start(options);
  harness.behave = () => Promise.reject(new PermanentError('no'));
  harness.put(keys);
  await pass(500);
  expect(await harness.waiting()).toBe(keys.length);
  harness.behave = () => undefined;
  harness.calls.length = 0;
  harness.mostAtOnce = 0;
  return harness;
}

it('releases more keys than one poll lists without waiting for the next poll', async () => {
  const harness = await parked(keysOf('k', 1_200));
  await harness.operator.retry('shop', {});
  await pass(900);
  expect(harness.isComplete).toBe(true);
});

it.each<[Options, number]>([
  [{}, 28],
  [{ concurrency: 2 }, 2],
  [{ parking: { concurrency: 3 } }, 3],
])('with %j makes %i calls at once', async (options, most) => {
  const harness = await parked(keysOf('k', 100), options);
  harness.behave = () => sleep(100);
  await harness.operator.retry('shop', {});
  await pass(6_000);
  expect(harness.mostAtOnce).toBe(most);
  expect(harness.isComplete).toBe(true);
});

it('shares the concurrency evenly with live keys', async () => {
  const harness = await parked(keysOf('k', 300));
  harness.behave = () => sleep(100);
  await harness.operator.retry('shop', {});
  await pass(750);
  harness.put(keysOf('live', 320));
  await pass(1_000);
  expect(harness.countOf('live')).toBeGreaterThanOrEqual(144);
  expect(harness.countOf('k')).toBeGreaterThanOrEqual(144);
  expect(harness.mostAtOnce).toBe(32);
});

it.each([
  ['fail', new Error('503')],
  ['are deferred', new DeferError(60_000)],
])('lets a healthy key pass released keys that %s', async (_, error) => {
  const options = { retry: { attempts: Infinity }, parking: { concurrency: 2 }, breaker: false };
  const harness = await parked([...keysOf('bad', 10), 'good'], options);
  harness.behave = ({ key }) => (key === 'good' ? undefined : Promise.reject(error));
  await harness.operator.retry('shop', {});
  await pass(3_000);
  expect(harness.countOf('good')).toBe(1);
});

it('counts attempts and keeps the delay over a backoff spent in the table', async () => {
  const retry = { attempts: 3, initialDelay: 5_000, jitter: 'none' } as const;
  const harness = await parked(['a'], { retry, parking: { schedule: null } });
  harness.behave = () => Promise.reject(new Error('503'));
  await harness.operator.retry('shop', {});
  await pass(60_000);
  const [first] = harness.calls;
  expect(
    harness.calls.map(({ attempt, at }) => [attempt, Math.round((at - (first?.at ?? 0)) / 5_000)]),
  ).toEqual([
    [1, 0],
    [2, 1],
    [3, 3],
  ]);
  expect(await harness.operator.show('shop', '1')).toMatchObject({ failure: { attempts: 4 } });
});

it('does not flood the destination or spend attempts during an outage', async () => {
  const harness = await parked(keysOf('k', 300));
  harness.behave = () => Promise.reject(new Error('503'));
  await harness.operator.retry('shop', {});
  await pass(120_000);
  expect(harness.calls.length).toBeLessThan(200);
  expect(harness.logs.matching('the key is parked at')).toEqual([]);
  harness.behave = () => undefined;
  await pass(15_000);
  expect(harness.isComplete).toBe(true);
});

it('obeys rateLimit', async () => {
  const harness = await parked(keysOf('k', 20), { rateLimit: 50 });
  await harness.operator.retry('shop', {});
  await pass(2_000);
  expect((harness.calls.at(-1)?.at ?? 0) - (harness.calls[0]?.at ?? 0)).toBeGreaterThan(250);
  expect(harness.isComplete).toBe(true);
});

it.each([
  ['discard', ['1', '2']],
  ['skipHead', ['1', '2', '3', '4', '5']],
] as const)('obeys an operator who uses %s while a key is being delivered', async (command, expected) => {
  const harness = await parked(['a', 'a', 'a', 'a', 'a']);
  harness.behave = ({ id }) => (id === '2' ? sleep(5_000) : undefined);
  await harness.operator.retry('shop', {});
  await pass(2_000);
  await harness.operator[command]('shop', 'a');
  await pass(5_000);
  expect(harness.handled.map(({ id }) => id)).toEqual(expected);
  const recorded = await harness.operator.list('shop', { state: 'handled' }, { after: null, limit: 10 });
  expect(recorded.map(({ event }) => event.id)).toEqual(expected);
  expect(harness.session.executor.parked.size).toBe(0);
});

it('does not deliver a discarded dead letter that was waiting for a free call', async () => {
  const harness = await parked(['slow', 'other'], { concurrency: 1 });
  harness.behave = () => sleep(5_000);
  await harness.operator.retry('shop', {});
  await pass(2_000);
  await harness.operator.discard('shop', 'other');
  await pass(10_000);
  expect(harness.handled.map(({ key }) => key)).toEqual(['slow']);
});

it('reports a released key that is held', async () => {
  const harness = await parked(['a']);
  harness.session.executor.holds.add(['a']);
  await harness.operator.retry('shop', {});
  await pass(2_000);
  expect(harness.session.deadLetters?.status()).toMatchObject({
    releasing: ['a'],
    overflowing: 0,
    heldReleased: 1,
  });
});

it('does not count keys as parked that were released during a pause', async () => {
  const harness = await parked(['a', 'b']);
  harness.session.executor.holds.paused = true;
  await harness.operator.retry('shop', {});
  await pass(2_000);
  expect([harness.session.deadLetters?.status().releasing, harness.calls]).toEqual([['a', 'b'], []]);
});

describe('dead letters of 30 MB', () => {
  async function released(behave: SessionHarness['behave']): Promise<SessionHarness> {
    const harness = await new SessionHarness().start();
    harness.behave = () => Promise.reject(new PermanentError('no'));
    harness.put(keysOf('large', 10), 2, 30e6);
    harness.put(keysOf('small', 10));
    await pass(5_000);
    expect(await harness.waiting()).toBe(30);
    harness.behave = behave;
    harness.mostAtOnce = 0;
    await harness.operator.retry('shop', {});
    await pass(10_000);
    return harness;
  }

  it('are loaded one at a time', async () => {
    let [running, most] = [0, 0];
    const harness = await released(async ({ bytes }) => {
      most = Math.max(most, (running += bytes));
      await sleep(100);
      running -= bytes;
    });
    expect([harness.isComplete, Math.round(most / 30e6)]).toEqual([true, 1]);
    await harness.stop();
  });

  it('that are deferred keep to the window, and are not read while they wait', async () => {
    const harness = new SessionHarness();
    const store = harness.table.store();
    const read = store.read.bind(store);
    let [payloads, most] = [0, 0];
    store.read = (...args) => ((payloads += 1), read(...args));
    store.first = async (fence, key) => (await read(fence, key, 1))[0] ?? null;
    await harness.start({ deadLetters: store });
    harness.behave = () => {
      most = Math.max(most, harness.session.executor.progress.bytes);
      throw new DeferError('1h');
    };
    harness.put(keysOf('large', 10), 1, 30e6);
    await pass(300_000);
    // The last two keep no other event waiting, and so stay in the window.
    expect([await harness.waiting(), most, payloads]).toEqual([8, 60e6, 0]);
    await harness.stop();
  });

  it('delay no small one', async () => {
    const harness = await released(({ key }) => (key.startsWith('large') ? sleep(20_000) : undefined));
    expect([harness.countOf('small'), harness.countOf('large')]).toEqual([10, 0]);
    await pass(20_000);
  });

  it('pass one that keeps deferring itself', async () => {
    const harness = await released(({ key }) =>
      key === 'large0' ? Promise.reject(new DeferError(100)) : undefined,
    );
    expect(harness.countOf('large')).toBe(18);
    await harness.stop();
  });
});

it('loads about a window of bytes when the dead letters of many keys turn large', async () => {
  const keys = keysOf('k', 100);
  const harness = await parked(Array.from({ length: 100 }, () => keys).flat(), { concurrency: 100 });
  harness.put(keys, 1, 8 * 2 ** 20);
  await pass(5_000);
  let [running, most] = [0, 0];
  harness.behave = async ({ bytes }) => {
    most = Math.max(most, (running += bytes));
    await sleep(bytes === 1 ? 1 : 500);
    running -= bytes;
  };
  await harness.operator.retry('shop', {});
  await pass(30_000);
  expect(harness.isComplete).toBe(true);
  expect(most / 2 ** 20).toBeLessThanOrEqual(64 + 8);
  await harness.stop();
});
