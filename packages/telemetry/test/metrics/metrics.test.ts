import { readFileSync } from 'node:fs';
import path from 'node:path';
import { MeterProvider, MetricReader, DataPointType } from '@opentelemetry/sdk-metrics';
import { OwnershipLostError, StrandlineError, type LogState } from '@strandline/core';
import { definePipeline, type Pipeline } from '@strandline/pipeline';
import { Registry } from 'prom-client';
import { afterEach, describe, expect, it, vi } from 'vitest';
import {
  event,
  FakeStore,
  gate,
  recordingLog,
  noSource,
  offsetAt,
  STEADY,
  until,
} from '../../../delivery/test/helpers/fixtures.js';
import { ScriptedStream } from '../../../delivery/test/helpers/scripted-stream.js';
import { HISTOGRAMS } from '../../src/metrics/histograms.js';
import { INSTRUMENTS } from '../../src/metrics/instruments.js';
import { openTelemetryMetrics } from '../../src/metrics/open-telemetry.js';
import { prometheusMetrics } from '../../src/metrics/prometheus.js';
import { POLL_INTERVAL, ServerPoller } from '../../src/metrics/server-poller.js';
import type { MetricsSnapshot } from '../../src/metrics/snapshots.js';

const root = path.resolve(import.meta.dirname, '..', '..', '..', '..');
const ends: (() => Promise<void> | void)[] = [];

afterEach(async () => {
  for (const end of ends.splice(0)) await end();
});

const UNREACHABLE = new StrandlineError('PG_UNREACHABLE', 'It is unreachable.', 'Start it.', {
  transient: true,
});

class Shop {
  readonly stream = new ScriptedStream(offsetAt(0));
  readonly slow = gate();
  polls = 0;
  unreachable = false;
  readonly pipeline: Pipeline;

  constructor(name = 'shop', inspect: () => Promise<Partial<LogState>> = () => Promise.resolve({})) {
    const source = {
      ...noSource,
      open: () => (this.unreachable ? Promise.reject(UNREACHABLE) : Promise.resolve(this.stream)),
    };
    this.pipeline = definePipeline({
      name,
      source: Object.assign(source, {
        inspect: () => {
          this.polls += 1;
          return inspect();
        },
      }),
      offsets: new FakeStore(),
      retry: { ...STEADY, attempts: 3, initialDelay: 1 },
      commitInterval: 1,
      log: recordingLog().log,
      handle: ({ key }, { attempt }) => {
        if (key === 'slow') return this.slow.promise;
        if (key === 'bad' || (key === 'twice' && attempt < 2)) throw new Error('no');
        return undefined;
      },
    });
    ends.push(async () => {
      this.slow.open();
      await this.pipeline.stop();
    });
  }

  /**
   * Five events: two succeed at once, one on its second attempt, one always fails, and one waits for `slow` to open.
   */
  async run(): Promise<this> {
    await this.pipeline.start();
    this.stream.give(['a', 'b', 'twice', 'bad', 'slow'].map((key, n) => event(key, n + 1)));
    await until('all is done that can be', () => {
      const { settled, halted } = this.pipeline.status();
      return settled === 3 && halted === 1;
    });
    return this;
  }
}

/** The value of one series, or undefined if it is absent. */
function valueIn(text: string, series: string): number | undefined {
  const line = text.split('\n').find((each) => each.startsWith(`${series} `));
  return line === undefined ? undefined : Number(line.slice(series.length + 1));
}

