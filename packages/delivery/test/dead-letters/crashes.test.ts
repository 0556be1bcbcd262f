import { DeferError, type HandlerContext, type Offset, type OutboxEvent } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { MemoryDeadLetters, testRandom } from '@strandline/test-kit';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { LivePipeline } from '../../src/live-pipeline.js';
import { event, recordingLog } from '../helpers/fixtures.js';
import { livePipeline } from '../helpers/live-pipeline.js';
import { sleep } from '../helpers/manual-clock.js';
import { advanceUntil, pass } from '../helpers/outage-harness.js';
import { ScriptedLog } from '../helpers/scripted-log.js';

const HOUR = 3_600_000;

type Behave = (ctx: HandlerContext) => unknown;

const defer: Behave = () => {
  throw new DeferError(HOUR);
};
const fail: Behave = () => {
  throw new Error('no');
};

/** A supervised pipeline on fake timers, with steady traffic. Keys without a behaviour succeed. */
class Shop {
  readonly #log = new ScriptedLog();
  readonly #table = new MemoryDeadLetters(() => Date.now());
  readonly #storage = new Map<string, Offset>();
  readonly behaviours = new Map<string, Behave>();
  pipeline!: LivePipeline;
  crashes = 0;
  #isDying = false;

  static async start(): Promise<Shop> {
    const shop = new Shop();
    vi.useFakeTimers();
    vi.spyOn(Math, 'random').mockImplementation(testRandom);
    onTestFinished(async () => {
      await advanceUntil(shop.pipeline.stop());
      vi.useRealTimers();
      vi.restoreAllMocks();
    });
    await shop.#own();
    return shop;
  }

  /** Its store records no graceful shutdown of the dying process. */
  async kill(): Promise<void> {
    this.crashes += 1;
    this.#isDying = true;
    await advanceUntil(this.pipeline.stop());
    this.#isDying = false;
    await this.#own();
  }

  /** Other keys settle for a second, and then the call ends the process. */
  readonly fatal: Behave = async () => {
    const { crashes } = this;
    await sleep(1_000);
    if (crashes === this.crashes) this.#isDying = true;
    return new Promise(() => undefined);
  };

  put(key: string): void {
    this.#log.append(event(key, this.#log.events.length + 1));
  }

  async flow(seconds: number): Promise<void> {
    for (let step = 0; step < 4 * seconds; step += 1) {
      this.put(`other${String(step % 10)}`);
      await pass(250);
      if (this.#isDying) await this.kill();
    }
  }

  get letters(): (readonly [key: string, code: string | null | undefined])[] {
    const waiting = this.#table.all('shop').filter(({ state }) => state === 'waiting');
    return waiting.map((letter) => [letter.event.key, letter.failure?.error.code]);
  }

  async #own(): Promise<void> {
    const store = this.#table.store();
    const release = store.release.bind(store);
    store.release = (fence) => (this.#isDying ? Promise.resolve() : release(fence));
    this.pipeline = livePipeline({
      name: 'shop',
      source: this.#log,
      offsets: memoryOffsets({ storage: this.#storage }),
      deadLetters: store,
      retry: { attempts: Infinity, maxDelay: 2_000 },
      drainTimeout: 1,
      log: recordingLog().log,
      handle: ({ key }: OutboxEvent, ctx: HandlerContext) => this.behaviours.get(key)?.(ctx),
    });
    await advanceUntil(this.pipeline.start());
  }
}

describe.each<[string, Behave | null]>([
  ['is held', null],
  ['is deferred', defer],
  ['keeps failing', fail],
  ['has a long Retry-After', (ctx) => (ctx.retryAfter(HOUR), fail(ctx))],
])('beside a key that %s', (_, behave) => {
  async function startWaiting(isStored: boolean): Promise<Shop> {
    const shop = await Shop.start();
    if (behave === null) await advanceUntil(shop.pipeline.control.hold('waiting'));
    else shop.behaviours.set('waiting', behave);
    shop.put('waiting');
    await shop.flow(isStored ? 60 : 1);
    expect(shop.letters).toHaveLength(Number(isStored));
    return shop;
  }

  describe.each([
    ['memory', false],
    ['the table', true],
  ])('in %s', (__, isStored) => {
    it('unrelated kills start no search', async () => {
      const shop = await startWaiting(isStored);
      for (let kill = 0; kill < 5; kill += 1) {
        await shop.kill();
        expect(shop.pipeline.status().suspecting).toBe(false);
        await shop.flow(3);
      }
    });

    it.each([
      ['no events', 0],
      ['only events of that key', 1],
    ])('kills of a pipeline with %s start no search', async (___, events) => {
      const shop = await startWaiting(isStored);
      for (let kill = 0; kill < 5; kill += 1) {
        await shop.kill();
        expect(shop.pipeline.status().suspecting).toBe(false);
        if (events > 0) shop.put('waiting');
        await pass(3_000);
      }
    });

    it.each(['the log', 'a retry', 'the dead letters'])('a fatal event from %s is found', async (origin) => {
      const shop = await startWaiting(isStored);
      shop.behaviours.set('fatal', defer);
      shop.put('fatal');
      if (origin === 'the dead letters') await shop.flow(60);
      shop.behaviours.set('fatal', (ctx) =>
        (origin === 'a retry' && ctx.attempt < 3 ? fail : shop.fatal)(ctx),
      );
      await shop.kill();
      await shop.flow(40);
      expect(shop.letters).toContainEqual(['fatal', 'HANDLER_CRASH']);
      expect(shop.crashes).toBeLessThanOrEqual(7);
      expect(shop.pipeline.status().suspecting).toBe(false);
    });
  });
});
