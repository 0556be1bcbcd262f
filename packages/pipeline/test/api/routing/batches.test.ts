import { DeferError, type BatchContext, type HandlerContext, type OutboxEvent } from '@strandline/core';
import { describe, expect, test } from 'vitest';
import { route, routeEffect } from '../../../src/api/routing/route.js';
import { SessionHarness, type Options } from '../../../../delivery/test/helpers/session-harness.js';
import { keysOf } from '../../../../delivery/test/helpers/fixtures.js';
import { pass, sleep, useManualClock } from '../../../../delivery/test/helpers/manual-clock.js';

type Handle = (events: readonly OutboxEvent[], ctx: BatchContext) => Promise<void>;

const ACROSS_KEYS = { across: 'keys' } as const;
const PER_KEY = { max: 100 };
/** A failure that spends an attempt parks its key, and two keys that fail open the breaker. */
const STRICT = { handlerTimeout: 1_000, retry: { attempts: 1 }, breaker: { keys: 2 } };

useManualClock();

class RouterHarness extends SessionHarness {
  /** Calls `behave` for one event. */
  readonly target = async (event: OutboxEvent, ctx: HandlerContext): Promise<void> => {
    this.calls.push({ event, size: 1, attempt: ctx.attempt, at: Date.now() });
    await this.behave(event, ctx);
  };

  readonly router: Handle = route(
    {},
    {
      unknown: async (event, ctx) => {
        await this.target(event, ctx);
        this.handled.push(event);
      },
    },
  );

  get openings(): number {
    return this.session.dispatcher.gate.status().openings;
  }

  run(handle: Handle, options: Options): Promise<this> {
    return this.start({ ...options, handle: handle as unknown as NonNullable<Options['handle']> });
  }

  /** Milliseconds from the first call of all to each call of the key. */
  timesOf(key: string): number[] {
    const start = this.calls[0]?.at ?? 0;
    return this.calls.filter(({ event }) => event.key === key).map(({ at }) => at - start);
  }
}

async function abortableWork(_: OutboxEvent, { signal }: HandlerContext): Promise<void> {
  await sleep(70);
  signal.throwIfAborted();
}

describe.each<[string, (router: Handle) => Handle]>([
  ['a router', (router) => router],
  [
    'a router that is given copies, in two parts',
    (router) => async (events, ctx) => {
      const keys = [...new Set(events.map(({ key }) => key))];
      const first = new Set(keys.slice(0, keys.length / 2));
      const copies = events.map((event) => ({ ...event }));
      await router(
        copies.filter(({ key }) => first.has(key)),
        ctx,
      );
      await router(
        copies.filter(({ key }) => !first.has(key)),
        ctx,
      );
    },
  ],
])('%s', (_, wrap) => {
  test.each([ACROSS_KEYS, PER_KEY])(
    'keeps its progress at a timeout and blames nothing, with %o',
    async (batch) => {
      const harness = new RouterHarness();
      harness.behave = abortableWork;
      await harness.run(wrap(harness.router), { ...STRICT, batch: { ...batch, max: 40 } });
      harness.put(keysOf('k', 4), 40);
      await pass(15_000);
      expect([harness.isComplete, harness.openings]).toEqual([true, 0]);
      await harness.stop();
    },
  );

  test('blames an event that hangs in the middle of a batch, and no other', async () => {
    const harness = new RouterHarness();
    harness.behave = ({ key }, { signal }) =>
      key === 'k2'
        ? new Promise((_resolve, reject) => {
            signal.addEventListener('abort', () => {
              reject(new Error('aborted'));
            });
          })
        : undefined;
    await harness.run(wrap(harness.router), { ...STRICT, batch: ACROSS_KEYS });
    harness.put(keysOf('k', 10));
    await pass(3_000);
    expect([harness.handled.length, await harness.waiting(), harness.timesOf('k2').length]).toEqual([
      9, 1, 2,
    ]);
    await harness.stop();
  });

  test('routes nothing more after a rate limit of the pipeline, until it has passed', async () => {
    const harness = new RouterHarness();
    harness.behave = (_event, ctx) => {
      if (harness.calls.length !== 3) return;
      ctx.retryAfter(5_000, { rateLimited: 'pipeline' });
      throw new Error('429');
    };
    await harness.run(wrap(harness.router), { batch: ACROSS_KEYS });
    harness.put(keysOf('k', 10), 2);
    await pass(4_900);
    expect(harness.calls).toHaveLength(3);
    await pass(5_000);
    expect([harness.isComplete, harness.calls.length]).toEqual([true, 21]);
    await harness.stop();
  });

  test("applies a route's retryAfter only to its own key", async () => {
    const harness = new RouterHarness();
    harness.behave = ({ key }, ctx) => {
      if (key === 'limited' && ctx.attempt === 1) ctx.retryAfter(600_000, { rateLimited: 'key' });
      throw new Error('no');
    };
    await harness.run(wrap(harness.router), { batch: ACROSS_KEYS });
    harness.put(['before', 'limited', 'after']);
    await pass(10_000);
    expect(harness.timesOf('limited')).toHaveLength(1);
    expect(Math.min(harness.timesOf('before').length, harness.timesOf('after').length)).toBeGreaterThan(1);
    await harness.stop();
  });
});