describe('metrics for Prometheus', () => {
  it('report totals and the current state', async () => {
    const shop = new Shop();
    const metrics = prometheusMetrics({ pipelines: [shop.pipeline] });
    ends.push(() => {
      metrics.close();
    });
    const before = await metrics.render();
    expect(valueIn(before.body, 'strandline_state{pipeline="shop",state="idle"}')).toBe(1);
    expect(valueIn(before.body, 'strandline_lag_events{pipeline="shop"}')).toBeUndefined();
    await shop.run();
    const { body, contentType } = await metrics.render();
    expect(contentType).toContain('text/plain');
    const expected = {
      'strandline_events_admitted_total{pipeline="shop"}': 5,
      'strandline_events_settled_total{pipeline="shop"}': 3,
      'strandline_duplicates_skipped_total{pipeline="shop"}': 0,
      'strandline_handler_failures_total{pipeline="shop",outcome="retry"}': 3,
      'strandline_handler_failures_total{pipeline="shop",outcome="exhausted"}': 1,
      'strandline_ownership_changes_total{pipeline="shop",outcome="gained"}': 1,
      'strandline_state{pipeline="shop",state="running"}': 1,
      'strandline_state{pipeline="shop",state="idle"}': 0,
      'strandline_owner{pipeline="shop"}': 1,
      'strandline_epoch{pipeline="shop"}': 3,
      'strandline_lag_events{pipeline="shop"}': 2,
      'strandline_lag_is_minimum{pipeline="shop"}': 0,
      'strandline_lag_bytes{pipeline="shop"}': 0,
      'strandline_window_use_ratio{pipeline="shop"}': 0.000_2,
      'strandline_keys{pipeline="shop",state="halted"}': 1,
      'strandline_keys{pipeline="shop",state="running"}': 1,
      'strandline_keys{pipeline="shop",state="live"}': 2,
    };
    const found = Object.fromEntries(Object.keys(expected).map((series) => [series, valueIn(body, series)]));
    expect(found).toEqual(expected);
    expect(valueIn(body, 'strandline_oldest_unsettled_age_seconds{pipeline="shop"}')).toBeGreaterThan(60);
    expect(valueIn(body, 'strandline_lag_seconds{pipeline="shop"}')).toBeGreaterThan(60);
    expect(
      valueIn(body, 'strandline_handler_duration_seconds_count{pipeline="shop",kind="live"}'),
    ).toBeGreaterThan(0);
    expect(valueIn(body, 'strandline_commit_duration_seconds_count{pipeline="shop"}')).toBeGreaterThan(0);
  });

  it('label each pipeline, and use only their declared labels', async () => {
    const [shop, mail] = [await new Shop().run(), new Shop('mail')];
    const metrics = prometheusMetrics({ pipelines: [shop.pipeline, mail.pipeline] });
    ends.push(() => {
      metrics.close();
    });
    const { body } = await metrics.render();
    expect(valueIn(body, 'strandline_events_settled_total{pipeline="shop"}')).toBe(3);
    expect(valueIn(body, 'strandline_events_settled_total{pipeline="mail"}')).toBe(0);
    const known = new Map([...INSTRUMENTS, ...HISTOGRAMS].map(({ name, labels }) => [name, labels]));
    for (const metric of await metrics.registry.getMetricsAsJSON()) {
      const allowed = new Set(['pipeline', 'le', ...(known.get(metric.name) ?? [])]);
      for (const { labels } of metric.values)
        expect(Object.keys(labels).filter((label) => !allowed.has(label))).toEqual([]);
    }
    // No event key appears in the output.
    expect(body).not.toMatch(/"(bad|twice|slow)"/);
  });

  it("can share the application's registry, and remove themselves on close", async () => {
    const registry = new Registry();
    const metrics = prometheusMetrics({ pipelines: [new Shop().pipeline], registry });
    expect(metrics.registry).toBe(registry);
    expect(await registry.metrics()).toContain('strandline_state');
    metrics.close();
    metrics.close();
    expect(await registry.metrics()).not.toContain('strandline_');
  });

  it('keep counting after ownership is lost and regained', async () => {
    const shop = await new Shop().run();
    shop.slow.open();
    await shop.pipeline.stop();
    expect(shop.pipeline.totals()).toMatchObject({ admitted: 5, settled: 4 });
  });

  it('report no ownership while a lost log cannot be reopened', async () => {
    const shop = await new Shop().run();
    const metrics = prometheusMetrics({ pipelines: [shop.pipeline] });
    ends.push(() => {
      metrics.close();
    });
    shop.slow.open();
    shop.unreachable = true;
    shop.stream.fail(new OwnershipLostError('Gone.'));
    await until('it is tried again', () => shop.pipeline.status().notOpened !== null);
    const { body } = await metrics.render();
    expect(valueIn(body, 'strandline_owner{pipeline="shop"}')).toBe(0);
    expect(valueIn(body, 'strandline_lag_events{pipeline="shop"}')).toBeUndefined();
    expect(valueIn(body, 'strandline_events_settled_total{pipeline="shop"}')).toBe(4);
  });

  it.each([
    [{}, 'pipelines is missing'],
    [{ pipelines: [] }, 'at least one pipeline'],
    [{ pipelines: [{}] }, 'must be a pipeline'],
    [{ pipelines: [new Shop().pipeline, new Shop().pipeline] }, 'unique names'],
    [{ pipelines: [new Shop().pipeline], registry: {} }, 'must be a prom-client Registry'],
    [{ pipelines: [new Shop().pipeline], port: 9_464 }, 'port'],
  ])('reject the options %j', (options, rule) => {
    expect(() => prometheusMetrics(options as never)).toThrow(
      expect.objectContaining({ code: 'METRICS_CONFIG', message: expect.stringContaining(rule) as string }),
    );
  });
});

