import { describe, expect, it } from 'vitest';
import { configure } from '../../src/configure.js';
import type { BatchOptions } from '../../src/config/batch.js';
import type { PipelineConfig } from '../../src/config/config.js';
import { FakeStore, keysOf, noSource } from '../helpers/fixtures.js';
import { BatchHarness } from './batch-harness.js';
import { pass, sleep, useManualClock } from '../helpers/manual-clock.js';

useManualClock();

describe('with a backlog and default settings', () => {
  it.each([
    [20_000, 1],
    [2_500, 8],
    [100, 200],
    [3, 5_000],
  ])('%i keys with %i events each come in full batches', async (keys, times) => {
    const harness = await new BatchHarness().start();
    harness.put(keysOf('k', keys), times);
    await pass(2_000);
    expect(harness.isComplete).toBe(true);
    expect(harness.overlaps).toEqual([]);
    expect(Math.max(...harness.sizes)).toBe(500);
    expect(harness.sizes.length).toBeLessThanOrEqual((1.15 * keys * times) / 500);
  });

  it('a batch takes whole keys, and leaves the others to concurrent batches', async () => {
    const harness = await new BatchHarness().start();
    harness.put(keysOf('k', 40), 100);
    await pass(1);
    expect(harness.batches.map(({ keys }) => keys.length)).toEqual(Array.from({ length: 8 }, () => 5));
  });

  it('batches fill although the log arrives in small pieces and the handler is fast', async () => {
    const harness = await new BatchHarness().start();
    harness.latency = 0;
    for (let piece = 0; piece < 51; piece += 1) {
      harness.put(keysOf(`p${String(piece)}-`, 100));
      await pass(2);
    }
    expect(harness.sizes).toEqual([100, ...Array.from({ length: 10 }, () => 500)]);
  });
});

describe('the limits', () => {
  it('maxBytes bounds a batch, and a larger event goes alone', async () => {
    const harness = await new BatchHarness().start({ batch: { across: 'keys', maxBytes: '1KB' } });
    harness.put(keysOf('a', 7), 1, 300);
    await pass(100);
    harness.put(['huge'], 2, 5_000);
    await pass(100);
    expect(harness.sizes).toEqual([3, 3, 1, 1, 1]);
  });

  it('concurrency and rateLimit count batches', async () => {
    const harness = await new BatchHarness().start({
      batch: { across: 'keys', max: 10 },
      concurrency: 2,
      rateLimit: 100,
    });
    harness.latency = 100;
    harness.put(keysOf('k', 100));
    await pass(99);
    expect(harness.sizes).toEqual([10, 10]);
  });
});

describe('linger', () => {
  it.each([undefined, 60_000])('%s: an idle pipeline adds no wait', async (linger) => {
    const harness = await new BatchHarness().start({ batch: { across: 'keys', ...(linger && { linger }) } });
    for (const expected of [[1], [1, 1]]) {
      harness.put(['a']);
      await pass(0);
      expect(harness.sizes).toEqual(expected);
      await pass(linger ?? harness.latency);
    }
  });

  it('collects the events that follow a batch, until it is over or the batch is full', async () => {
    const harness = await new BatchHarness().start({ batch: { across: 'keys', max: 5, linger: '1s' } });
    for (const key of keysOf('k', 4)) {
      harness.put([key]);
      await pass(100);
    }
    await pass(599);
    expect(harness.sizes).toEqual([1]);
    await pass(2);
    harness.put(keysOf('full', 5));
    await pass(0);
    expect(harness.sizes).toEqual([1, 3, 5]);
  });

  it('is skipped when the window is too small to fill a batch', async () => {
    const harness = await new BatchHarness().start({
      batch: { across: 'keys', linger: '1m' },
      window: { events: 50 },
    });
    harness.put(keysOf('k', 500));
    await pass(1_000);
    expect(harness.handled.length).toBeGreaterThanOrEqual(450);
  });

  it('a slow batch holds back other keys only briefly', async () => {
    const harness = await new BatchHarness().start();
    harness.work = ([first]) => sleep(first?.key === 'slow' ? 10_000 : 0);
    harness.put(['slow']);
    await pass(1);
    harness.put(['other']);
    await pass(40);
    expect(harness.countOf('other')).toBe(1);
  });
});

describe('the option', () => {
  function configOf(batch: unknown, handle: () => void = () => undefined): PipelineConfig {
    return configure({
      name: 'shop',
      source: noSource,
      offsets: new FakeStore(),
      batch: batch as BatchOptions,
      handle,
    });
  }

  it("has defaults across keys, and ignores a handler's concurrency, which counts keys", () => {
    const config = configOf(
      { across: 'keys' },
      Object.assign(() => undefined, { concurrency: 1_000 }),
    );
    expect(config).toMatchObject({
      concurrency: 8,
      batch: { across: 'keys', max: 500, maxBytes: 4_194_304 },
    });
  });

  it.each([
    [{}, /batch\.max.*required without across/],
    [{ across: 'key' }, /batch\.across.*must be 'keys'/],
    [{ max: 5, linger: 5 }, /batch\.linger.*needs across/],
    [{ max: 5, maxBytes: 5 }, /batch\.maxBytes.*needs across/],
    [{ across: 'keys', linger: -1 }, /batch\.linger/],
  ])('refuses %j', (batch, message) => {
    expect(() => configOf(batch)).toThrow(message);
  });
});
