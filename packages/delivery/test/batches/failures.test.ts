import { DeferError, PermanentError, type BatchContext, type OutboxEvent } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { event, keysOf } from '../helpers/fixtures.js';
import type { Options } from '../helpers/session-harness.js';
import { BatchHarness } from './batch-harness.js';
import { pass, sleep, useManualClock } from '../helpers/manual-clock.js';

useManualClock();

type Style = 'throws' | 'reports' | 'reports and throws';
const STYLES: readonly Style[] = ['throws', 'reports', 'reports and throws'];

/** A handler that fails in this style for the events that have an error. */
function failing(style: Style, errorOf: (event: OutboxEvent) => Error | null): BatchHarness['work'] {
  return (events: readonly OutboxEvent[], ctx: BatchContext): void => {
    let first: Error | null = null;
    for (const one of events) {
      const error = errorOf(one);
      if (error !== null && style !== 'throws') ctx.fail(one, error);
      first ??= error;
    }
    if (first !== null && style !== 'reports') throw first;
  };
}

async function started(work: BatchHarness['work'], options: Options = {}): Promise<BatchHarness> {
  const harness = await new BatchHarness().start(options);
  harness.work = work;
  return harness;
}

describe.each(STYLES)('a handler that %s', (style) => {
  it.each([1, 137, 237, 500])(
    'parks only event %i and its followers, and no other key spends an attempt',
    async (n) => {
      const work = failing(style, ({ id }) => (id === String(n) ? new Error('poison') : null));
      const harness = await started(work, { retry: { attempts: 3, initialDelay: 1_000 }, onFailure: 'park' });
      harness.put(keysOf('k', 100), 5);
      await pass(10_000);
      const key = `k${String((n - 1) % 100)}`;
      const before = Math.floor((n - 1) / 100);
      expect(harness.countOf('k')).toBe(495 + before);
      expect(harness.idsOf(key)).toHaveLength(before);
      expect(await harness.waiting()).toBe(5 - before);
      const retries = harness.batches.filter(({ attempt }) => attempt > 1);
      expect(retries.map(({ events }) => events.map(({ id }) => id))).toEqual([[String(n)], [String(n)]]);
      expect(harness.batches.length).toBeLessThan(24);
      expect([harness.openings, harness.overlaps]).toEqual([0, []]);
    },
  );

  it.each([250, 20])('does not open the breaker when one event in %i is poison', async (every) => {
    const work = failing(style, ({ id }) => (Number(id) % every === 7 ? new Error('poison') : null));
    const harness = await started(work, {
      concurrency: 32,
      onFailure: 'halt',
      retry: { initialDelay: 60_000, jitter: 'none' },
    });
    harness.put(keysOf('k', 3_000));
    await pass(3_000);
    expect(harness.handled).toHaveLength(3_000 - 3_000 / every);
    expect(harness.openings).toBe(0);
    expect(harness.batches.length).toBeLessThan(200 + (14 * 3_000) / every);
  });

  it('opens the breaker in an outage after few calls, and recovers to full batches', async () => {
    let isDown = true;
    const harness = await started(failing(style, () => (isDown ? new Error('unreachable') : null)));
    harness.put(keysOf('k', 5_000), 3);
    await pass(40);
    expect(harness.openings).toBe(1);
    expect(harness.batches.length).toBeLessThanOrEqual(40);
    await pass(10_000);
    expect(harness.batches.length).toBeLessThan(70);
    isDown = false;
    const before = harness.batches.length;
    await pass(15_000);
    expect(harness.isComplete).toBe(true);
    expect(harness.sizes.slice(before).filter((size) => size === 500).length).toBeGreaterThan(15);
  });

  it('defers one event without holding back other keys or spending attempts', async () => {
    const due = Date.now() + 5_000;
    const harness = await started(
      failing(style, ({ id }) => (id === '30' && Date.now() < due ? new DeferError(5_000) : null)),
    );
    harness.put(keysOf('k', 20), 3);
    await pass(1_000);
    expect(harness.handled).toHaveLength(58);
    await pass(5_000);
    expect(harness.isComplete).toBe(true);
    expect(harness.batches.every(({ attempt }) => attempt === 1)).toBe(true);
  });

  it('works with per-key batches and with dead letters', async () => {
    let isBroken = true;
    const work = failing(style, ({ id }) => (isBroken && id === '4' ? new PermanentError('no') : null));
    const harness = await started(work, { batch: { max: 10 } });
    harness.put(['a'], 8);
    await pass(1_000);
    expect([harness.idsOf('a'), await harness.waiting()]).toEqual([['1', '2', '3'], 5]);
    isBroken = false;
    await harness.operator.retry('shop', { key: 'a' });
    await pass(3_000);
    expect(harness.isComplete).toBe(true);
  });

  it('attributes a failure to the right overflowed event', async () => {
    const work = failing(style, ({ id }) => (id === '14' ? new PermanentError('no') : null));
    const harness = await started(work, { maxPerKey: 2, overflow: 'park' });
    harness.put(['a'], 20);
    await pass(5_000);
    expect(harness.idsOf('a')).toEqual(keysOf('', 14).slice(1));
    expect(await harness.waiting()).toBe(7);
    expect(Math.max(...harness.sizes)).toBe(18);
  });
});