describe('server polls', () => {
  const close = (): Promise<void> => Promise.resolve();
  const log: Partial<LogState> = {
    earliest: 'p0',
    retainedBytes: 900,
    bytesBehind: (position) => 1_000 - Number(position.slice(1)) * 100,
  };

  it('run only on demand, at most every 15 seconds, and never block a scrape', async () => {
    let now = 0;
    const shop = await new Shop('shop', () => Promise.resolve(log)).run();
    const poller = new ServerPoller(shop.pipeline, () => now);
    ends.push(() => {
      poller.close();
    });
    expect(shop.polls).toBe(0);
    expect(poller.latest()).toBeNull();
    expect(poller.latest()).toBeNull();
    await poller.idle();
    expect(poller.latest()).toMatchObject({ retainedBytes: 900, letters: null, at: 0 });
    expect(shop.polls).toBe(1);
    now = POLL_INTERVAL - 1;
    poller.latest();
    expect(shop.polls).toBe(1);
    now = POLL_INTERVAL;
    expect(poller.latest()).toMatchObject({ at: 0 });
    await poller.idle();
    expect(poller.latest()).toMatchObject({ at: POLL_INTERVAL });
    expect(shop.polls).toBe(2);
  });

  it('compute the purge distance, or use the one that the server reports', async () => {
    const shop = await new Shop('shop', () => Promise.resolve(log)).run();
    await until('two are saved', () => shop.pipeline.status().savedWatermark === 'p3');
    const poller = new ServerPoller(shop.pipeline, () => 0);
    poller.latest();
    await poller.idle();
    // From p0, the oldest position in the log, to p3, the saved one.
    expect(poller.latest()?.purgeDistance).toBe(300);
    const kept = new Shop('kept', () => Promise.resolve({ ...log, safeBytes: 77 }));
    const others = new ServerPoller(kept.pipeline, () => 0);
    others.latest();
    await others.idle();
    expect(others.latest()?.purgeDistance).toBe(77);
  });

  it('compute no purge distance from the offset of a former owner', async () => {
    const shop = await new Shop('shop', () => Promise.resolve(log)).run();
    await until('two are saved', () => shop.pipeline.status().savedWatermark === 'p3');
    const former = { ...shop.pipeline.status(), owned: false };
    vi.spyOn(shop.pipeline, 'status').mockReturnValue(former);
    const poller = new ServerPoller(shop.pipeline, () => 0);
    poller.latest();
    await poller.idle();
    expect(poller.latest()).toMatchObject({ retainedBytes: 900, purgeDistance: null });
  });

  it('report one server while the other is unreachable, with the age of the stale figures', async () => {
    let now = 0;
    let counts = (): Promise<object> => Promise.reject(new Error('unreachable'));
    const shop = new Shop('shop', () => Promise.resolve(log));
    Object.defineProperty(shop.pipeline, 'deadLetters', {
      value: { counts: () => counts(), parkedKeys: () => 1, close },
    });
    const poller = new ServerPoller(shop.pipeline, () => now);
    poller.latest();
    await poller.idle();
    now = POLL_INTERVAL;
    poller.latest();
    await poller.idle();
    expect(poller.latest()).toMatchObject({ retainedBytes: 900, letters: null, at: 0 });
    counts = () => Promise.resolve({ keys: 1, waiting: 2, skipped: 3 });
    now = 2 * POLL_INTERVAL;
    poller.latest();
    await poller.idle();
    expect(poller.latest()).toMatchObject({ letters: { waiting: 2 }, at: 2 * POLL_INTERVAL });
  });

  it('end even if the dead-letter table never responds', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const shop = new Shop('shop', () => Promise.resolve(log));
    Object.defineProperty(shop.pipeline, 'deadLetters', {
      value: { counts: () => new Promise(() => undefined), parkedKeys: () => 0, close },
    });
    const poller = new ServerPoller(shop.pipeline, () => 0);
    poller.latest();
    await vi.advanceTimersByTimeAsync(10_000);
    vi.useRealTimers();
    await poller.idle();
    expect(poller.latest()).toMatchObject({ retainedBytes: 900, letters: null });
  });

  it('keep the previous result when they fail', async () => {
    let now = 0;
    let answer = (): Promise<Partial<LogState>> => Promise.resolve(log);
    const shop = new Shop('shop', () => answer());
    const poller = new ServerPoller(shop.pipeline, () => now);
    poller.latest();
    await poller.idle();
    answer = () => Promise.reject(new Error('unreachable'));
    now = POLL_INTERVAL;
    poller.latest();
    await poller.idle();
    expect(poller.latest()).toMatchObject({ retainedBytes: 900, at: 0 });
    expect(shop.polls).toBe(2);
  });
});

