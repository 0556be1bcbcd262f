import type { Logger } from '@strandline/core';
import { listen, type Pipeline, type Timing } from '@strandline/pipeline';
import { Latencies, type Quantiles } from './latencies.js';

/** One sample a second for 15 minutes takes about 200 kB per pipeline. */
const SAMPLE_INTERVAL = 1_000;
const MAX_SAMPLES = 900;

/** A pipeline's metrics for one second. Unknown values are null. */
export interface Sample {
  /** When that second ended, in milliseconds since 1970. */
  readonly at: number;
  /** Rates per second: new events read from the log, settled events, and failed handler calls that will be retried. */
  readonly admitted: number;
  readonly settled: number;
  readonly retries: number;
  /** Rates per second: events whose handler succeeded, and events that were parked or skipped. */
  readonly succeeded: number;
  readonly parked: number;
  /** The number of unsettled events, and the fraction of the window that they use, from 0 to 1. */
  readonly unsettled: number;
  readonly window: number;
  /** See `PipelineStatus`. */
  readonly storedEvents?: number | undefined;
  /** Bytes of log not yet read. */
  readonly lagBytes: number | null;
  /** Seconds since the oldest of those events was committed. */
  readonly oldestAge: number | null;
  /** Commit-to-handler latency and handler duration, in seconds, of the calls that were timed in this second. */
  readonly sinceCommit: Quantiles | null;
  readonly handler: Quantiles | null;
}

export type Sampled = Pick<Pipeline, 'name' | 'details' | 'totals' | 'status'>;

interface Counters {
  readonly at: number;
  readonly admitted: number;
  readonly settled: number;
  readonly retries: number;
  readonly succeeded: number;
  readonly parked: number;
}

class PipelineHistory {
  readonly samples: Sample[] = [];
  readonly sinceCommit = new Latencies();
  readonly handler = new Latencies();
  readonly #pipeline: Sampled;
  #before: Counters;

  constructor(pipeline: Sampled) {
    this.#pipeline = pipeline;
    this.#before = this.#count();
  }

  record({ duration, sinceCommit }: Timing): void {
    this.handler.add(duration);
    if (sinceCommit !== null) this.sinceCommit.add(sinceCommit);
  }

  take(): void {
    const before = this.#before;
    const now = this.#count();
    this.#before = now;
    const span = Math.max(1, now.at - before.at) / 1_000;
    const per = (name: Exclude<keyof Counters, 'at'>): number =>
      Math.round(((now[name] - before[name]) / span) * 10) / 10;
    const { unsettled, storedEvents = 0, bytes, source, oldest } = this.#pipeline.details();
    const { window, owned } = this.#pipeline.status();
    // Another process may be delivering, so zeros would be wrong.
    if (!owned) return;
    this.samples.push({
      at: Date.now(),
      admitted: per('admitted'),
      settled: per('settled'),
      retries: per('retries'),
      succeeded: per('succeeded'),
      parked: per('parked'),
      unsettled,
      storedEvents,
      window: Math.round(Math.max(unsettled / window.events, bytes / window.bytes) * 1_000) / 1_000,
      lagBytes: source?.lagBytes ?? null,
      oldestAge: oldest?.age ?? null,
      sinceCommit: this.sinceCommit.take(),
      handler: this.handler.take(),
    });
    if (this.samples.length > MAX_SAMPLES) this.samples.shift();
  }

  #count(): Counters {
    const { admitted, settled, retries, succeeded, lettersStored } = this.#pipeline.totals();
    const stored = Object.values(lettersStored).reduce((sum, count) => sum + count, 0);
    const parked = stored - lettersStored.overflow;
    return { at: performance.now(), admitted, settled, retries, succeeded, parked };
  }
}

/**
 * Samples each pipeline once a second and keeps 15 minutes, so that a newly opened console can show the recent past.
 */
export class SampleHistory {
  readonly #pipelines: readonly Sampled[];
  readonly #log: Logger;
  #histories: ReadonlyMap<string, PipelineHistory> = new Map();
  #timer: NodeJS.Timeout | undefined;
  #unsubscribe: (() => void) | undefined;

  constructor(pipelines: readonly Sampled[], log: Logger) {
    this.#pipelines = pipelines;
    this.#log = log;
  }

  start(): void {
    this.#histories = new Map(
      this.#pipelines.map((pipeline) => [pipeline.name, new PipelineHistory(pipeline)]),
    );
    this.#unsubscribe = listen('strandline:turn:timed', (timing) => {
      if (timing.kind === 'live') this.#histories.get(timing.pipeline)?.record(timing);
    });
    this.#timer = setInterval(() => {
      this.#take();
    }, SAMPLE_INTERVAL).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
  }

  /** A failed sample is logged and skipped, because monitoring must not crash the process. */
  #take(): void {
    for (const [pipeline, history] of this.#histories) {
      try {
        history.take();
      } catch (error) {
        this.#log.error({ err: error, pipeline }, 'cannot sample the pipeline for the console charts');
      }
    }
  }

  /** Oldest first. */
  of(pipeline: string): readonly Sample[] {
    return this.#histories.get(pipeline)?.samples ?? [];
  }
}
