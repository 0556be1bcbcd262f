import { CHANNELS, type Timing } from '@strandline/pipeline';
import pino from 'pino';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { SampleHistory, type Sampled } from '../src/live/history.js';
import { Latencies } from '../src/live/latencies.js';
import { NO_TOTALS } from './statuses.js';

const log = pino({ level: 'silent' });

beforeEach(() => {
  vi.useFakeTimers({ now: Date.parse('2026-05-01T12:00:00Z') });
});
afterEach(() => {
  vi.useRealTimers();
});

/** A pipeline whose counters the test sets. */
function sampled(name: string) {
  const figures = { ...NO_TOTALS, unsettled: 0, bytes: 0 };
  const pipeline = {
    name,
    totals: () => figures,
    details: () => ({ ...figures, source: { lagBytes: 7 }, oldest: { age: 1.5 } }),
    status: () => ({ owned: true, window: { events: 100, bytes: 1_000 } }),
  } as unknown as Sampled;
  return { figures, pipeline };
}

function timing(change: Partial<Timing>): Timing {
  return { pipeline: 'orders', replay: null, kind: 'live', duration: 0.01, sinceCommit: 0.02, ...change };
}

test('a sample covers only its own second', () => {
  const { figures, pipeline } = sampled('orders');
  Object.assign(figures, { admitted: 1_000, settled: 1_000 });
  const history = new SampleHistory([pipeline], log);
  history.start();
  Object.assign(figures, { admitted: 1_050, settled: 1_020, retries: 3, unsettled: 30, bytes: 900 });
  Object.assign(figures, { succeeded: 12, lettersStored: { failed: 2, behind: 3, overflow: 3 } });
  CHANNELS['strandline:turn:timed'].publish(timing({}));
  CHANNELS['strandline:turn:timed'].publish(timing({ sinceCommit: null, duration: 0.03 }));
  CHANNELS['strandline:turn:timed'].publish(timing({ kind: 'replay', duration: 9 }));
  CHANNELS['strandline:turn:timed'].publish(timing({ pipeline: 'another', duration: 9 }));
  vi.advanceTimersByTime(1_000);
  expect(history.of('orders')).toEqual([
    {
      at: Date.now(),
      succeeded: 12,
      parked: 5,
      admitted: 50,
      settled: 20,
      retries: 3,
      unsettled: 30,
      storedEvents: 0,
      window: 0.9,
      lagBytes: 7,
      oldestAge: 1.5,
      sinceCommit: { p50: 0.02, p99: 0.02 },
      handler: { p50: 0.03, p99: 0.03 },
    },
  ]);
  vi.advanceTimersByTime(1_000);
  expect(history.of('orders')[1]).toMatchObject({
    admitted: 0,
    settled: 0,
    sinceCommit: null,
    handler: null,
  });
  history.stop();
});

test('keeps 15 minutes, unsubscribes when stopped, and has no samples of an unknown pipeline', () => {
  const history = new SampleHistory([sampled('orders').pipeline], log);
  history.start();
  vi.advanceTimersByTime(1_000_000);
  expect(history.of('orders')).toHaveLength(900);
  history.stop();
  expect(CHANNELS['strandline:turn:timed'].hasSubscribers).toBe(false);
  expect(history.of('another')).toEqual([]);
});

test('latencies cover the time since the last sample, up to a limit', () => {
  const latencies = new Latencies();
  expect(latencies.take()).toBeNull();
  for (let n = 1; n <= 1_000; n += 1) latencies.add(n / 1_000);
  expect(latencies.take()).toEqual({ p50: 0.501, p99: 0.991 });
  for (let n = 0; n < 5_000; n += 1) latencies.add(n < 2_500 ? 0.001 : 9);
  expect(latencies.take()).toEqual({ p50: 0.001, p99: 0.001 });
  expect(latencies.take()).toBeNull();
});

test('a failed sample is skipped, and other pipelines are still sampled', () => {
  const broken = { ...sampled('broken').pipeline, details: () => expect.fail('status unavailable') };
  const history = new SampleHistory([broken, sampled('healthy').pipeline], log);
  history.start();
  vi.advanceTimersByTime(2_000);
  expect([history.of('broken').length, history.of('healthy').length]).toEqual([0, 2]);
  history.stop();
});
