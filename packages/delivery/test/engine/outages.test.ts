import { PermanentError } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { OutageHarness, pass } from '../helpers/outage-harness.js';
import { keysOf } from '../helpers/fixtures.js';
import { sleep } from '../helpers/manual-clock.js';

async function downWith(
  keys: number,
  options: Parameters<typeof OutageHarness.start>[0] = {},
): Promise<OutageHarness> {
  const harness = await OutageHarness.start(options);
  harness.isDown = true;
  harness.append(keysOf('k', keys));
  return harness;
}

describe('an outage that a relay reports', () => {
  const full = Object.assign(new Error('the queue is full'), { isKnownOutage: true });

  it.each([
    [1, 'park'],
    [3, 'skip'],
    [50, 'skip'],
  ] as const)('over %i keys spends no attempt with onFailure %s', async (keys, onFailure) => {
    const harness = await OutageHarness.start({ onFailure });
    harness.behave = () => {
      throw full;
    };
    harness.append(keysOf('k', keys));
    harness.append(keysOf('k', keys));
    await pass(600_000);
    expect(harness.pipeline.status()).toMatchObject({ parked: 0, settled: 0 });
    expect(harness.calls.length).toBeLessThan(1_500);
    expect(harness.openings).toBe(keys < 10 ? 0 : 1);
    harness.behave = () => undefined;
    await pass(5_000);
    expect([harness.handled.length, harness.parked, harness.isInOrder]).toEqual([2 * keys, 0, true]);
  });

  it('for some keys lets the others go on, and parks none', async () => {
    const harness = await OutageHarness.start({});
    harness.behave = ({ key }) => {
      if (key.startsWith('full')) throw full;
    };
    for (let round = 1; round <= 10; round += 1) {
      harness.append([...keysOf('full', 30), ...keysOf('k', 30)]);
      await pass(30_000);
      expect([harness.handled.length, harness.parked]).toEqual([30 * round, 0]);
    }
    harness.behave = () => undefined;
    await pass(5_000);
    expect([harness.handled.length, harness.isInOrder]).toEqual([600, true]);
  });
});