describe('a batch that throws', () => {
  it('only once spends no attempt', async () => {
    const harness = await started(() =>
      harness.batches.length === 1 ? Promise.reject(new Error('once')) : undefined,
    );
    harness.put(keysOf('k', 50), 10);
    await pass(1_000);
    expect(harness.isComplete).toBe(true);
    expect(harness.sizes).toEqual([500, 250, 125, 63, 31, 16, 8, 4, 2, 1]);
    expect(harness.session.executor.counts()).toMatchObject({ running: 0, strands: 0 });
  });

  it('is not split when the destination limits the rate, and waits as asked', async () => {
    const harness = await started((_, ctx) => {
      if (harness.batches.length > 1) return;
      ctx.retryAfter('2s', { rateLimited: 'pipeline' });
      throw new Error('429');
    });
    harness.put(keysOf('k', 50));
    await pass(1_999);
    expect(harness.sizes).toEqual([50]);
    await pass(100);
    expect(harness.sizes).toEqual([50, 50]);
  });

  it('with retryAfter waits as asked, and then finds the poison event', async () => {
    const harness = await started((events, ctx) => {
      if (!events.some(({ key }) => key === 'k3')) return;
      ctx.retryAfter('2s');
      throw new Error('503');
    });
    harness.put(keysOf('k', 10));
    await pass(1_999);
    expect(harness.sizes).toEqual([10]);
    await pass(100);
    expect(harness.handled).toHaveLength(9);
  });

  it('starts no call for a key that is held during the search, and none in a pause', async () => {
    const harness = await started(
      failing('throws', ({ key }) => (key === 'k15' ? new Error('poison') : null)),
    );
    const { holds } = harness.session.executor;
    harness.put(keysOf('k', 16));
    await pass(7);
    holds.add(['k9']);
    await pass(5);
    holds.paused = true;
    await pass(100);
    expect(harness.batches.slice(1).flatMap(({ keys }) => keys)).not.toContain('k9');
    expect(harness.batches).toHaveLength(3);
    expect(harness.session.executor.counts()).toMatchObject({ running: 0, held: 1 });
  });
});

describe('a batch that times out', () => {
  it('keeps its keys until it ends, gives up its slot, and lets other keys go on', async () => {
    const harness = await started(() => sleep(harness.batches.length === 1 ? 5_000 : 0), {
      handlerTimeout: 100,
      concurrency: 1,
    });
    harness.put(['a', 'b']);
    await pass(50);
    harness.put(['a', 'b', 'c']);
    await pass(500);
    expect(harness.batches.map(({ keys }) => keys)).toEqual([['a', 'b'], ['c']]);
    expect(harness.session.executor.counts()).toMatchObject({ stuck: 2, running: 0 });
    expect(harness.session.dispatcher.inFlight.keys()).toEqual(['a', 'b']);
    await pass(5_000);
    expect([harness.isComplete, harness.overlaps]).toEqual([true, []]);
  });

  it('is split when it then throws, which finds the event that hangs', async () => {
    const hang = (signal: AbortSignal): Promise<never> =>
      new Promise((_, reject) => {
        signal.addEventListener('abort', () => {
          reject(new PermanentError('aborted'));
        });
      });
    const harness = await started(
      (events, { signal }) => events.some(({ key }) => key === 'k5') && hang(signal),
      { handlerTimeout: 100 },
    );
    harness.put(keysOf('k', 30));
    await pass(3_000);
    expect([harness.handled.length, await harness.waiting()]).toEqual([29, 1]);
  });
});

describe('the context', () => {
  it('has no single key or idempotency key, and refuses a foreign event', async () => {
    const problems: unknown[] = [];
    const harness = await started(([first], ctx) => {
      const foreign = (): void => {
        ctx.fail(event('x', 99), new Error('no'));
      };
      for (const misuse of [() => ctx.idempotencyKey, foreign]) {
        try {
          misuse();
        } catch (error) {
          problems.push(error);
        }
      }
      ctx.log.info({ acrossKeys: ctx.acrossKeys, id: first && ctx.idempotencyKeyOf(first) }, 'inside');
    });
    harness.put(['a', 'b']);
    await pass(100);
    expect(problems).toMatchObject([{ code: 'PIPELINE_BATCH' }, { code: 'PIPELINE_BATCH' }]);
    const [line] = harness.logs.matching('inside');
    expect(line?.fields).toMatchObject({ acrossKeys: true, id: 'shop/public.outbox/1' });
    expect(line?.fields).not.toHaveProperty('key');
  });

  it('accepts a copy of an event, and logs a late ctx.fail', async () => {
    const harness = await started(([first, second], ctx) => {
      if (first === undefined || second === undefined) return;
      ctx.fail({ ...first }, new PermanentError('no'));
      setTimeout(() => {
        ctx.fail(second, new Error('late'));
      }, 10);
    });
    harness.put(['a', 'b']);
    await pass(100);
    expect(await harness.waiting()).toBe(1);
    expect(harness.logs.matching('ctx.fail was called after')).toHaveLength(1);
  });
});
