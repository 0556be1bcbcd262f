import { OwnershipLostError, PermanentError, type OutboxEvent } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { gate, keysOf } from '../helpers/fixtures.js';
import { SessionHarness, type Options } from '../helpers/session-harness.js';
import { pass, sleep, useManualClock } from '../helpers/manual-clock.js';

useManualClock();

const SMALL = { window: { events: 100 } };
const isBad = ({ key }: OutboxEvent): boolean => key.startsWith('bad');
const fail = (): Promise<never> => Promise.reject(new Error('500'));

async function passUntil(condition: () => boolean, longest: number): Promise<void> {
  for (let left = longest; left > 0 && !condition(); left -= 50) await pass(50);
}

async function withBadKeys(options: Options = {}): Promise<SessionHarness> {
  const harness = await new SessionHarness().start({ ...SMALL, ...options });
  harness.behave = (event) => (isBad(event) ? fail() : undefined);
  return harness;
}

describe('healthy keys behind more failing keys than the window holds', () => {
  it.each<[string, Options]>([
    ['the defaults', {}],
    ['retry.attempts', { retry: { attempts: 30 } }],
    ['retry.attempts without a limit', { retry: { attempts: Infinity } }],
    ['retry.maxElapsed', { retry: { maxElapsed: 3_600_000 } }],
    ['no breaker', { breaker: false }],
    ["onFailure: 'skip'", { onFailure: 'skip' }],
    ['batches across keys', { batch: { across: 'keys' } }],
  ])('are delivered within seconds with %s', async (_, options) => {
    const harness = await withBadKeys(options);
    harness.put(keysOf('bad', 300));
    harness.put(keysOf('good', 10), 2);
    await passUntil(() => harness.countOf('good') === 20, 12_000);
    expect(harness.handled.filter(({ key }) => key === 'good0').map(({ id }) => id)).toEqual(['301', '311']);
    expect(harness.countOf('good')).toBe(20);
  });

  it('are reached a window a minute if the log cannot be searched', async () => {
    const harness = await withBadKeys();
    harness.log.reader = () => Promise.reject(new Error('all replication slots are in use'));
    harness.put([...keysOf('bad', 250), 'good']);
    await pass(59_000);
    expect(await harness.waiting()).toBe(0);
    await pass(59_000);
    expect(await harness.waiting()).toBe(100);
    await passUntil(() => harness.countOf('good') === 1, 15_000);
    expect(harness.countOf('good')).toBe(1);
  });

  it('are found even if there is only one', async () => {
    const harness = await withBadKeys();
    harness.put(keysOf('bad', 400));
    harness.put(['good'], 50);
    await passUntil(() => harness.countOf('good') === 50, 15_000);
    expect(harness.countOf('good')).toBe(50);
    harness.behave = () => undefined;
    await passUntil(() => harness.isComplete, 40_000);
    expect(harness.isComplete).toBe(true);
  });
});

it.each([
  ['a run of successes', 20, 0],
  ['a quiet period', 1, 12_000],
])('after failing keys and %s, an outage stays in the log', async (_, healthy, quiet) => {
  const harness = await withBadKeys();
  harness.put([...keysOf('bad', 300), ...keysOf('good', healthy)]);
  await passUntil(
    () => harness.countOf('good') === healthy && harness.session.backpressure.reason === null,
    15_000,
  );
  await pass(quiet);
  harness.behave = fail;
  harness.put(keysOf('new', 400));
  await pass(10_000);
  expect(harness.session.dispatcher.gate.status().state).toBe('open');
  expect(harness.calls.filter(({ event }) => event.key.startsWith('new')).length).toBeLessThan(100);
});

