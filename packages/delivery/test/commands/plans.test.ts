import { PermanentError, type Offset, type OutboxEvent } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { MemoryDeadLetters } from '@strandline/test-kit';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { DeadLetterPlan, DeadLetterReport, DeadLetterRequest } from '../../src/commands/plans/plan.js';
import type { LivePipeline } from '../../src/live-pipeline.js';
import { event, recordingLog } from '../helpers/fixtures.js';
import { livePipeline } from '../helpers/live-pipeline.js';
import { sleep } from '../helpers/manual-clock.js';
import { advanceUntil, pass } from '../helpers/outage-harness.js';
import { ScriptedLog } from '../helpers/scripted-log.js';

/** An owner on fake timers, and a second process with the same stores, as a command is. */
class Shop {
  readonly refused = new Set<string>();
  readonly handled: string[] = [];
  /** Milliseconds that a handler call takes. */
  duration = 0;
  readonly table = new MemoryDeadLetters(() => Date.now());
  readonly #log = new ScriptedLog();
  readonly #offsets = memoryOffsets({ storage: new Map<string, Offset>() });
  readonly owner = this.#define();
  readonly other = this.#define();

  /** Commits the events, of which those with these ids fail for good. */
  static async with(keys: string, ...refused: string[]): Promise<Shop> {
    vi.useFakeTimers();
    const shop = new Shop();
    onTestFinished(async () => {
      await advanceUntil(shop.owner.stop());
      await advanceUntil(shop.other.stop());
      vi.useRealTimers();
    });
    for (const id of refused) shop.refused.add(id);
    await advanceUntil(shop.owner.start());
    await shop.put(keys);
    return shop;
  }

  /** One event for each character, with ids that count up from 1. */
  async put(keys: string): Promise<void> {
    const first = this.#log.events.length + 1;
    this.#log.append(...keys.split('').map((key, index) => event(key, first + index)));
    await pass(2_000);
  }

  plan(request: DeadLetterRequest): Promise<DeadLetterPlan> {
    return advanceUntil(this.other.deadLetters?.plan(request) ?? expect.fail());
  }

  /** Then lets the owner notice it. */
  async carryOut(plan: DeadLetterPlan | DeadLetterRequest, by = this.other): Promise<DeadLetterReport> {
    const copy = JSON.parse(JSON.stringify(plan)) as typeof plan;
    const report = await advanceUntil(by.deadLetters?.carryOut(copy) ?? expect.fail());
    await pass(3_000);
    return report;
  }

  ids(state: string): string[] {
    return this.table.all('shop').flatMap((one) => (one.state === state ? one.event.id : []));
  }

  #define(): LivePipeline {
    return livePipeline({
      name: 'shop',
      source: this.#log,
      offsets: this.#offsets,
      deadLetters: this.table.store(),
      log: recordingLog().log,
      handle: async ({ id }: OutboxEvent) => {
        if (this.refused.has(id)) throw new PermanentError('no');
        if (this.duration > 0) await sleep(this.duration);
        this.handled.push(id);
      },
    });
  }
}

const CHANGED = { code: 'PLAN_CHANGED' };