describe('an outage', () => {
  it.each([10, 3_000])('over %i keys costs few calls, parks nothing, and ends by itself', async (keys) => {
    const harness = await downWith(keys);
    harness.append(keysOf('k', keys));
    await pass(300_000);
    expect(harness.calls.length).toBeLessThan(400);
    expect(harness.logs.lines.filter(({ level }) => level !== 'debug').length).toBeLessThan(40);
    harness.isDown = false;
    await pass(5_000);
    expect([harness.handled.length, harness.parked, harness.isInOrder]).toEqual([2 * keys, 0, true]);
  });

  it('over a few busy keys stays in the log', async () => {
    const harness = await downWith(20, { window: { events: 200 } });
    for (let round = 0; round < 20; round += 1) harness.append(keysOf('k', 20));
    await pass(60_000);
    expect(harness.pipeline.status()).toMatchObject({ parked: 0, settled: 0 });
  });

  it('leaves each event all its attempts', async () => {
    const harness = await downWith(10);
    await pass(60_000);
    harness.isDown = false;
    let failures = 0;
    harness.behave = ({ key }) => {
      if (key === 'k0' && (failures += 1) < 10) throw new Error('not yet');
    };
    await pass(60_000);
    expect([harness.handled.length, harness.parked]).toEqual([10, 0]);
  });

  it('is shared by the partitions of a process', async () => {
    const harness = await downWith(100);
    await pass(10_000);
    const before = harness.calls.length;
    harness.append(keysOf('other', 100), 1);
    await pass(10_000);
    expect(harness.calls.length - before).toBeLessThanOrEqual(11);
    expect(harness.openings).toBe(1);
  });

  it('ends with a ramp', async () => {
    const harness = await downWith(500);
    await pass(10_000);
    harness.isDown = false;
    harness.latency = 100;
    const before = harness.calls.length;
    await pass(5_000);
    const calls = harness.calls.slice(before);
    const times = [...new Set(calls.map(({ at }) => at))].slice(0, 6);
    expect(times.map((time) => calls.filter(({ at }) => at === time).length)).toEqual([1, 2, 4, 8, 16, 32]);
  });

  it('with slow failures ends without waiting for the probes in flight', async () => {
    const harness = await downWith(200);
    harness.latency = 30_000;
    await pass(200_000);
    harness.isDown = false;
    harness.latency = 5;
    await pass(15_000);
    expect(harness.handled.length).toBeGreaterThan(150);
    await pass(30_000);
    expect([harness.handled.length, harness.parked]).toEqual([200, 0]);
  });

  it('is recognised by timeouts, even of handlers that never end', async () => {
    const harness = await OutageHarness.start({ handlerTimeout: 1_000, drainTimeout: 0 });
    harness.behave = () => sleep(20_000);
    harness.append(keysOf('k', 200));
    await pass(2_000);
    expect(harness.openings).toBe(1);
    expect(harness.calls.length).toBeLessThan(45);
  });

  it('that returns again and again parks nothing', async () => {
    const harness = await downWith(60, { concurrency: 4 });
    for (let round = 0; round < 4; round += 1) {
      await pass(90_000);
      const goal = harness.handled.length + 8;
      harness.isDown = false;
      for (let step = 0; step < 400 && harness.handled.length < goal; step += 1) await pass(5);
      expect(harness.handled.length).toBeGreaterThanOrEqual(goal);
      harness.isDown = true;
    }
    await pass(90_000);
    expect(harness.parked).toBe(0);
  });

  it('is not ended by a single successful call', async () => {
    const harness = await downWith(500);
    await pass(10_000);
    harness.isDown = false;
    const before = harness.calls.length;
    for (let step = 0; step < 400 && harness.calls.length === before; step += 1) await pass(4);
    harness.isDown = true;
    await pass(120_000);
    expect([harness.handled.length, harness.parked]).toEqual([1, 0]);
  });

  it('does not delay stop()', async () => {
    const harness = await downWith(100);
    await pass(10_000);
    const stopping = harness.pipeline.stop();
    await pass(500);
    expect(harness.pipeline.status().state).toBe('stopped');
    await stopping;
  });

  it("is probed at once by an operator's retry", async () => {
    const harness = await downWith(100, { breaker: { maxProbeDelay: 600_000 } });
    await pass(200_000);
    harness.isDown = false;
    await harness.pipeline.control.retry('k50');
    await pass(100);
    expect([harness.handled[0]?.key, harness.handled.length]).toEqual(['k50', 100]);
  });
});

