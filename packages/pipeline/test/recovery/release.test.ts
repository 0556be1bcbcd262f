import { DeferError, PermanentError } from '@strandline/core';
import { expect, it } from 'vitest';
import { keysOf, pass, take, useManualClock, World, type Options } from './world.js';

useManualClock();

async function parked(keys: readonly string[], options: Options = {}): Promise<World> {
  const world = await new World().start(options);
  world.behave = () => Promise.reject(new PermanentError('no'));
  world.put(keys);
  await pass(500);
  expect(await world.waiting()).toBe(keys.length);
  world.behave = () => undefined;
  world.calls.length = 0;
  world.mostAtOnce = 0;
  return world;
}

it('releases more keys than one poll lists without waiting for the next poll', async () => {
  const world = await parked(keysOf('k', 1_200));
  await world.desk.retry('shop', {});
  await pass(900);
  expect(world.isComplete).toBe(true);
});

it.each<[Options, number]>([
  [{}, 28],
  [{ concurrency: 2 }, 2],
  [{ parking: { concurrency: 3 } }, 3],
])('with %j makes %i calls at once', async (options, most) => {
  const world = await parked(keysOf('k', 100), options);
  world.behave = () => take(100);
  await world.desk.retry('shop', {});
  await pass(6_000);
  expect(world.mostAtOnce).toBe(most);
  expect(world.isComplete).toBe(true);
});

it('shares the concurrency evenly with live keys', async () => {
  const world = await parked(keysOf('k', 300));
  world.behave = () => take(100);
  await world.desk.retry('shop', {});
  await pass(750);
  world.put(keysOf('live', 320));
  await pass(1_000);
  expect(world.countOf('live')).toBeGreaterThanOrEqual(144);
  expect(world.countOf('k')).toBeGreaterThanOrEqual(144);
  expect(world.mostAtOnce).toBe(32);
});

it.each([
  ['fail', new Error('503')],
  ['are deferred', new DeferError(60_000)],
])('lets a healthy key pass released keys that %s', async (_, error) => {
  const options = { retry: { attempts: Infinity }, parking: { concurrency: 2 }, breaker: false };
  const world = await parked([...keysOf('bad', 10), 'good'], options);
  world.behave = ({ key }) => (key === 'good' ? undefined : Promise.reject(error));
  await world.desk.retry('shop', {});
  await pass(3_000);
  expect(world.countOf('good')).toBe(1);
});

it('counts attempts and keeps the delay over a backoff spent in the table', async () => {
  const retry = { attempts: 3, initialDelay: 5_000, jitter: 'none' } as const;
  const world = await parked(['a'], { retry });
  world.behave = () => Promise.reject(new Error('503'));
  await world.desk.retry('shop', {});
  await pass(60_000);
  const [first] = world.calls;
  expect(
    world.calls.map(({ attempt, at }) => [attempt, Math.round((at - (first?.at ?? 0)) / 5_000)]),
  ).toEqual([
    [1, 0],
    [2, 1],
    [3, 3],
  ]);
  expect(await world.desk.show('shop', '1')).toMatchObject({ failure: { attempts: 4 } });
});

it('does not hammer the destination or spend attempts during an outage', async () => {
  const world = await parked(keysOf('k', 300));
  world.behave = () => Promise.reject(new Error('503'));
  await world.desk.retry('shop', {});
  await pass(120_000);
  expect(world.calls.length).toBeLessThan(200);
  expect(world.kept.said('the key is parked at')).toEqual([]);
  world.behave = () => undefined;
  await pass(15_000);
  expect(world.isComplete).toBe(true);
});

it('obeys rateLimit', async () => {
  const world = await parked(keysOf('k', 20), { rateLimit: 50 });
  await world.desk.retry('shop', {});
  await pass(2_000);
  expect((world.calls.at(-1)?.at ?? 0) - (world.calls[0]?.at ?? 0)).toBeGreaterThan(250);
  expect(world.isComplete).toBe(true);
});

it.each([
  ['discard', ['1', '2']],
  ['skipHead', ['1', '2', '3', '4', '5']],
] as const)('obeys an operator who uses %s while a key is being delivered', async (command, expected) => {
  const world = await parked(['a', 'a', 'a', 'a', 'a']);
  world.behave = ({ id }) => (id === '2' ? take(5_000) : undefined);
  await world.desk.retry('shop', {});
  await pass(2_000);
  await world.desk[command]('shop', 'a');
  await pass(5_000);
  expect(world.handled.map(({ id }) => id)).toEqual(expected);
  const recorded = await world.desk.list('shop', { state: 'handled' }, { after: null, limit: 10 });
  expect(recorded.map(({ event }) => event.id)).toEqual(expected);
  expect(world.session.executor.parked.size).toBe(0);
});

it('does not deliver a discarded dead letter that was waiting for a free call', async () => {
  const world = await parked(['slow', 'other'], { concurrency: 1 });
  world.behave = () => take(5_000);
  await world.desk.retry('shop', {});
  await pass(2_000);
  await world.desk.discard('shop', 'other');
  await pass(10_000);
  expect(world.handled.map(({ key }) => key)).toEqual(['slow']);
});

it('reports a released key that is held', async () => {
  const world = await parked(['a']);
  world.session.executor.holds.add(['a']);
  await world.desk.retry('shop', {});
  await pass(2_000);
  expect(world.session.deadLetters?.status()).toMatchObject({
    releasing: ['a'],
    overflowing: 0,
    heldReleased: 1,
  });
});

it('does not count keys as parked that were released during a pause', async () => {
  const world = await parked(['a', 'b']);
  world.session.executor.holds.paused = true;
  await world.desk.retry('shop', {});
  await pass(2_000);
  expect([world.session.deadLetters?.status().releasing, world.calls]).toEqual([['a', 'b'], []]);
});