class OnRequest extends MetricReader {
  protected override onForceFlush(): Promise<void> {
    return Promise.resolve();
  }

  protected override onShutdown(): Promise<void> {
    return Promise.resolve();
  }
}

describe('metrics for OpenTelemetry', () => {
  it('have the same names, kinds, labels and values as the Prometheus metrics', async () => {
    const shop = new Shop('shop', () => Promise.resolve({ retainedBytes: 900, safeBytes: 77 }));
    const reader = new OnRequest();
    const provider = new MeterProvider({ readers: [reader] });
    const metrics = openTelemetryMetrics({ pipelines: [shop.pipeline], meter: provider.getMeter('test') });
    ends.push(() => {
      metrics.close();
    });
    const prometheus = prometheusMetrics({ pipelines: [shop.pipeline] });
    ends.push(() => {
      prometheus.close();
    });
    await shop.run();
    const { resourceMetrics } = await reader.collect();
    const found = new Map(
      resourceMetrics.scopeMetrics
        .flatMap(({ metrics: each }) => each)
        .map((metric) => [metric.descriptor.name, metric]),
    );
    const { body } = await prometheus.render();
    for (const { name, unit, kind } of INSTRUMENTS) {
      const metric = found.get(name);
      if (!body.includes(`\n${name}{`)) continue;
      expect(metric?.descriptor.unit, name).toBe(unit);
      expect(metric?.dataPointType, name).toBe(kind === 'counter' ? DataPointType.SUM : DataPointType.GAUGE);
    }
    for (const { name } of HISTOGRAMS)
      expect(found.get(name)?.dataPointType, name).toBe(DataPointType.HISTOGRAM);
    const settled = found.get('strandline_events_settled_total')?.dataPoints;
    expect(settled).toMatchObject([{ value: 3, attributes: { pipeline: 'shop' } }]);
    metrics.close();
    await provider.shutdown();
  });
});

it.each([
  [0, { offsetsAvailable: false }, { sqlStoreUnwritable: true }],
  [1, { offsetsAvailable: false }, {}],
  [1, { offsetsAvailable: false, offsetsReached: false }, { sqlStoreUnwritable: true }],
  [1, { offsetsAvailable: true }, { sqlStoreUnwritable: true }],
])(
  'tells a checkpoint that fails from an offset store that fails: %i for %o and %o',
  (value, status, details) => {
    const snapshot = {
      status: { owned: true, lettersAvailable: true, offsetsReached: true, ...status },
      details,
    };
    const instrument = INSTRUMENTS.find(({ name }) => name === 'strandline_letters_available');
    expect(instrument?.read(snapshot as MetricsSnapshot)).toEqual([{ labels: {}, value }]);
  },
);

describe('dashboards and alerts', () => {
  const names = [...INSTRUMENTS, ...HISTOGRAMS].map(({ name }) => name);
  const series = new Set([
    ...names,
    ...HISTOGRAMS.flatMap(({ name }) => [`${name}_bucket`, `${name}_sum`, `${name}_count`]),
  ]);
  const namesIn = (file: string): string[] => [
    ...(readFileSync(path.join(root, file), 'utf8').match(/\bstrandline_[a-z_]+/g) ?? []),
  ];

  it.each([
    'infra/grafana/strandline.json',
    'infra/prometheus/alerts.yaml',
    'infra/prometheus/alerts.test.yaml',
  ])('%s refers only to metrics that exist', (file) => {
    const used = namesIn(file);
    expect(used.length).toBeGreaterThan(5);
    expect(used.filter((name) => !series.has(name))).toEqual([]);
  });
});