describe('poison keys', () => {
  it.each([
    [15, 1],
    [300, 50],
  ])('%i ahead of %i healthy keys do not hold those up, and are parked', async (poison, healthy) => {
    const harness = await OutageHarness.start();
    harness.append([...keysOf('poison', poison), ...keysOf('k', healthy)]);
    await pass(2_000);
    expect(harness.handled).toHaveLength(healthy);
    await pass(60_000);
    expect(harness.parked).toBe(poison);
  });

  it('that fill the start of the window, and follow the healthy keys too, do not hold those up', async () => {
    const harness = await OutageHarness.start({ retry: { initialDelay: 30_000 } });
    harness.append([...keysOf('poison', 1_500), ...keysOf('k', 400), ...keysOf('poison-last', 100)]);
    await pass(60_000);
    expect(harness.handled).toHaveLength(400);
  });

  it('that fill the whole window overflow, so that a healthy key behind them is reached', async () => {
    const harness = await OutageHarness.start({ window: { events: 200 } });
    for (let round = 0; round < 20; round += 1) harness.append(keysOf('poison', 20));
    harness.append(['k']);
    await pass(30_000);
    expect(harness.handled).toHaveLength(1);
  });

  it('that fill the whole window with one event each overflow too', async () => {
    const harness = await OutageHarness.start({ window: { events: 40 } });
    harness.append([...keysOf('poison', 40), 'k']);
    await pass(20_000);
    expect(harness.handled).toHaveLength(1);
  });

  it('among healthy keys that are slow do not open the breaker', async () => {
    const harness = await OutageHarness.start({ concurrency: 200 });
    harness.behave = ({ key }, ctx) => {
      if (!key.startsWith('poison')) return sleep(10_000);
      ctx.retryAfter(60_000);
      throw new Error('refused');
    };
    harness.append(keysOf('', 200).map((n) => (n.endsWith('0') ? `poison${n}` : n)));
    await pass(11_000);
    expect([harness.handled.length, harness.openings]).toEqual([180, 0]);
  });

  it('in one partition do not take the probes of another', async () => {
    const harness = await OutageHarness.start();
    harness.append(keysOf('poison', 500));
    await pass(20_000);
    harness.append(['k'], 1);
    await pass(2_100);
    expect(harness.handled).toHaveLength(1);
  });

  it('that arrive steadily do not delay the healthy keys between them', async () => {
    const harness = await OutageHarness.start();
    for (let second = 0; second < 10; second += 1) {
      harness.append([...keysOf(`poison${String(second)}-`, 30), `k${String(second)}`]);
      await pass(1_000);
      expect(harness.handled).toHaveLength(second + 1);
    }
    await pass(60_000);
    expect(harness.parked).toBe(300);
  });

  it('are parked without any other traffic when they are few', async () => {
    const harness = await OutageHarness.start();
    harness.append(keysOf('poison', 9));
    await pass(55_000);
    expect([harness.parked, harness.openings]).toEqual([9, 0]);
  });

  it('are parked after maxOpen when they are many and nothing else arrives', async () => {
    const harness = await OutageHarness.start({ breaker: { maxOpen: 100_000 } });
    harness.append(keysOf('poison', 50));
    await pass(99_000);
    expect(harness.parked).toBe(0);
    await pass(55_000);
    expect(harness.parked).toBe(50);
  });

  it('do not stall a handler that needs three attempts for every event', async () => {
    const harness = await OutageHarness.start();
    harness.behave = (_, { attempt }) => {
      if (attempt < 3) throw new Error('not yet');
    };
    harness.append(keysOf('k', 500));
    await pass(30_000);
    expect([harness.handled.length, harness.parked]).toEqual([500, 0]);
  });
});

describe('explicit options', () => {
  it.each([1, 3, 8])('retry.attempts: %i is the number of calls, also in an outage', async (attempts) => {
    const harness = await downWith(100, { retry: { attempts } });
    await pass(30_000);
    expect([harness.parked, harness.calls.length]).toEqual([100, 100 * attempts]);
  });

  it('retry.maxElapsed ends the retries, also in an outage', async () => {
    const harness = await downWith(100, { retry: { maxElapsed: 5_000, attempts: Infinity, maxDelay: 500 } });
    await pass(12_000);
    expect([harness.parked, harness.openings]).toEqual([100, 1]);
  });

  it.each([
    ['PermanentError', new PermanentError('never')],
    ['retry.retryable', new RangeError('never')],
  ])('%s parks at once, and does not open the breaker', async (_, error) => {
    const harness = await OutageHarness.start({
      retry: { retryable: (thrown) => !(thrown instanceof RangeError) },
    });
    harness.behave = () => Promise.reject(error);
    harness.append(keysOf('k', 100));
    await pass(1_000);
    expect([harness.parked, harness.calls.length, harness.openings]).toEqual([100, 100, 0]);
  });

  it('breaker: false lets an outage use up the attempts', async () => {
    const harness = await downWith(20, { breaker: false });
    await pass(55_000);
    expect([harness.parked, harness.openings]).toEqual([20, 0]);
  });

  it.each([
    [{ breaker: { keys: 1 } }, 'breaker'],
    [{ rateLimit: 0 }, 'rateLimit'],
  ])('%j is refused', async (options, field) => {
    await expect(OutageHarness.start(options)).rejects.toThrow(field);
  });
});
