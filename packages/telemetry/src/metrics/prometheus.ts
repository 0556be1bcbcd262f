import type { Pipeline } from '@strandline/pipeline';
import { Counter, Gauge, Histogram, Registry } from '@prometheus-io/client';
import {
  COMMIT_DURATION,
  COMMIT_TO_HANDLER,
  HANDLER_DURATION,
  HISTOGRAMS,
  recordTimes,
  type HistogramSpec,
} from './histograms.js';
import type { Instrument } from './instrument.js';
import { INSTRUMENTS } from './instruments.js';
import { Snapshots } from './snapshots.js';
import { parsePrometheusOptions } from './options.js';

/** What the registries of `@prometheus-io/client` and of its predecessor, `prom-client`, have in common. */
interface AnyRegistry {
  registerMetric(metric: never): void;
  metrics(): Promise<string>;
}

type WithRegistry<T, R> = Omit<T, 'registry'> & { readonly registry: R };

export interface PrometheusMetricsOptions {
  /** The pipelines to measure. Each name becomes the label `pipeline`. */
  readonly pipelines: readonly Pipeline[];
  /** The registry to add the metrics to, of `@prometheus-io/client` or `prom-client`. Default: a new one of `@prometheus-io/client`. */
  readonly registry?: Registry;
}

export interface PrometheusMetrics {
  readonly registry: Registry;
  /** Renders all metrics of the registry for a scrape. Never waits for a database. */
  render(): Promise<{ readonly contentType: string; readonly body: string }>;
  /** Stops recording and removes the metrics from the registry. Safe to call more than once. */
  close(): void;
}

/**
 * Exposes pipeline metrics to Prometheus. Most values are read at scrape time. Call it before starting the
 * pipelines, so that the histograms record every duration. Throws `METRICS_CONFIG` for invalid options.
 */
export function prometheusMetrics<R extends AnyRegistry = Registry>(
  options: WithRegistry<PrometheusMetricsOptions, R>,
): WithRegistry<PrometheusMetrics, R>;
/** The same, with a new registry if none is given. */
export function prometheusMetrics(options: PrometheusMetricsOptions): PrometheusMetrics;
export function prometheusMetrics(options: object): PrometheusMetrics {
  const { pipelines, registry = new Registry() } = parsePrometheusOptions(options);
  const snapshots = new Snapshots(pipelines);
  for (const instrument of INSTRUMENTS) register(instrument, snapshots, registry);
  const end = recordInto(pipelines, registry);
  return {
    registry,
    render: async () => ({ contentType: registry.contentType, body: await registry.metrics() }),
    close: () => {
      end();
      snapshots.close();
      for (const { name } of [...INSTRUMENTS, ...HISTOGRAMS]) registry.removeSingleMetric(name);
    },
  };
}

function register(
  { name, help, labels, kind, read }: Instrument,
  snapshots: Snapshots,
  registry: Registry,
): void {
  const common = { name, help, labelNames: ['pipeline', ...labels], registers: [registry] };
  const each = (take: (labels: Record<string, string>, value: number) => void): void => {
    for (const snapshot of snapshots.take())
      for (const sample of read(snapshot))
        take({ pipeline: snapshot.status.name, ...sample.labels }, sample.value);
  };
  // Reset at every scrape, so that a value that has become unknown disappears.
  if (kind === 'counter') {
    new Counter({
      ...common,
      collect() {
        this.reset();
        each((of, value) => {
          this.inc(of, value);
        });
      },
    });
  } else {
    new Gauge({
      ...common,
      collect() {
        this.reset();
        each((of, value) => {
          this.set(of, value);
        });
      },
    });
  }
}

function recordInto(pipelines: readonly Pipeline[], registry: Registry): () => void {
  const handlerDuration = histogram(HANDLER_DURATION, registry);
  const commitToHandler = histogram(COMMIT_TO_HANDLER, registry);
  const commitDuration = histogram(COMMIT_DURATION, registry);
  return recordTimes(pipelines, {
    handlerDuration: (pipeline, kind, seconds) => {
      handlerDuration.observe({ pipeline, kind }, seconds);
    },
    commitToHandler: (pipeline, seconds) => {
      commitToHandler.observe({ pipeline }, seconds);
    },
    commitDuration: (pipeline, seconds) => {
      commitDuration.observe({ pipeline }, seconds);
    },
  });
}

function histogram({ name, help, labels, buckets }: HistogramSpec, registry: Registry): Histogram<string> {
  return new Histogram({
    name,
    help,
    labelNames: ['pipeline', ...labels],
    buckets: [...buckets],
    registers: [registry],
  });
}
