import { PermanentError } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { pass, useManualClock, World, type Options } from './world.js';

useManualClock();

const MINUTE = 60_000;
const QUICK = { initialDelay: 0, maxDelay: 0 };

async function failing(options: Options, error: Error = new Error('503')): Promise<World> {
  const world = await new World().start({ ...options, retry: { ...QUICK, ...options.retry } });
  world.behave = () => Promise.reject(error);
  world.put(['a'], 3);
  await pass(500);
  return world;
}

describe.each<[string, Options]>([
  ['parked', {}],
  ['halted', { deadLetters: undefined }],
  ['halted at a full table', { parking: { limits: { perKey: 1, inAll: 1 } } }],
])('a key that is %s', (name, options) => {
  it('by a retryable error is tried again after 30, 60 and 120 seconds, and goes on in order', async () => {
    const world = await new World().start({ ...options, retry: QUICK });
    if (name.includes('full')) {
      world.behave = () => Promise.reject(new PermanentError('takes the only row'));
      world.put(['other']);
      await pass(500);
    }
    world.behave = () => Promise.reject(new Error('503'));
    const start = Date.now();
    world.put(['a'], 3);
    await pass(2 * MINUTE);
    world.behave = () => undefined;
    await pass(2 * MINUTE);
    const rounds = world.calls.filter(({ event, attempt }) => event.key === 'a' && attempt === 1);
    expect(rounds.map(({ at }) => Math.round((at - start) / 30_000))).toEqual([0, 1, 3, 7, 7, 7]);
    expect(world.handled).toMatchObject(world.log.events.slice(-3).map(({ id }) => ({ id })));
  });
});

describe.each<[string, Options]>([
  ['parked', {}],
  ['halted', { deadLetters: undefined }],
])('a %s key waits for an operator', (_, base) => {
  it.each<[string, Options, Error | undefined, number]>([
    ['after a permanent error', {}, new PermanentError('no'), 1],
    ['after an error that is not retryable', { retry: { retryable: () => false } }, undefined, 1],
    ['with parking.schedule: null', { parking: { schedule: null } }, undefined, 10],
    ['with retry.attempts', { retry: { attempts: 3 } }, undefined, 3],
    ['with retry.maxElapsed', { retry: { maxElapsed: MINUTE } }, undefined, 10],
    ['with onFailure', { onFailure: 'deadLetters' in base ? 'halt' : 'park' }, undefined, 10],
  ])('%s', async (_case, options, error, calls) => {
    const world = await failing({ ...base, ...options }, error);
    await pass(3 * MINUTE);
    expect(world.calls).toHaveLength(calls);
  });
});

it('keeps the schedule of a parked key over a restart', async () => {
  const world = await failing({});
  await world.stop();
  world.behave = () => undefined;
  await world.start();
  await pass(MINUTE / 4);
  expect(world.handled).toEqual([]);
  await pass(MINUTE);
  expect(world.isComplete).toBe(true);
});

it('ends the schedule when a retry fails permanently', async () => {
  const world = await failing({});
  world.behave = () => Promise.reject(new PermanentError('no'));
  await pass(5 * MINUTE);
  expect(world.calls).toHaveLength(11);
});

it('does not release a key that an operator has parked', async () => {
  const world = await failing({ retry: { initialDelay: MINUTE, maxDelay: MINUTE, jitter: 'none' } });
  await world.session.interventions.giveUp('a', 'park', {});
  await pass(3 * MINUTE);
  expect(world.calls).toHaveLength(1);
  expect(await world.waiting()).toBe(3);
});

it('does not retry a halted key while an operator holds it', async () => {
  const world = await failing({ deadLetters: undefined });
  world.session.executor.holds.add(['a']);
  await pass(3 * MINUTE);
  expect(world.calls).toHaveLength(10);
});
