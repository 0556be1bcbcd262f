import { DeferError, PermanentError } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { decodeThrown, encodeThrown } from '../../src/threads/wire/thrown.js';
import { OutageHarness, pass, peakRate } from '../helpers/outage-harness.js';
import { keysOf } from '../helpers/fixtures.js';

describe('rateLimit', () => {
  it('is shared by the partitions, and saves up nothing while idle', async () => {
    const harness = await OutageHarness.start({ rateLimit: 20 });
    await pass(10_000);
    harness.append(keysOf('a', 100), 0);
    harness.append(keysOf('b', 100), 1);
    await pass(5_000);
    expect(peakRate(harness.calls)).toBeLessThanOrEqual(21);
    for (const prefix of ['a', 'b'])
      expect(harness.calls.filter(({ key }) => key.startsWith(prefix)).length).toBeGreaterThanOrEqual(49);
  });

  it('is reached above the resolution of timers', async () => {
    const harness = await OutageHarness.start({ rateLimit: 3_000 });
    harness.append(keysOf('k', 4_000));
    await pass(1_000);
    expect(harness.calls.length).toBeGreaterThan(2_900);
    expect(harness.calls.length).toBeLessThan(3_100);
  });
});

describe('DeferError', () => {
  it('delays its key and spends no attempt', async () => {
    const harness = await OutageHarness.start({ retry: { attempts: 1 } });
    const until = Date.now() + 20_000;
    harness.behave = ({ key }) => {
      if (key !== 'other' && Date.now() < until) throw new DeferError(1_000);
    };
    harness.append([...keysOf('k', 20), 'k0', 'other']);
    await pass(19_000);
    expect(harness.handled.map(({ key }) => key)).toEqual(['other']);
    expect(harness.calls.filter(({ key }) => key === 'k0')).toHaveLength(19);
    await pass(3_000);
    expect([harness.handled.length, harness.parked, harness.isInOrder]).toEqual([22, 0, true]);
    expect(harness.calls.every(({ attempt }) => attempt === 1)).toBe(true);
  });

  it('survives the transfer from a thread', () => {
    const restored = decodeThrown(encodeThrown(new DeferError(250)));
    expect(restored).toBeInstanceOf(DeferError);
    expect(restored).toMatchObject({ delay: 250 });
  });

  it.each([-1, NaN, Infinity])('refuses a delay of %d', (delay) => {
    expect(() => new DeferError(delay)).toThrow(RangeError);
  });
});

describe('a rate-limited call', () => {
  function limited(harness: OutageHarness, rateLimited: 'key' | 'pipeline', times: number): void {
    let left = times;
    harness.behave = ({ key }, ctx) => {
      if (key !== 'busy' || (left -= 1) < 0) return;
      ctx.retryAfter(2_000, { rateLimited });
      throw new Error('429');
    };
  }

  it.each([
    ['pipeline', 0],
    ['key', 5],
  ] as const)('of the %s lets %i other keys run, and spends no attempt', async (scope, others) => {
    const harness = await OutageHarness.start();
    limited(harness, scope, 15);
    harness.append(['busy']);
    await pass(100);
    harness.append(keysOf('k', 5), 1);
    await pass(1_800);
    expect(harness.handled).toHaveLength(others);
    await pass(30_000);
    expect([harness.handled.length, harness.parked]).toEqual([6, 0]);
  });

  it('counts against an explicit retry.attempts', async () => {
    const harness = await OutageHarness.start({ retry: { attempts: 3 } });
    limited(harness, 'pipeline', Infinity);
    harness.append(['busy']);
    await pass(10_000);
    expect([harness.calls.length, harness.parked]).toEqual([3, 1]);
  });
});

describe('released dead letters', () => {
  async function parked(keys: number, options: { rateLimit?: number } = {}): Promise<OutageHarness> {
    const harness = await OutageHarness.start(options);
    harness.behave = () => Promise.reject(new PermanentError('not yet'));
    harness.append(keysOf('parked', keys));
    await pass(10_000);
    harness.behave = () => undefined;
    return harness;
  }

  it('obey rateLimit', async () => {
    const harness = await parked(40, { rateLimit: 5 });
    await harness.pipeline.deadLetters?.retry();
    await pass(15_000);
    expect(harness.handled).toHaveLength(40);
    expect(peakRate(harness.calls)).toBeLessThanOrEqual(6);
  });

  it('wait for an open breaker, and are not parked again', async () => {
    const harness = await parked(20);
    harness.isDown = true;
    harness.append(keysOf('k', 20));
    await pass(10_000);
    const before = harness.calls.length;
    await harness.pipeline.deadLetters?.retry();
    await pass(120_000);
    expect(harness.calls.length - before).toBeLessThanOrEqual(121);
    harness.isDown = false;
    await pass(10_000);
    expect(harness.handled).toHaveLength(40);
  });

  it('fail permanently on invalid JSON that the handler parses itself, without quoting it', async () => {
    const harness = await OutageHarness.start();
    harness.behave = ({ payloadText }) => JSON.parse(payloadText ?? '') as unknown;
    for (const event of harness.log.append(0, 'k')) Object.assign(event, { payloadText: 'pin=4711' });
    await pass(5_000);
    await harness.pipeline.deadLetters?.retry();
    await pass(5_000);
    expect(harness.calls).toHaveLength(2);
    expect(JSON.stringify(harness.logs.lines)).toContain('EVENT_JSON');
    expect(JSON.stringify(harness.logs.lines)).not.toContain('4711');
  });

  it('can be deferred', async () => {
    const harness = await parked(1);
    let left = 20;
    harness.behave = () => {
      if ((left -= 1) >= 0) throw new DeferError(1_000);
    };
    await harness.pipeline.deadLetters?.retry();
    await pass(19_000);
    expect(harness.handled).toHaveLength(0);
    await pass(30_000);
    expect(harness.handled).toHaveLength(1);
    expect(harness.calls.every(({ attempt }) => attempt === 1)).toBe(true);
  });
});