test('an event that hangs in the second of two routers is blamed', async () => {
  const harness = new RouterHarness();
  harness.behave = async (_event, { signal }) => {
    await sleep(2_000);
    signal.throwIfAborted();
  };
  const first = route({}, { unknown: () => undefined });
  const handle: Handle = async (events, ctx) => {
    await first(events, ctx);
    await harness.router(events, ctx);
  };
  await harness.run(handle, { ...STRICT, batch: ACROSS_KEYS });
  harness.put(['k']);
  await pass(3_000);
  expect(await harness.waiting()).toBe(1);
  await harness.stop();
});

describe('a transaction that is always longer than handlerTimeout', () => {
  test.each([ACROSS_KEYS, PER_KEY])('of routeEffect is divided, with %o', async (batch) => {
    const harness = new RouterHarness();
    harness.behave = abortableWork;
    const effect = routeEffect({}, { unknown: (_tx, event, ctx) => harness.target(event, ctx) });
    const handle: Handle = async (events, ctx) => {
      await effect(null, events, ctx);
      harness.handled.push(...events);
    };
    await harness.run(handle, { ...STRICT, batch: { ...batch, max: 40 } });
    harness.put(keysOf('k', 4), 40);
    await pass(30_000);
    expect([harness.isComplete, harness.openings]).toEqual([true, 0]);
    await harness.stop();
  });

  test.each([ACROSS_KEYS, PER_KEY])('of any other effect is divided, with %o', async (batch) => {
    const harness = new RouterHarness();
    const handle: Handle = async (events, ctx) => {
      for (const event of events) await abortableWork(event, ctx);
      harness.handled.push(...events);
    };
    await harness.run(handle, { handlerTimeout: 1_000, breaker: { keys: 2 }, batch: { ...batch, max: 40 } });
    harness.put(keysOf('k', 4), 40);
    await pass(60_000);
    expect(harness.isComplete).toBe(true);
    await harness.stop();
  });
});

test('a rate limit of the pipeline that a route reports puts back the other keys', async () => {
  const harness = new RouterHarness();
  harness.behave = (event, ctx) => {
    ctx.retryAfter(5_000, { rateLimited: 'pipeline' });
    (ctx as BatchContext).fail(event, new Error('429'));
  };
  await harness.run(route({}, { unknown: harness.target }), { batch: ACROSS_KEYS });
  harness.put(keysOf('k', 10));
  await pass(4_900);
  expect(harness.calls).toHaveLength(1);
  await harness.stop();
});

test('a second router gets the failed event, and none behind it', async () => {
  const harness = new RouterHarness();
  const handle: Handle = async (events, ctx) => {
    if (events[1] !== undefined) ctx.fail(events[1], new DeferError(5_000));
    await harness.router(events, ctx);
  };
  await harness.run(handle, { batch: PER_KEY });
  harness.put(['k'], 4);
  await pass(1_000);
  expect(harness.calls).toHaveLength(2);
  await harness.stop();
});