describe('a plan', () => {
  it('names the keys and counts the events, changes nothing, and leaves later events alone', async () => {
    const shop = await Shop.with('aab', '1', '3');
    const plan = await shop.plan({ action: 'discard', keys: ['a', 'b', 'c'] });
    expect(plan).toMatchObject({
      events: 3,
      keys: [
        { key: 'a', waiting: 2 },
        { key: 'b', waiting: 1 },
      ],
    });
    await shop.put('ac');
    expect(shop.ids('waiting').toSorted()).toEqual(['1', '2', '3', '4']);
    expect(await shop.carryOut(plan)).toMatchObject({ events: 3, released: ['a', 'b'], unconfirmed: [] });
    expect(shop.handled).toEqual(['5', '4']);
    await expect(shop.carryOut(plan)).rejects.toMatchObject(CHANGED);
  });

  it('keeps to its filter, also when further dead letters come of age', async () => {
    const shop = await Shop.with('a', '1');
    await pass(10_000);
    await shop.put('a');
    const plan = await shop.plan({ action: 'discard', key: 'a', olderThan: '10s' });
    await pass(20_000);
    expect(await shop.carryOut(plan)).toMatchObject({ events: 1 });
    expect(shop.handled).toEqual(['2']);
  });

  it.each(['skip', 'discard'] as const)(
    'to %s is refused once a colleague has retried the key, or skipped',
    async (action) => {
      const shop = await Shop.with('aabb', '1', '2', '3', '4');
      const plans = [await shop.plan({ action, key: 'a' }), await shop.plan({ action, key: 'b' })];
      await advanceUntil(shop.owner.control.hold('a'));
      await shop.carryOut({ action: 'retry', key: 'a' });
      await shop.carryOut({ action: 'skip', key: 'b' });
      for (const plan of plans) await expect(shop.carryOut(plan)).rejects.toMatchObject(CHANGED);
      expect([shop.ids('waiting').toSorted(), shop.ids('skipped')]).toEqual([['1', '2', '4'], ['3']]);
    },
  );

  it('is refused if its keys were edited', async () => {
    const shop = await Shop.with('ab', '1', '2');
    const plan = await shop.plan({ action: 'discard', keys: ['a', 'b'] });
    await expect(shop.carryOut({ ...plan, keys: plan.keys.slice(1) })).rejects.toMatchObject(CHANGED);
  });

  it.each<object>([
    { action: 'discard' },
    { action: 'discard', type: 'paid' },
    { action: 'discard', key: 'a', keys: ['b'] },
    { action: 'discard', key: 'a', states: 'skipped' },
    { action: 'skip', key: 'a', type: 'paid' },
  ])('is not made for %j', async (request) => {
    const shop = await Shop.with('a', '1');
    await expect(shop.carryOut(request as DeadLetterRequest)).rejects.toMatchObject({
      code: 'PIPELINE_CONTROL',
    });
    expect(shop.ids('waiting')).toEqual(['1']);
  });
});

it('a retry delivers a skipped event only if it names skipped events, and says that it is out of order', async () => {
  const shop = await Shop.with('aaa', '1', '3');
  await shop.carryOut({ action: 'skip', key: 'a' });
  shop.refused.clear();
  for (const filter of [{ key: 'a' }, {}]) {
    await advanceUntil(shop.other.deadLetters?.retry(filter) ?? expect.fail());
    await pass(3_000);
    expect(shop.handled).toEqual(['2', '3']);
  }
  const plan = await shop.plan({ action: 'retry', state: 'skipped' });
  expect(plan).toMatchObject({
    outOfOrder: true,
    skipped: 1,
    summary: expect.stringContaining('out of order') as string,
  });
  await shop.carryOut(plan);
  expect(shop.handled).toEqual(['2', '3', '1']);
});

describe.each(['owner', 'other'] as const)(
  'a discard by the %s process, of a key that is being delivered,',
  (by) => {
    async function delivering(duration: number): Promise<Shop> {
      const shop = await Shop.with('a'.repeat(200), '1');
      shop.refused.clear();
      shop.duration = duration;
      await shop.carryOut({ action: 'retry', key: 'a' });
      return shop;
    }

    it('counts exactly the events that the handler does not get', async () => {
      const shop = await delivering(100);
      const { events, unconfirmed } = await shop.carryOut({ action: 'discard', key: 'a' }, shop[by]);
      expect([events > 100, events + shop.handled.length, unconfirmed]).toEqual([true, 200, []]);
      await shop.put('a');
      expect(shop.handled.at(-1)).toBe('201');
    });

    it('refuses a plan that the delivery has overtaken, and lets the key go on', async () => {
      const shop = await delivering(100);
      const plan = await shop.plan({ action: 'discard', key: 'a' });
      await expect(shop.carryOut(plan, shop[by])).rejects.toMatchObject(CHANGED);
      await pass(25_000);
      expect(shop.handled).toEqual(Array.from({ length: 200 }, (_, n) => String(n + 1)));
    });

    it('says so if a handler call goes on', async () => {
      const shop = await delivering(20_000);
      expect(await shop.carryOut({ action: 'discard', key: 'a' }, shop[by])).toMatchObject({
        unconfirmed: ['a'],
      });
      await pass(60_000);
      expect(shop.handled).toEqual(['1']);
    });
  },
);

it("the release of a hold leaves a colleague's later hold", async () => {
  const { control } = (await Shop.with('')).owner;
  const { held } = await advanceUntil(control.hold('a'));
  await pass(1);
  await advanceUntil(control.release('a', { since: held.at }));
  await advanceUntil(control.hold('a', { by: 'colleague' }));
  await expect(advanceUntil(control.release('a', { since: held.at }))).rejects.toMatchObject(CHANGED);
  expect((await control.controls()).held).toMatchObject([{ by: 'colleague' }]);
});
