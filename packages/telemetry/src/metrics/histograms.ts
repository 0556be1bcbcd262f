import { listen, type Pipeline } from '@strandline/pipeline';

/** A metric that is recorded for each observation, rather than read at scrape time. */
export interface HistogramSpec {
  readonly name: string;
  readonly unit: 's';
  readonly help: string;
  /** Labels in addition to `pipeline`. */
  readonly labels: readonly string[];
  /** Upper bounds, in seconds. */
  readonly buckets: readonly number[];
}

/** From half a millisecond, the usual time from commit to handler, up to the minutes of a slow handler. */
const BUCKETS = [
  0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300,
];

export const HANDLER_DURATION: HistogramSpec = {
  name: 'strandline_handler_duration_seconds',
  unit: 's',
  labels: ['kind'],
  buckets: BUCKETS,
  help: 'Duration of handler calls by kind (live, letter or replay), whatever their outcome. Sampled: at most two calls per millisecond',
};

export const COMMIT_TO_HANDLER: HistogramSpec = {
  name: 'strandline_commit_to_handler_seconds',
  unit: 's',
  labels: [],
  buckets: BUCKETS,
  help: 'Time from the commit of an event to its first handler call. Sampled; subject to clock skew',
};

export const COMMIT_DURATION: HistogramSpec = {
  name: 'strandline_commit_duration_seconds',
  unit: 's',
  labels: [],
  buckets: BUCKETS,
  help: 'Duration of offset commits, including failed ones',
};

export const HISTOGRAMS: readonly HistogramSpec[] = [HANDLER_DURATION, COMMIT_TO_HANDLER, COMMIT_DURATION];

/** One function for each histogram, called with its labels and a duration in seconds. */
interface Recorders {
  handlerDuration(pipeline: string, kind: string, seconds: number): void;
  commitToHandler(pipeline: string, seconds: number): void;
  commitDuration(pipeline: string, seconds: number): void;
}

/** Subscribes to the timings of these pipelines. Returns a function that unsubscribes. */
export function recordTimes(pipelines: readonly Pipeline[], recorders: Recorders): () => void {
  const names = new Set(pipelines.map(({ name }) => name));
  const ends = [
    listen('strandline:turn:timed', ({ pipeline, kind, duration, sinceCommit }) => {
      if (!names.has(pipeline)) return;
      recorders.handlerDuration(pipeline, kind, duration);
      if (sinceCommit !== null) recorders.commitToHandler(pipeline, sinceCommit);
    }),
    listen('strandline:commit:end', ({ pipeline, replay, duration }) => {
      if (replay === null && names.has(pipeline)) recorders.commitDuration(pipeline, duration);
    }),
  ];
  return () => {
    for (const end of ends) end();
  };
}
