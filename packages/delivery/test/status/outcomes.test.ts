import { afterEach, describe, expect, it, vi } from 'vitest';
import { livePipeline } from '../helpers/live-pipeline.js';
import type { Handler } from '../../src/config/options.js';
import { shortKey } from '../../src/support/short-key.js';
import { FaultyDeadLetters } from '../helpers/faulty-dead-letters.js';
import { event, events, recordingLog, LONG_BACKOFF, offsetAt, until } from '../helpers/fixtures.js';
import { ScriptedStream, sourceOf } from '../helpers/scripted-stream.js';
import { ControlHarness } from '../helpers/control-harness.js';
import { memoryOffsets } from '@strandline/stores/local';
import { PermanentError, type Offset } from '@strandline/core';

afterEach(() => {
  vi.useRealTimers();
});

describe('outcomes', () => {
  it('count parked and succeeded events separately', async () => {
    const harness = await new ControlHarness(new FaultyDeadLetters()).start();
    harness.permanent.add('1');
    harness.stream.give(events('aab'), 3);
    await harness.untilSettled(3);
    const expected = { settled: 3, succeeded: 1, parkedEvents: 2, skippedEvents: 0 };
    expect(harness.pipeline.status()).toMatchObject(expected);
    expect(harness.pipeline.details()).toMatchObject(expected);
    expect(harness.pipeline.totals()).toMatchObject({ settled: 3, succeeded: 1 });
    await harness.pipeline.stop();
  });
});

describe('a hung handler', () => {
  it('is reported after 30 seconds with an unlimited handlerTimeout, and is not timed out', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    const harness = await new ControlHarness(null, { concurrency: 1, handlerTimeout: Infinity }).start();
    const { pipeline, logs } = harness;
    const slow = harness.slowDown('1');
    harness.stream.give(events('ab'));
    await harness.untilSeen('1');
    vi.advanceTimersByTime(29_000);
    expect(pipeline.status().hungCalls).toEqual([]);
    vi.advanceTimersByTime(60_000);
    expect(pipeline.status()).toMatchObject({ hungCalls: [{ key: 'a', id: '1' }], stuck: 0, stuckTurns: [] });
    expect(pipeline.details().hung).toBe(1);
    expect(logs.matching('hung')).toHaveLength(1);
    expect([pipeline.totals().timeouts, harness.seen]).toEqual([0, ['1']]);
    slow.open();
    await harness.untilSeen('2');
    expect(pipeline.status().hungCalls).toEqual([]);
    await pipeline.stop();
  });
});

describe('failing keys', () => {
  it('do not count as retried while their group is throttled', async () => {
    const handle: Handler = ({ key }, ctx) => {
      if (key === 'a') ctx.retryAfter('1h', { rateLimited: 'group' });
      throw new Error('refused');
    };
    const groups = { by: ({ key }: { key: string }) => key };
    const { pipeline, stream } = await new ControlHarness(null, {
      retry: LONG_BACKOFF,
      groups,
      handle,
    }).start();
    stream.give(events('ab'));
    await until('both have failed', () => pipeline.status().backoff === 2);
    expect(await pipeline.retryAll()).toEqual({ parked: 0, live: 1, complete: true });
    await pipeline.stop();
  });

  it('are grouped by error, and retried all at once unless they are held', async () => {
    const harness = await new ControlHarness(null, { retry: LONG_BACKOFF }).start();
    const { pipeline } = harness;
    harness.permanent.add('1');
    harness.throws.set('2', () => new Error('no row for b'));
    harness.throws.set('3', () => new Error('no row for c'));
    harness.stream.give(events('abc'));
    await until('all have failed', () => pipeline.status().backoff + pipeline.status().halted === 3);
    expect(await pipeline.errors()).toMatchObject({
      groups: [
        { error: { message: 'no row for *' }, retrying: 2, keys: ['b', 'c'] },
        { error: { message: 'hopeless' }, halted: 1 },
      ],
      partial: false,
    });
    harness.permanent.clear();
    harness.throws.clear();
    await pipeline.control.hold('c');
    expect(await pipeline.retryAll()).toEqual({ parked: 0, live: 2, complete: true });
    await harness.untilSettled(2);
    expect(pipeline.status().held).toBe(1);
    await pipeline.stop();
  });

  it('are retried once at the request of another process', async () => {
    vi.useFakeTimers();
    const storage = new Map<string, Offset>();
    const stream = new ScriptedStream(offsetAt(0));
    const handle = vi.fn(() => Promise.reject(new PermanentError('no')));
    const source = sourceOf(stream);
    const define = () =>
      livePipeline({
        name: 'shop',
        source,
        offsets: memoryOffsets({ storage }),
        log: recordingLog().log,
        handle,
      });
    const [owner, command] = [define(), define()];
    await owner.start();
    stream.give(events('ab'));
    await vi.advanceTimersByTimeAsync(10);
    const asked = command.retryAll();
    await vi.advanceTimersByTimeAsync(20_000);
    expect(await asked).toEqual({ parked: 0, live: 2, complete: true });
    expect(handle).toHaveBeenCalledTimes(4);
    expect((await command.offsets.instances.list('shop')).map(({ state }) => state)).toEqual(['running']);
    await Promise.all([owner.stop(), command.stop(), vi.advanceTimersByTimeAsync(1_000)]);
  });
});

describe('a huge key', () => {
  const [huge, twin] = ['a', 'b'].map((end) => `${'k'.repeat(100_000)}${end}`) as [string, string];

  it('can be held and released by its abbreviation, before it has events', async () => {
    const harness = await new ControlHarness().start();
    const { pipeline } = harness;
    await pipeline.control.hold(shortKey(huge));
    harness.stream.give([event(huge, 1), event(twin, 2)]);
    await harness.untilSeen('2');
    expect(harness.seen).toEqual(['2']);
    expect(pipeline.details().oldest?.key).toBe(shortKey(huge));
    expect(await pipeline.resolveKey(shortKey(huge))).toBe(huge);
    expect((await pipeline.key(huge)).held).not.toBeNull();
    await pipeline.control.release(huge);
    await harness.untilSeen('1');
    await expect(pipeline.resolveKey(shortKey(`${huge}x`))).rejects.toMatchObject({
      code: 'PIPELINE_KEY_UNKNOWN',
    });
    await pipeline.stop();
  });

  it('does not end up in a cursor', async () => {
    const harness = await new ControlHarness().start();
    const { pipeline } = harness;
    await pipeline.control.pause();
    harness.stream.give([event(huge, 1), event(twin, 2)]);
    await until('both wait', () => pipeline.status().strands === 2);
    const first = await pipeline.strands({ sort: 'depth', limit: 1 });
    const second = await pipeline.strands({ sort: 'depth', limit: 1, after: first.next ?? '' });
    expect(first.next?.length).toBeLessThan(100);
    expect(new Set([...first.strands, ...second.strands].map(({ key }) => key))).toEqual(
      new Set([huge, twin]),
    );
    await pipeline.stop();
  });
});
