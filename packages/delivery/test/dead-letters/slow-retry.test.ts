import { PermanentError } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { SessionHarness, type Options } from '../helpers/session-harness.js';
import { pass, useManualClock } from '../helpers/manual-clock.js';

useManualClock();

const MINUTE = 60_000;
const SOON = { initialDelay: 1_000, maxDelay: 1_000 };
const QUICK = { initialDelay: 0, maxDelay: 0 };

async function failing(options: Options, error: Error = new Error('503')): Promise<SessionHarness> {
  const harness = await new SessionHarness().start({ ...options, retry: { ...QUICK, ...options.retry } });
  harness.behave = () => Promise.reject(error);
  harness.put(['a'], 3);
  await pass(500);
  return harness;
}

describe.each<[string, Options]>([
  ['parked', {}],
  ["parked by onFailure: 'park'", { onFailure: 'park' }],
  ['parked after 3 attempts', { retry: { attempts: 3 } }],
  ['parked with retry.maxElapsed', { retry: { maxElapsed: MINUTE } }],
  ['halted without a SQL store', { deadLetters: undefined }],
  ['halted at a full table', { parking: { limits: { perKey: 1, inAll: 1 } } }],
])('a key that is %s', (name, options) => {
  it('by a retryable error is tried again after 30, 60 and 120 seconds, and goes on in order', async () => {
    const harness = await new SessionHarness().start({ ...options, retry: { ...QUICK, ...options.retry } });
    if (name.includes('full')) {
      harness.behave = () => Promise.reject(new PermanentError('takes the only row'));
      harness.put(['other']);
      await pass(500);
    }
    harness.behave = () => Promise.reject(new Error('503'));
    const start = Date.now();
    harness.put(['a'], 3);
    await pass(2 * MINUTE);
    harness.behave = () => undefined;
    await pass(2 * MINUTE);
    const rounds = harness.calls.filter(({ event, attempt }) => event.key === 'a' && attempt === 1);
    expect(rounds.map(({ at }) => Math.round((at - start) / 30_000))).toEqual([0, 1, 3, 7, 7, 7]);
    expect(harness.handled).toMatchObject(harness.log.events.slice(-3).map(({ id }) => ({ id })));
  });
});

describe.each<[string, Options]>([
  ['parked', {}],
  ['halted', { onFailure: 'halt' }],
])('a %s key waits for an operator', (_, base) => {
  it.each<[string, Options, Error | undefined, number]>([
    ['after a permanent error', {}, new PermanentError('no'), 1],
    ['after an error that is not retryable', { retry: { retryable: () => false } }, undefined, 1],
    ['with parking.schedule: null', { parking: { schedule: null } }, undefined, 10],
    [
      'after a permanent error, with any schedule',
      { parking: { schedule: SOON } },
      new PermanentError('no'),
      1,
    ],
  ])('%s', async (_case, options, error, calls) => {
    const harness = await failing({ ...base, ...options }, error);
    await pass(3 * MINUTE);
    expect(harness.calls).toHaveLength(calls);
  });
});

it.each<Options>([{ onFailure: 'halt' }, { onFailure: 'halt', parking: { schedule: SOON } }])(
  'does not retry a key that the policy has halted, with %j',
  async (options) => {
    const harness = await failing(options);
    await pass(3 * MINUTE);
    expect(harness.calls).toHaveLength(10);
  },
);

it('keeps the schedule of a parked key over a restart', async () => {
  const harness = await failing({});
  await harness.stop();
  harness.behave = () => undefined;
  await harness.start();
  await pass(MINUTE / 4);
  expect(harness.handled).toEqual([]);
  await pass(MINUTE);
  expect(harness.isComplete).toBe(true);
});

it('ends the schedule when a retry fails permanently', async () => {
  const harness = await failing({});
  harness.behave = () => Promise.reject(new PermanentError('no'));
  await pass(5 * MINUTE);
  expect(harness.calls).toHaveLength(11);
});

it('does not release a key that an operator has parked', async () => {
  const harness = await failing({ retry: { initialDelay: MINUTE, maxDelay: MINUTE, jitter: 'none' } });
  await harness.session.interventions.giveUp('a', 'park', {});
  await pass(3 * MINUTE);
  expect(harness.calls).toHaveLength(1);
  expect(await harness.waiting()).toBe(3);
});

it('does not retry a halted key while an operator holds it', async () => {
  const harness = await failing(
    { parking: { limits: { perKey: 1, inAll: 1 } } },
    new PermanentError('takes the only row'),
  );
  harness.behave = () => Promise.reject(new Error('503'));
  harness.put(['b']);
  await pass(500);
  harness.session.executor.holds.add(['b']);
  await pass(3 * MINUTE);
  expect(harness.calls.filter(({ event }) => event.key === 'b')).toHaveLength(10);
});