describe('an event from beyond the window', () => {
  it('is not delivered again after a restart', async () => {
    const harness = await withBadKeys();
    harness.put([...keysOf('bad', 300), 'good']);
    await passUntil(() => harness.countOf('good') > 0, 5_000);
    expect(harness.session.executor.progress.unsettled).toBe(100);
    await harness.stop();
    harness.behave = () => undefined;
    await harness.start(SMALL);
    await pass(5_000);
    expect(harness.isComplete).toBe(true);
  });

  it('ends the session if the source reconnects before it, because a failover may have lost its commit', async () => {
    const harness = await withBadKeys();
    harness.put([...keysOf('bad', 300), 'good']);
    await passUntil(() => harness.countOf('good') > 0, 5_000);
    const { stream } = harness.session;
    const status = { ...stream.status(), reconnects: 1 };
    stream.status = () => status;
    const ended = expect(harness.ended).rejects.toThrow(OwnershipLostError);
    await pass(1_000);
    await ended;
    expect(harness.saved?.completed.at(-1)).toEqual({ first: 'p301', last: 'p301' });
  });

  it('keeps its key waiting if the log reaches it during its call', async () => {
    const harness = await withBadKeys();
    const slow = gate();
    harness.behave = (event) => (isBad(event) ? fail() : slow.promise);
    harness.put([...keysOf('bad', 150), 'good', 'good']);
    await pass(5_000);
    harness.behave = () => undefined;
    await pass(5_000);
    expect(harness.calls.filter(({ event }) => !isBad(event))).toHaveLength(1);
    expect(harness.session.executor.progress.unsettled).toBe(2);
    slow.open();
    await pass(1_000);
    expect(harness.isComplete).toBe(true);
  });

  it('is never of a held key, or of one with events in the window', async () => {
    const harness = await withBadKeys();
    harness.session.executor.holds.add(['held']);
    harness.put([...keysOf('bad', 100), 'held', 'bad0']);
    await pass(60_000);
    expect(harness.calls.filter(({ event }) => Number(event.id) > 100)).toEqual([]);
  });

  it('counts its calls against retry.attempts', async () => {
    const harness = await withBadKeys({ retry: { attempts: 7 }, parking: { schedule: null } });
    harness.put(keysOf('bad', 120));
    await pass(120_000);
    expect(harness.calls).toHaveLength(120 * 7);
  });

  it('is parked when the log reaches it, if it fails permanently', async () => {
    const harness = await withBadKeys();
    const refuse = (event: OutboxEvent): unknown =>
      event.key === 'no' && Promise.reject(new PermanentError('no'));
    harness.behave = (event) => (isBad(event) ? fail() : refuse(event));
    harness.put([...keysOf('bad', 100), 'no']);
    await pass(20_000);
    expect(await harness.waiting()).toBe(0);
    harness.behave = refuse;
    await pass(5_000);
    expect([harness.countOf('bad'), await harness.waiting()]).toEqual([100, 1]);
  });
});

it('delivers a healthy released key behind keys that fail as they did before a restart', async () => {
  const options = { retry: { attempts: 1 } };
  const harness = await new SessionHarness().start(options);
  harness.behave = fail;
  harness.put([...keysOf('bad', 300), 'good']);
  await pass(500);
  await harness.stop();
  await harness.start();
  harness.behave = (event) => (isBad(event) ? fail() : undefined);
  await harness.operator.retry('shop', {});
  await passUntil(() => harness.countOf('good') > 0, 3_000);
  expect([harness.countOf('good'), harness.logs.matching('circuit breaker opened')]).toEqual([1, []]);
});

