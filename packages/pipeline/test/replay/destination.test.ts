import { describe, expect, it } from 'vitest';
import { keysOf } from '../../../delivery/test/helpers/fixtures.js';
import type { livePipeline } from '../../../delivery/test/helpers/live-pipeline.js';
import {
  advanceUntil,
  OutageHarness,
  pass,
  peakRate,
} from '../../../delivery/test/helpers/outage-harness.js';
import { definePipeline, type Pipeline, type PipelineOptions } from '../../src/index.js';

const start = (options: Partial<PipelineOptions> = {}) =>
  OutageHarness.start(options, definePipeline as unknown as typeof livePipeline);
const replayAll = ({ pipeline }: OutageHarness) =>
  (pipeline as unknown as Pipeline).replay({ from: 'earliest' });

describe('a replay', () => {
  it('is paused by an outage instead of failing', async () => {
    const harness = await start();
    harness.append(keysOf('k', 50));
    await pass(1_000);
    harness.isDown = true;
    const replay = await advanceUntil(replayAll(harness));
    await pass(120_000);
    expect(harness.calls.length).toBeLessThan(250);
    harness.isDown = false;
    await advanceUntil(replay.finished);
    expect(harness.handled).toHaveLength(100);
  });

  it('shares the rate limit with the live pipeline', async () => {
    const harness = await start({ rateLimit: 20 });
    harness.append(keysOf('old', 40));
    await pass(3_000);
    const replay = await advanceUntil(replayAll(harness));
    harness.append(keysOf('new', 200));
    await advanceUntil(replay.finished);
    expect(harness.handled.length).toBeLessThan(140);
    expect(peakRate(harness.calls)).toBeLessThanOrEqual(21);
  });
});
