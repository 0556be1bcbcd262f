import type { BatchContext, OutboxEvent } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import type { BatchPipelineOptions, PipelineOptions } from '../../../delivery/src/config/options.js';
import { OutageHarness, pass } from '../../../delivery/test/helpers/outage-harness.js';
import { ReplayHarness } from './replay-harness.js';
import { keysOf } from '../../../delivery/test/helpers/fixtures.js';
import { sleep } from '../../../delivery/test/helpers/manual-clock.js';

/** The harnesses are typed for handlers of single events. */
function batched(options: Partial<BatchPipelineOptions>): Partial<PipelineOptions> {
  return { batch: { across: 'keys' }, ...options } as unknown as Partial<PipelineOptions>;
}

describe('a replay with batches across keys', () => {
  it('delivers a reported event and its followers again, counts each once, and does not linger at the end', async () => {
    const calls: string[] = [];
    const handle = (events: readonly OutboxEvent[], ctx: BatchContext): void => {
      calls.push(events.map(({ id }) => id).join(''));
      const failing = events.find(({ id }) => id === '4');
      if (failing !== undefined && ctx.attempt === 1) ctx.fail(failing, new Error('once'));
    };
    await using pipeline = new ReplayHarness().define(
      batched({ batch: { across: 'keys', linger: '1h' }, handle }),
    );
    const replay = await pipeline.replay({ from: 'earliest' });
    expect(await replay.finished).toMatchObject({ state: 'completed', events: 9, retries: 1 });
    expect(calls.join('').replaceAll(/[^147]/g, '')).toMatch(/^1(4|47)47$/);
  });
});

describe('partitions with batches across keys', () => {
  it('share the concurrency and the breaker, and never share a batch', async () => {
    const handled: OutboxEvent[] = [];
    const state = { isDown: true, running: 0, mostRunning: 0, mostPartitions: 0 };
    const handle = async (events: readonly OutboxEvent[]): Promise<void> => {
      const partitions = new Set(events.map(({ position }) => position.split(':')[0]));
      state.mostPartitions = Math.max(state.mostPartitions, partitions.size);
      state.running += 1;
      state.mostRunning = Math.max(state.mostRunning, state.running);
      await sleep(5);
      state.running -= 1;
      if (state.isDown) throw new Error('unreachable');
      handled.push(...events);
    };
    const harness = await OutageHarness.start(
      batched({ batch: { across: 'keys', max: 50 }, concurrency: 3, handle }),
    );
    harness.append(keysOf('a', 500), 0);
    harness.append(keysOf('b', 500), 1);
    await pass(1_000);
    expect(harness.openings).toBe(1);
    state.isDown = false;
    await pass(3_000);
    expect([new Set(handled).size, handled.length, harness.parked]).toEqual([1_000, 1_000, 0]);
    expect(state).toMatchObject({ mostRunning: 3, mostPartitions: 1 });
  });
});
