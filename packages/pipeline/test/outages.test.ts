import { PermanentError } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { advanceUntil, keysOf, OutageShop, pass, sleep } from './outage-shop.js';

async function downWith(
  keys: number,
  options: Parameters<typeof OutageShop.start>[0] = {},
): Promise<OutageShop> {
  const shop = await OutageShop.start(options);
  shop.isDown = true;
  shop.append(keysOf('k', keys));
  return shop;
}

describe('an outage', () => {
  it.each([10, 3_000])('over %i keys costs few calls, parks nothing, and ends by itself', async (keys) => {
    const shop = await downWith(keys);
    shop.append(keysOf('k', keys));
    await pass(300_000);
    expect(shop.calls.length).toBeLessThan(400);
    expect(shop.kept.lines.filter(({ level }) => level !== 'debug').length).toBeLessThan(40);
    shop.isDown = false;
    await pass(5_000);
    expect([shop.handled.length, shop.parked, shop.isInOrder]).toEqual([2 * keys, 0, true]);
  });

  it('over a few busy keys stays in the log', async () => {
    const shop = await downWith(20, { window: { events: 200 } });
    for (let round = 0; round < 20; round += 1) shop.append(keysOf('k', 20));
    await pass(60_000);
    expect(shop.pipeline.status()).toMatchObject({ parked: 0, settled: 0 });
  });

  it('leaves each event all its attempts', async () => {
    const shop = await downWith(10);
    await pass(60_000);
    shop.isDown = false;
    let failures = 0;
    shop.behave = ({ key }) => {
      if (key === 'k0' && (failures += 1) < 10) throw new Error('not yet');
    };
    await pass(60_000);
    expect([shop.handled.length, shop.parked]).toEqual([10, 0]);
  });

  it('is shared by the partitions of a process', async () => {
    const shop = await downWith(100);
    await pass(10_000);
    const before = shop.calls.length;
    shop.append(keysOf('other', 100), 1);
    await pass(10_000);
    expect(shop.calls.length - before).toBeLessThanOrEqual(11);
    expect(shop.openings).toBe(1);
  });

  it('ends with a ramp', async () => {
    const shop = await downWith(500);
    await pass(10_000);
    shop.isDown = false;
    shop.latency = 100;
    const before = shop.calls.length;
    await pass(5_000);
    const calls = shop.calls.slice(before);
    const times = [...new Set(calls.map(({ at }) => at))].slice(0, 6);
    expect(times.map((time) => calls.filter(({ at }) => at === time).length)).toEqual([1, 2, 4, 8, 16, 32]);
  });

  it('with slow failures ends without waiting for the probes in flight', async () => {
    const shop = await downWith(200);
    shop.latency = 30_000;
    await pass(200_000);
    shop.isDown = false;
    shop.latency = 5;
    await pass(15_000);
    expect(shop.handled.length).toBeGreaterThan(150);
    await pass(30_000);
    expect([shop.handled.length, shop.parked]).toEqual([200, 0]);
  });

  it('is recognised by timeouts, even of handlers that never end', async () => {
    const shop = await OutageShop.start({ handlerTimeout: 1_000, drainTimeout: 0 });
    shop.behave = () => sleep(20_000);
    shop.append(keysOf('k', 200));
    await pass(2_000);
    expect(shop.openings).toBe(1);
    expect(shop.calls.length).toBeLessThan(45);
  });

  it('that returns again and again parks nothing', async () => {
    const shop = await downWith(60, { concurrency: 4 });
    for (let round = 0; round < 4; round += 1) {
      await pass(90_000);
      const goal = shop.handled.length + 8;
      shop.isDown = false;
      for (let step = 0; step < 400 && shop.handled.length < goal; step += 1) await pass(5);
      expect(shop.handled.length).toBeGreaterThanOrEqual(goal);
      shop.isDown = true;
    }
    await pass(90_000);
    expect(shop.parked).toBe(0);
  });

  it('is not ended by one lucky call', async () => {
    const shop = await downWith(500);
    await pass(10_000);
    shop.isDown = false;
    const before = shop.calls.length;
    for (let step = 0; step < 400 && shop.calls.length === before; step += 1) await pass(4);
    shop.isDown = true;
    await pass(120_000);
    expect([shop.handled.length, shop.parked]).toEqual([1, 0]);
  });

  it('does not delay stop()', async () => {
    const shop = await downWith(100);
    await pass(10_000);
    const stopping = shop.pipeline.stop();
    await pass(500);
    expect(shop.pipeline.status().state).toBe('stopped');
    await stopping;
  });

  it("is probed at once by an operator's retry", async () => {
    const shop = await downWith(100, { breaker: { maxProbeDelay: 600_000 } });
    await pass(200_000);
    shop.isDown = false;
    await shop.pipeline.control.retry('k50');
    await pass(100);
    expect([shop.handled[0]?.key, shop.handled.length]).toEqual(['k50', 100]);
  });

  it('pauses a replay instead of failing it', async () => {
    const shop = await OutageShop.start();
    shop.append(keysOf('k', 50));
    await pass(1_000);
    shop.isDown = true;
    const replay = await advanceUntil(shop.pipeline.replay({ from: 'earliest' }));
    await pass(120_000);
    expect(shop.calls.length).toBeLessThan(250);
    shop.isDown = false;
    await advanceUntil(replay.finished);
    expect(shop.handled).toHaveLength(100);
  });
});

