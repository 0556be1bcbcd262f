import { DeferError, type HandlerContext, type Offset, type OutboxEvent } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { MemoryDeadLetters, testRandom } from '@strandline/test-kit';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { PipelineOptions } from '../../src/config/options.js';
import type { LivePipeline } from '../../src/live-pipeline.js';
import { changeControls } from '../../src/state/change-controls.js';
import { entryKey, REPLAY_PROCESS } from '../../src/state/replay-holds.js';
import { problemsOf } from '../../src/status/problems.js';
import { event, keysOf, recordingLog } from '../helpers/fixtures.js';
import { livePipeline } from '../helpers/live-pipeline.js';
import { sleep } from '../helpers/manual-clock.js';
import { advanceUntil, OutageHarness, pass } from '../helpers/outage-harness.js';
import { ScriptedLog } from '../helpers/scripted-log.js';

const HOUR = 3_600_000;

type Behave = (event: OutboxEvent, ctx: HandlerContext) => unknown;

const fail = (): never => {
  throw new Error('no');
};
const deferred = (delay: number) => (): never => {
  throw new DeferError(delay);
};
const retriedAfter =
  (delay: number): Behave =>
  (_, ctx) => {
    ctx.retryAfter(delay);
    fail();
  };

/** A pipeline on fake timers, in which the key `slow` behaves as the test says, and all others succeed. */
class Shop {
  readonly log = new ScriptedLog();
  readonly table = new MemoryDeadLetters(() => Date.now());
  readonly #storage = new Map<string, Offset>();
  readonly calls: { id: string; attempt: number; at: number }[] = [];
  readonly handled: string[] = [];
  behave: Behave = () => undefined;
  others: Behave = () => undefined;
  pipeline!: LivePipeline;

  static async start(options: Partial<PipelineOptions> = {}): Promise<Shop> {
    const shop = new Shop();
    vi.useFakeTimers();
    vi.spyOn(Math, 'random').mockImplementation(testRandom);
    onTestFinished(async () => {
      await advanceUntil(shop.pipeline.stop());
      vi.useRealTimers();
      vi.restoreAllMocks();
    });
    await shop.own(options);
    return shop;
  }

