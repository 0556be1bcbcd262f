import type { PipelineStatus } from '@strandline/pipeline';
import { describe, expect, test } from 'vitest';
import { TrendMonitor } from '../../delivery/src/status/trends.js';
import { healthRoutes } from '../src/health/routes.js';
import { healthOf } from '../src/health/verdict.js';
import { detailsOf, statusWith } from './statuses.js';

/** Returns the probes' responses after two minutes of these statuses. */
async function after(statusAt: (second: number) => Partial<PipelineStatus>) {
  const monitor = new TrendMonitor();
  for (let second = 1; second <= 120; second += 1)
    monitor.sample(statusWith(statusAt(second)), second * 1_000);
  const status = statusWith(statusAt(120));
  const details = { ...detailsOf(status), trends: monitor.trends(120_000) };
  const routes = healthRoutes(() => [healthOf(status, details)]);
  const codes: number[] = [];
  for (const path of ['/livez', '/readyz', '/healthz']) codes.push((await routes.request(path)).status);
  return { codes, body: (await (await routes.request('/healthz')).json()) as { degraded: boolean } };
}

const breaker = (state: 'open' | 'closed'): PipelineStatus['breaker'] => ({
  state,
  since: null,
  nextProbeAt: null,
  lastError: { name: 'Error', code: null, message: 'secret' },
  openings: 1,
  throttledUntil: null,
});

describe('only /healthz fails', () => {
  test.each<[string, (second: number) => Partial<PipelineStatus>]>([
    ['everything is parked', (n) => ({ settled: n + 5, succeeded: 5, parkedEvents: n, parked: n })],
    ['everything was parked, and the outbox is idle', () => ({ settled: 9, parkedEvents: 9, parked: 9 })],
    ['everything is skipped', (n) => ({ settled: n, skippedEvents: n })],
    [
      'the only key is parked, and its events keep arriving',
      (n) => ({ settled: n, parkedEvents: n, parked: 1 }),
    ],
    ['the breaker stays open', () => ({ breaker: breaker('open') })],
  ])('when %s', async (_, statusAt) => {
    const { codes, body } = await after(statusAt);
    expect(codes).toEqual([200, 200, 503]);
    expect(body).toMatchObject({ pipelines: [{ delivering: false, reasons: [expect.any(String)] }] });
    expect(JSON.stringify(body)).not.toContain('secret');
  });
});

describe('/healthz passes, and is degraded', () => {
  const hung = { key: 'secret', id: '1', position: 'p', attempt: 1, age: 1 };
  test.each<[string, (second: number) => Partial<PipelineStatus>]>([
    ['events succeed beside parked ones', (n) => ({ succeeded: n, parkedEvents: n, parked: n })],
    ['one poison key was all the traffic', (n) => ({ parkedEvents: Math.min(n, 5), parked: 1 })],
    ['the breaker has only just opened', (n) => ({ breaker: breaker(n < 110 ? 'closed' : 'open') })],
    ['one handler is hung', (n) => ({ succeeded: n, settled: n, hungCalls: [hung] })],
  ])('when %s', async (_, statusAt) => {
    const { codes, body } = await after(statusAt);
    expect([codes, body.degraded]).toEqual([[200, 200, 200], true]);
    expect(JSON.stringify(body)).not.toContain('secret');
  });

  test('only until the parked keys are delivered', async () => {
    const { codes, body } = await after((n) => ({
      parkedEvents: 9,
      ...(n < 100 ? { parked: 9 } : { succeeded: 9 }),
    }));
    expect([codes, body.degraded]).toEqual([[200, 200, 200], false]);
  });
});

test('keys that overflow or are being retried are not reported as parked', async () => {
  const { codes, body } = await after((n) => ({
    succeeded: n,
    settled: n,
    parked: 3,
    releasing: ['a'],
    overflowing: 2,
  }));
  expect(codes).toEqual([200, 200, 200]);
  expect(body).toMatchObject({ degraded: false, pipelines: [{ parkedKeys: 0, warnings: [] }] });
});