describe('poison keys', () => {
  it.each([
    [15, 1],
    [300, 50],
  ])('%i ahead of %i healthy keys do not hold those up, and are parked', async (poison, healthy) => {
    const shop = await OutageShop.start();
    shop.append([...keysOf('poison', poison), ...keysOf('k', healthy)]);
    await pass(2_000);
    expect(shop.handled).toHaveLength(healthy);
    await pass(60_000);
    expect(shop.parked).toBe(poison);
  });

  it('that fill the start of the window, and follow the healthy keys too, do not hold those up', async () => {
    const shop = await OutageShop.start({ retry: { initialDelay: 30_000 } });
    shop.append([...keysOf('poison', 1_500), ...keysOf('k', 400), ...keysOf('poison-last', 100)]);
    await pass(60_000);
    expect(shop.handled).toHaveLength(400);
  });

  it('that fill the whole window overflow, so that a healthy key behind them is reached', async () => {
    const shop = await OutageShop.start({ window: { events: 200 } });
    for (let round = 0; round < 20; round += 1) shop.append(keysOf('poison', 20));
    shop.append(['k']);
    await pass(30_000);
    expect(shop.handled).toHaveLength(1);
  });

  it('that fill the whole window with one event each overflow too', async () => {
    const shop = await OutageShop.start({ window: { events: 40 } });
    shop.append([...keysOf('poison', 40), 'k']);
    await pass(20_000);
    expect(shop.handled).toHaveLength(1);
  });

  it('among healthy keys that are slow do not open the breaker', async () => {
    const shop = await OutageShop.start({ concurrency: 200 });
    shop.behave = ({ key }, ctx) => {
      if (!key.startsWith('poison')) return sleep(10_000);
      ctx.retryAfter(60_000);
      throw new Error('refused');
    };
    shop.append(keysOf('', 200).map((n) => (n.endsWith('0') ? `poison${n}` : n)));
    await pass(11_000);
    expect([shop.handled.length, shop.openings]).toEqual([180, 0]);
  });

  it('in one partition do not take the probes of another', async () => {
    const shop = await OutageShop.start();
    shop.append(keysOf('poison', 500));
    await pass(20_000);
    shop.append(['k'], 1);
    await pass(2_100);
    expect(shop.handled).toHaveLength(1);
  });

  it('that arrive steadily do not delay the healthy keys between them', async () => {
    const shop = await OutageShop.start();
    for (let second = 0; second < 10; second += 1) {
      shop.append([...keysOf(`poison${String(second)}-`, 30), `k${String(second)}`]);
      await pass(1_000);
      expect(shop.handled).toHaveLength(second + 1);
    }
    await pass(60_000);
    expect(shop.parked).toBe(300);
  });

  it('are parked without any other traffic when they are few', async () => {
    const shop = await OutageShop.start();
    shop.append(keysOf('poison', 9));
    await pass(55_000);
    expect([shop.parked, shop.openings]).toEqual([9, 0]);
  });

  it('are parked after maxOpen when they are many and nothing else arrives', async () => {
    const shop = await OutageShop.start({ breaker: { maxOpen: 100_000 } });
    shop.append(keysOf('poison', 50));
    await pass(99_000);
    expect(shop.parked).toBe(0);
    await pass(55_000);
    expect(shop.parked).toBe(50);
  });

  it('do not stall a handler that needs three attempts for every event', async () => {
    const shop = await OutageShop.start();
    shop.behave = (_, { attempt }) => {
      if (attempt < 3) throw new Error('not yet');
    };
    shop.append(keysOf('k', 500));
    await pass(30_000);
    expect([shop.handled.length, shop.parked]).toEqual([500, 0]);
  });
});

describe('what the user has set', () => {
  it.each([1, 3, 8])('retry.attempts: %i is the number of calls, also in an outage', async (attempts) => {
    const shop = await downWith(100, { retry: { attempts } });
    await pass(30_000);
    expect([shop.parked, shop.calls.length]).toEqual([100, 100 * attempts]);
  });

  it('retry.maxElapsed ends the retries, also in an outage', async () => {
    const shop = await downWith(100, { retry: { maxElapsed: 5_000, attempts: Infinity, maxDelay: 500 } });
    await pass(12_000);
    expect([shop.parked, shop.openings]).toEqual([100, 1]);
  });

  it.each([
    ['PermanentError', new PermanentError('never')],
    ['retry.retryable', new RangeError('never')],
  ])('%s parks at once, and does not open the breaker', async (_, error) => {
    const shop = await OutageShop.start({
      retry: { retryable: (thrown) => !(thrown instanceof RangeError) },
    });
    shop.behave = () => Promise.reject(error);
    shop.append(keysOf('k', 100));
    await pass(1_000);
    expect([shop.parked, shop.calls.length, shop.openings]).toEqual([100, 100, 0]);
  });

  it('breaker: false lets an outage use up the attempts', async () => {
    const shop = await downWith(20, { breaker: false });
    await pass(55_000);
    expect([shop.parked, shop.openings]).toEqual([20, 0]);
  });

  it.each([
    [{ breaker: { keys: 1 } }, 'breaker'],
    [{ rateLimit: 0 }, 'rateLimit'],
  ])('%j is refused', async (options, field) => {
    await expect(OutageShop.start(options)).rejects.toThrow(field);
  });
});