describe('a refusal', () => {
  const refuse = (): Promise<never> =>
    Promise.reject(Object.assign(new PermanentError('401'), { isRefusal: true }));

  it.each<[string, Options]>([
    ['dead letters', {}],
    ["onFailure: 'park'", { onFailure: 'park' }],
    ['no dead letters', { deadLetters: undefined }],
  ])('of all keys is an outage, with %s', async (_, options) => {
    const harness = await new SessionHarness().start(options);
    harness.behave = refuse;
    harness.put(keysOf('k', 255), 2);
    await pass(10_000);
    expect(harness.calls.length).toBeLessThan(100);
    harness.behave = () => undefined;
    await pass(5_000);
    expect(harness.isComplete).toBe(true);
  });

  it("of all keys costs one event with onFailure: 'skip'", async () => {
    const harness = await new SessionHarness().start({ onFailure: 'skip' });
    harness.behave = refuse;
    harness.put(keysOf('k', 40), 2);
    await pass(10_000);
    harness.behave = () => undefined;
    await pass(10_000);
    expect([harness.handled.length, (await harness.operator.counts('shop')).skipped]).toEqual([79, 1]);
  });

  it("of one key is skipped at once, however often, with onFailure: 'skip'", async () => {
    const harness = await new SessionHarness().start({ onFailure: 'skip' });
    harness.behave = refuse;
    harness.put(['bad'], 30);
    await pass(100);
    expect([harness.calls.length, (await harness.operator.counts('shop')).skipped]).toEqual([30, 30]);
  });

  it('of one key parks it at once, and is tried again on the slow schedule', async () => {
    const harness = await new SessionHarness().start();
    harness.behave = (event) => (isBad(event) ? refuse() : undefined);
    harness.put(['bad', 'good']);
    await pass(29_000);
    expect([harness.calls.length, await harness.waiting()]).toEqual([2, 1]);
    harness.behave = () => undefined;
    await pass(3_000);
    expect(harness.isComplete).toBe(true);
  });
});

describe("with onFailure: 'skip'", () => {
  const KEYS = keysOf('k', 12);

  it.each([1, 4])(
    '%i bad events on each of many keys are skipped, and their successors delivered',
    async (each) => {
      const harness = await new SessionHarness().start({
        onFailure: 'skip',
        retry: { initialDelay: 10, maxDelay: 300 },
      });
      harness.behave = ({ id }) => (Number(id) <= 12 * each ? fail() : undefined);
      harness.put(KEYS, each + 3);
      await pass(15_000 * each);
      expect(harness.handled).toHaveLength(36);
      expect(await harness.operator.counts('shop')).toMatchObject({ skipped: 12 * each });
    },
  );

  it('an outage costs the events of one key at a time', async () => {
    const harness = await new SessionHarness().start({ onFailure: 'skip' });
    harness.behave = fail;
    harness.put(KEYS, 20);
    await pass(300_000);
    expect((await harness.operator.counts('shop')).skipped).toBeLessThan(10);
  });

  it('an outage costs nothing while no event waits behind a failing one', async () => {
    const harness = await new SessionHarness().start({ onFailure: 'skip' });
    harness.behave = fail;
    harness.put(KEYS);
    await pass(300_000);
    harness.behave = () => undefined;
    await pass(35_000);
    expect(harness.isComplete).toBe(true);
  });
});

it('lets a busy key become live again while its events keep arriving', async () => {
  const harness = await new SessionHarness().start({ batch: { across: 'keys' } });
  harness.behave = () => Promise.reject(new PermanentError('no'));
  harness.put(['busy'], 600);
  await pass(2_000);
  harness.behave = ({ id }) => (Number(id) % 10 === 0 ? sleep(20) : undefined);
  await harness.operator.retry('shop', {});
  for (let step = 0; step < 900; step += 1) {
    harness.put(['busy']);
    await pass(5);
  }
  expect(harness.session.executor.parked.size).toBe(0);
  await pass(1_000);
  expect(harness.isComplete).toBe(true);
});

it('does not deliver dead letters that were discarded during an outage', async () => {
  const harness = await new SessionHarness().start();
  harness.behave = () => Promise.reject(new PermanentError('no'));
  harness.put(keysOf('k', 12));
  await pass(500);
  harness.behave = fail;
  await harness.operator.retry('shop', {});
  await pass(10_000);
  await harness.operator.discard('shop', 'k3');
  await pass(2_000);
  harness.behave = () => undefined;
  await pass(35_000);
  expect(harness.handled.map(({ key }) => key).toSorted()).toEqual(
    keysOf('k', 12).toSpliced(3, 1).toSorted(),
  );
});