  async own(options: Partial<PipelineOptions> = {}): Promise<void> {
    this.pipeline = livePipeline({
      name: 'shop',
      source: this.log,
      offsets: memoryOffsets({ storage: this.#storage }),
      deadLetters: this.table.store(),
      commitInterval: 1_000,
      log: recordingLog().log,
      handle: async (input: OutboxEvent | OutboxEvent[], ctx: HandlerContext) => {
        const events = [input].flat();
        const [first] = events;
        if (first?.key !== 'slow') {
          if (first) await this.others(first, ctx);
          return;
        }
        this.calls.push({ id: first.id, attempt: ctx.attempt, at: Date.now() });
        await this.behave(first, ctx);
        this.handled.push(...events.map(({ id }) => id));
      },
      ...options,
    });
    await advanceUntil(this.pipeline.start());
  }

  async takeOver(): Promise<void> {
    await advanceUntil(this.pipeline.stop());
    await this.own();
  }

  put(...keys: string[]): void {
    const commitTime = new Date().toISOString();
    const events = keys.map((key, index) => event(key, this.log.events.length + 1 + index));
    this.log.append(...events.map((one) => ({ ...one, transaction: { ...one.transaction, commitTime } })));
  }

  /** Other keys get an event every five seconds. */
  async flow(seconds: number): Promise<void> {
    for (let passed = 0; passed < seconds; passed += 5) {
      this.put(`other${String(passed % 60)}`);
      await pass(5_000);
    }
  }

  /** Whether the saved offset has passed the first event. */
  get isLogReleased(): boolean {
    return this.pipeline.status().savedWatermark !== 'p0';
  }

  get letters(): number {
    return this.table.all('shop').filter(({ state }) => state === 'waiting').length;
  }

  get problems(): string[] {
    const details = this.pipeline.details();
    return problemsOf({ ...this.pipeline.status(), details })
      .filter(({ severity }) => severity !== 'info')
      .map(({ code }) => code);
  }

  hold(): Promise<unknown> {
    return advanceUntil(this.pipeline.control.hold('slow'));
  }

  async release(): Promise<void> {
    await advanceUntil(this.pipeline.control.release('slow'));
    await pass(3_000);
  }
}

describe('while other keys flow, the log is released within a minute behind a key that', () => {
  it.each<[string, Behave]>([
    ['is deferred for an hour', deferred(HOUR)],
    ['is deferred again and again', deferred(1_000)],
    ['is deferred without a delay after long calls', () => sleep(7_000).then(deferred(0))],
    ['has a long Retry-After', retriedAfter(HOUR)],
    ['keeps failing', fail],
    ['times out after 30 seconds', () => sleep(30_000).then(fail)],
  ])('%s', async (_, behave) => {
    const shop = await Shop.start({ retry: { attempts: Infinity, maxDelay: 2_000 } });
    shop.behave = behave;
    shop.put('slow', 'slow');
    await shop.flow(55);
    expect([shop.isLogReleased, shop.letters]).toEqual([true, 2]);
    expect(shop.problems.filter((code) => code !== 'KEYS_FAILING' && code !== 'HANDLERS_HUNG')).toEqual([]);
    const attempts = shop.calls.map(({ attempt }) => attempt);
    expect([attempts.map(() => 1), attempts.map((_, n) => n + 1)]).toContainEqual(attempts);
    shop.behave = () => undefined;
  });

  it('has each of its events deferred once', async () => {
    const shop = await Shop.start();
    const seen = new Set<string>();
    shop.behave = ({ id }) => (seen.has(id) ? undefined : (seen.add(id), deferred(8_000)()));
    shop.put(...Array.from({ length: 12 }, () => 'slow'));
    await shop.flow(55);
    expect(shop.pipeline.status().unsettled).toBe(0);
    await shop.flow(50);
    expect(shop.handled).toEqual(keysOf('', 13).slice(1));
  });

  it('has a batch in memory that takes several writes, and later events in the table', async () => {
    const shop = await Shop.start({ batch: { max: 1_200 }, window: { events: 2_000 } } as never);
    shop.behave = deferred(90_000);
    shop.put(...Array.from({ length: 1_900 }, () => 'slow'));
    await shop.flow(30);
    expect([shop.pipeline.status().unsettled, shop.letters]).toEqual([0, 1_900]);
    shop.behave = () => undefined;
    await shop.flow(70);
    expect(shop.handled).toEqual(keysOf('', 1_901).slice(1));
  });
});

describe('a held key', () => {
  it('releases the log also on a quiet outbox, is no lag, and stays held through a takeover', async () => {
    const shop = await Shop.start();
    await shop.hold();
    shop.put('slow', 'slow');
    await pass(25_000);
    expect(shop.isLogReleased).toBe(true);
    await shop.takeOver();
    shop.put('slow');
    await pass(70_000);
    expect(shop.pipeline.status()).toMatchObject({ storedEvents: 0, oldestCommit: null, heldReleased: 1 });
    expect([shop.calls, shop.problems]).toEqual([[], ['KEYS_HELD']]);
    await shop.release();
    expect([shop.handled, shop.pipeline.status().parked]).toEqual([['1', '2', '3'], 0]);
  });

  it('is retried at its release, as it would be in memory', async () => {
    const shop = await Shop.start();
    shop.behave = retriedAfter(HOUR);
    shop.put('slow');
    await shop.flow(30);
    await shop.hold();
    await pass(1_000);
    shop.behave = () => undefined;
    await shop.release();
    expect(shop.calls.map(({ attempt }) => attempt)).toEqual([1, 2]);
  });
});

describe('a key keeps its due time', () => {
  it.each([
    ['in the table', {}, 1],
    ['if the table is full', { parking: { limits: { inAll: 1, perKey: 1 } }, onFailure: 'park' }, 0],
  ] as const)('%s', async (_, options, stored) => {
    const shop = await Shop.start(options);
    if (stored === 0) {
      shop.others = ({ key }) => key === 'bad' && deferred(HOUR)();
      shop.put('bad');
      await shop.flow(30);
    }
    shop.behave = deferred(80_000);
    shop.put('slow');
    await shop.flow(30);
    expect(shop.table.all('shop').filter(({ event: { key } }) => key === 'slow')).toHaveLength(stored);
    expect(shop.pipeline.details().deferred).toContainEqual({ key: 'slow', nextTryIn: 50 });
    shop.behave = () => undefined;
    await shop.flow(55);
    const [first, second] = shop.calls;
    expect(Math.round(((second?.at ?? 0) - (first?.at ?? 0)) / 1_000)).toBe(80);
    expect(shop.calls.map(({ attempt }) => attempt)).toEqual([1, 1]);
  });
});

describe('nothing overflows', () => {
  it.each(['park', 'halt'] as const)('during the default retries, which end in a %s', async (onFailure) => {
    const shop = await Shop.start({ onFailure, retry: { jitter: 'none' } });
    shop.behave = fail;
    shop.put('slow');
    await shop.flow(70);
    const { overflow, failed } = shop.pipeline.totals().lettersStored;
    expect([overflow, failed + shop.pipeline.status().halted]).toEqual([0, 1]);
  });

  it.each<[string, (shop: Shop) => unknown]>([
    ['behind a running key', (shop) => (shop.behave = () => sleep(65_000))],
    ['in an outage of a few keys', (shop) => (shop.behave = shop.others = retriedAfter(HOUR))],
    ['in an outage of many keys', (shop) => (shop.behave = shop.others = fail)],
    ['while a handler defers every event', (shop) => (shop.behave = shop.others = deferred(HOUR))],
    ['in a pause', (shop) => shop.hold().then(() => advanceUntil(shop.pipeline.control.pause()))],
    [
      "under a replay's hold",
      async (shop) => {
        const entry = { key: entryKey('r', 'slow'), by: `${REPLAY_PROCESS}1`, at: '', note: '' };
        await changeControls(shop.pipeline.offsets.controls, 'shop', () => ({ paused: null, held: [entry] }));
        await pass(2_000);
      },
    ],
  ])('%s', async (_, cause) => {
    const shop = await Shop.start({ retry: { attempts: Infinity } });
    await cause(shop);
    shop.put('slow');
    await shop.flow(60);
    expect([shop.isLogReleased, shop.letters]).toEqual([false, 0]);
  });

  it('when an event of a plain backlog fails once', async () => {
    const shop = await Shop.start({ concurrency: 1 });
    shop.others = () => sleep(5_000);
    shop.behave = (_, { attempt }) => attempt === 1 && fail();
    shop.put(...keysOf('other', 13), 'slow');
    await pass(70_000);
    expect([shop.handled, shop.pipeline.totals().lettersStored.overflow]).toEqual([['14'], 0]);
  });

  it('from a partition', async () => {
    const harness = await OutageHarness.start({ commitInterval: 1_000 });
    harness.behave = ({ key }) => key === 'slow' && deferred(HOUR)();
    harness.append(['slow']);
    for (let round = 0; round < 14; round += 1) {
      harness.append(['other']);
      await pass(5_000);
    }
    const [status, details] = [harness.pipeline.status(), harness.pipeline.details()];
    expect([status.unsettled, problemsOf({ ...status, details })]).toEqual([1, []]);
  });
});

it.each<[string, Partial<PipelineOptions>]>([
  ['without a dead-letter table', { deadLetters: undefined } as never],
  ['with maxPerKey', { maxPerKey: 100 }],
  ['beyond parking.limits', { parking: { limits: { inAll: 9, perKey: 1 } } }],
])('the retained log is reported %s', async (_, options) => {
  const shop = await Shop.start(options);
  shop.behave = deferred(80_000);
  shop.put('slow', 'slow');
  await shop.flow(55);
  expect(shop.problems).toEqual([]);
  await shop.flow(10);
  expect(shop.problems).toEqual(['LOG_RETAINED']);
  shop.behave = () => undefined;
  await shop.flow(20);
  expect(shop.problems).toEqual([]);
});

it('the retained log is still reported when the next waiting key holds it', async () => {
  const shop = await Shop.start({ maxPerKey: 100 });
  shop.others = ({ key }) => key === 'next' && deferred(HOUR)();
  await shop.hold();
  shop.put('slow', 'next');
  await shop.flow(70);
  await shop.release();
  expect(shop.pipeline.details().holdsLog).toEqual({ key: 'next', age: expect.closeTo(73, 0) as number });
});

describe.each<[string, (shop: Shop) => unknown]>([
  ['held', (shop) => shop.hold()],
  ['in backoff', (shop) => (shop.behave = retriedAfter(HOUR))],
])('the first event of a key that has overflowed, and is %s,', (_, cause) => {
  async function overflowed(): Promise<Shop> {
    const shop = await Shop.start();
    await cause(shop);
    shop.put('slow', 'slow');
    await shop.flow(30);
    expect(shop.letters).toBe(2);
    shop.behave = () => undefined;
    return shop;
  }

  it('is listed as before, with all its events', async () => {
    const { pipeline } = await overflowed();
    const isHeld = (await advanceUntil(pipeline.control.controls())).held.length > 0;
    const view = {
      key: 'slow',
      state: isHeld ? 'held' : 'backoff',
      depth: 2,
      stored: 2,
      head: { position: 'p1' },
    };
    const queries = [isHeld ? { state: 'held' as const } : { sort: 'failing' as const }, { search: 'slo' }];
    for (const query of queries)
      expect(await advanceUntil(pipeline.strands(query))).toMatchObject({ strands: [view], live: 1 });
    expect(await advanceUntil(pipeline.key('slow'))).toMatchObject({ strand: view, waitingLetters: 2 });
    const { retryingStored, heldReleased } = pipeline.details();
    expect([retryingStored, heldReleased]).toEqual(isHeld ? [0, 1] : [1, 0]);

    expect(await advanceUntil(pipeline.deadLetters?.discard('slow') ?? expect.fail())).toBe(2);
    expect((await advanceUntil(pipeline.strands({ search: 'slo' }))).strands).toEqual([]);
  });

  it('is the only event that the plan of a skip gives up', async () => {
    const shop = await overflowed();
    const { control } = shop.pipeline;
    const plan = await advanceUntil(control.planSkip('slow'));
    expect(plan).toMatchObject({ key: 'slow', events: 1, id: '1' });
    expect(await advanceUntil(control.skip('slow', { plan }))).toMatchObject({ outcome: 'done' });
    await expect(advanceUntil(control.skip('slow', { plan }))).rejects.toMatchObject({
      code: 'PLAN_CHANGED',
    });
    expect(shop.letters).toBe(1);
  });

  it('can be skipped, but not by the position of another', async () => {
    const shop = await overflowed();
    const { control } = shop.pipeline;
    expect(await advanceUntil(control.skip('slow', { position: 'p1' }))).toEqual({
      key: 'slow',
      position: 'p1',
      outcome: 'done',
    });
    await expect(advanceUntil(control.skip('slow', { position: 'p1' }))).rejects.toMatchObject({
      code: 'PIPELINE_KEY_UNKNOWN',
    });
    await shop.release();
    expect(shop.handled).toEqual(['2']);
  });

  it('can be parked, and then waits for a retry, also after a takeover', async () => {
    const shop = await overflowed();
    expect(await advanceUntil(shop.pipeline.control.park('slow'))).toMatchObject({ outcome: 'done' });
    await shop.release();
    expect(shop.problems).toEqual(['KEYS_PARKED']);
    await shop.takeOver();
    await pass(3_000);
    expect([shop.handled, shop.pipeline.status().storedEvents]).toEqual([[], 0]);
    await advanceUntil(shop.pipeline.retryAll());
    await pass(3_000);
    expect(shop.handled).toEqual(['1', '2']);
  });
});

describe('the lag', () => {
  const lagOf = ({ pipeline }: Shop): number[] => {
    const { unsettled, storedEvents = NaN, oldest } = pipeline.details();
    return [unsettled + storedEvents, Math.round(oldest?.age ?? 0)];
  };

  it('counts the events of a slow key in the table, until the last is handled', async () => {
    const shop = await Shop.start({ window: { events: 40 } });
    shop.behave = () => sleep(500);
    shop.put(...Array.from({ length: 100 }, () => 'slow'));
    await shop.flow(20);
    expect(shop.pipeline.status().unsettled).toBe(0);
    const [events = NaN, age] = lagOf(shop);
    // The handled ones are marked at each commit.
    expect(events - (100 - shop.handled.length)).toBeOneOf([0, 1, 2]);
    expect(age).toBe(20);
    await shop.flow(40);
    expect(lagOf(shop)).toEqual([0, 0]);
  });

  it('is known to a new owner that starts paused', async () => {
    const shop = await Shop.start();
    shop.behave = deferred(HOUR);
    shop.put('slow', 'slow');
    await shop.flow(30);
    await advanceUntil(shop.pipeline.control.pause());
    await shop.takeOver();
    await pass(6_000);
    expect(lagOf(shop)).toEqual([2, expect.closeTo(36, -0.5)]);
  });

  it('counts the skipped events that an operator has put back', async () => {
    const shop = await Shop.start({ onFailure: 'skip', retry: { attempts: 1 }, breaker: false });
    shop.behave = fail;
    shop.put('slow', 'slow', 'slow');
    await shop.flow(10);
    shop.behave = () => sleep(4_000);
    await advanceUntil(shop.pipeline.deadLetters?.retry({ state: 'skipped' }) ?? Promise.resolve([]));
    await pass(2_000);
    expect(lagOf(shop)).toEqual([3, 12]);
  });

  it('leaves out a parked key, also during its scheduled retries', async () => {
    const shop = await Shop.start({
      retry: { attempts: 2 },
      parking: { schedule: { initialDelay: 3_000, maxDelay: 3_000 } },
    });
    const seen: number[] = [];
    shop.behave = () => {
      seen.push(shop.pipeline.status().storedEvents ?? NaN);
      fail();
    };
    shop.put('slow', 'slow');
    await shop.flow(15);
    expect(seen.length).toBeGreaterThan(3);
    expect([...new Set(seen), ...lagOf(shop)]).toEqual([0, 0, 0]);
  });
});
