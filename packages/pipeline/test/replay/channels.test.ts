import { expect, it, onTestFinished } from 'vitest';
import { recordChannels } from '../../../delivery/test/telemetry/record-channels.js';
import { ReplayHarness } from './replay-harness.js';

it('the diagnostics channels mark the calls of a replay, which are not in the totals of its pipeline', async () => {
  const published = recordChannels('shop');
  onTestFinished(() => {
    published.end();
  });
  const harness = new ReplayHarness();
  await using pipeline = harness.define();
  await (
    await pipeline.replay({ from: 'earliest' })
  ).finished;
  const calls = published.of('strandline:turn:end');
  expect(calls).toHaveLength(9);
  expect(new Set(calls.map(({ kind, replay }) => `${kind} ${String(replay)}`))).toEqual(
    new Set(['replay shop-replay']),
  );
  expect(published.of('strandline:turn:timed').every(({ sinceCommit }) => sinceCommit === null)).toBe(true);
  expect(pipeline.totals()).toMatchObject({ admitted: 0, settled: 0 });
});
