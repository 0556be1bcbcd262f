import { PermanentError, presumedLimit, type OutboxEvent } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { Observer } from '../../src/status/observer.js';
import { problemsOf } from '../../src/status/problems.js';
import { keysOf } from '../helpers/fixtures.js';
import { pass, sleep, useManualClock } from '../helpers/manual-clock.js';
import { SessionHarness, type Options } from '../helpers/session-harness.js';

const RETRY_AFTER = 2_000;
const ACROSS: Options = { batch: { across: 'keys', max: 100 } };

/** A handler that answers as the webhook does to a 429. Its receiver accepts or refuses a whole call. */
class Receiver extends SessionHarness {
  readonly refusals: { readonly keys: string[]; readonly at: number }[] = [];
  options = presumedLimit('pipeline');
  refuses = (events: readonly OutboxEvent[]): boolean => events.some(({ key }) => key.startsWith('over'));

  override start(options: Options = {}): Promise<this> {
    const handle: Options['handle'] = async (input, ctx) => {
      const events = [input].flat();
      const isRefused = this.refuses(events);
      if (isRefused) this.refusals.push({ keys: events.map(({ key }) => key), at: Date.now() });
      await sleep(10);
      if (!isRefused) return void this.handled.push(...events);
      ctx.retryAfter(RETRY_AFTER, this.options);
      throw new Error('429');
    };
    return super.start({ commitInterval: 1_000, handle, ...options });
  }

  /** Writes one event of each key every half second. Returns the most of them that were waiting at once. */
  async flow(seconds: number, keys = keysOf('ok', 3)): Promise<number> {
    let most = 0;
    for (let n = 0; n < 2 * seconds; n += 1) {
      this.put(keys);
      await pass(500);
      const written = this.log.events.filter(({ key }) => keys.includes(key));
      most = Math.max(most, written.length - this.handled.filter(({ key }) => keys.includes(key)).length);
    }
    return most;
  }

  get problems(): string[] {
    const details = new Observer().snapshot(this.session);
    const facts = { state: 'running', owned: true, notOpened: null, offsetsReached: true, details } as const;
    return problemsOf(facts).map(({ code }) => code);
  }

  /** The shortest time between two refusals of one key. */
  get shortestWait(): number {
    const waits = this.refusals.flatMap(({ keys, at }, index) => {
      const before = this.refusals.slice(0, index).findLast((one) => one.keys.some((k) => keys.includes(k)));
      return before === undefined ? [] : [at - before.at];
    });
    return Math.min(...waits);
  }
}

useManualClock();

describe('an account that is over its quota', () => {
  it.each<[string, number, Options]>([
    ['by default', 1, {}],
    ['beside four more', 5, {}],
    ['with one call at a time', 3, { concurrency: 1 }],
    ['in batches of one key', 2, { batch: { max: 10 } }],
    ['in batches across keys', 1, ACROSS],
    ['beside two more, in batches across keys', 3, ACROSS],
    ['within its group', 2, { groups: { by: () => 'all' } }],
  ])('waits alone and spends no attempt, %s', async (_, count, options) => {
    const receiver = await new Receiver().start(options);
    if (options.groups !== undefined) receiver.options = presumedLimit('group');
    receiver.put([...keysOf('over', count), ...keysOf('ok', 3)], 2);
    await receiver.flow(16);
    expect(await receiver.flow(24)).toBe(0);
    expect(receiver.shortestWait).toBeGreaterThanOrEqual(RETRY_AFTER);
    expect(receiver.problems.filter((code) => code.includes('THROTTLED'))).toEqual([]);
    receiver.refuses = () => false;
    await pass(RETRY_AFTER + 1_000);
    expect([receiver.isComplete, receiver.session.counters.exhausted]).toEqual([true, 0]);
  });

  it('pauses all keys at its first refusal, and none at its second', async () => {
    const receiver = await new Receiver().start();
    receiver.put(['over']);
    await pass(100);
    receiver.put(keysOf('ok', 3));
    await pass(RETRY_AFTER - 200);
    expect([receiver.handled.length, receiver.problems.includes('THROTTLED')]).toEqual([0, true]);
    await pass(400);
    receiver.put(['later']);
    await pass(100);
    expect([receiver.handled.length, receiver.refusals.length]).toEqual([4, 2]);
  });

  it('is found in a large batch that has no other traffic', async () => {
    const receiver = await new Receiver().start(ACROSS);
    receiver.put([...keysOf('ok', 40), 'over', ...keysOf('more', 40)]);
    await pass(6 * RETRY_AFTER);
    expect(receiver.handled).toHaveLength(80);
  });

  it.each<[string, Options]>([
    ['with one call at a time', { concurrency: 1 }],
    ['in batches across keys', ACROSS],
  ])('still waits alone when it is loaded from the dead-letter table, %s', async (_, options) => {
    const receiver = await new Receiver().start(options);
    const { refuses } = receiver;
    receiver.refuses = () => {
      throw new PermanentError('not yet');
    };
    receiver.put(['over']);
    await pass(1_000);
    receiver.refuses = refuses;
    await receiver.operator.retry('shop', { key: 'over', state: 'waiting' });
    await receiver.flow(10);
    const before = receiver.refusals.length;
    expect(await receiver.flow(12)).toBe(0);
    expect([await receiver.waiting(), receiver.refusals.length > before]).toEqual([1, true]);
  });

  it("keeps pausing all keys if the limit is the handler's own", async () => {
    const receiver = await new Receiver().start();
    receiver.options = { rateLimited: 'pipeline' };
    receiver.put(['over']);
    await receiver.flow(10);
    expect(await receiver.flow(4)).toBeGreaterThan(0);
    expect(receiver.problems).toContain('THROTTLED');
  });

  it('keeps pausing its group while only other groups succeed', async () => {
    const receiver = await new Receiver().start({ groups: { by: ({ key }) => key.slice(0, 2) } });
    receiver.options = presumedLimit('group');
    receiver.put(keysOf('over', 8));
    expect(await receiver.flow(10)).toBe(0);
    expect(receiver.problems).toContain('GROUPS_THROTTLED');
  });
});

describe('a receiver that limits everyone', () => {
  /** The events that are handled and the calls that are refused, at so many calls for each `RETRY_AFTER`. */
  async function limited(
    calls: number,
    keys: number,
    options: Options,
    isPresumed: boolean,
  ): Promise<[number, number]> {
    const receiver = await new Receiver().start(options);
    let [left, refillAt] = [0, 0];
    if (!isPresumed) receiver.options = { rateLimited: 'pipeline' };
    receiver.refuses = () => {
      if (Date.now() >= refillAt) [left, refillAt] = [calls, Date.now() + RETRY_AFTER];
      return (left -= 1) < 0;
    };
    receiver.put(keysOf('k', keys), 1_600 / keys);
    await pass(60 * RETRY_AFTER);
    await receiver.stop();
    return [receiver.handled.length, receiver.refusals.length];
  }

  it.each<[number, number, Options]>([
    [0, 40, {}],
    [1, 40, {}],
    [10, 40, {}],
    [0, 400, { batch: { across: 'keys', max: 10 } }],
    [1, 40, { batch: { across: 'keys', max: 10 } }],
    [1, 800, { batch: { across: 'keys', max: 10 } }],
  ])(
    'to %i calls of %i keys is hardly called more than if the handler knew that, with %j',
    async (calls, keys, options) => {
      const [handled, refused] = await limited(calls, keys, options, true);
      const [bestHandled, bestRefused] = await limited(calls, keys, options, false);
      expect(handled).toBeGreaterThanOrEqual(0.7 * bestHandled);
      expect(refused).toBeLessThanOrEqual(2 * bestRefused);
    },
  );
});
