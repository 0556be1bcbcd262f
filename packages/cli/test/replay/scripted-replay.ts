import type {
  Pipeline,
  Replay,
  ReplayOptions,
  ReplayPlan,
  ReplayState,
  ReplaySummary,
} from '@strandline/pipeline';
import { PassThrough } from 'node:stream';
import type { Streams } from '../../src/output/streams.js';

export const SUMMARY: ReplaySummary = {
  name: 'orders-replay',
  mode: 'replay',
  selection: null,
  state: 'completed',
  dryRun: false,
  from: '16/A:0',
  to: '16/B:0',
  complete: true,
  omissions: [],
  tableOrder: null,
  hasHistory: true,
  position: '16/B:0',
  events: 1_200,
  skipped: 0,
  passedOver: 0,
  heldKeys: 0,
  retries: 1,
  progress: 1,
  rate: 310.4,
  remaining: 0,
  duration: 3_870,
  committed: { first: '2026-01-01T00:00:00.123456Z', last: '2026-01-02T10:30:00.000000Z' },
  keys: 3,
  topKeys: [{ name: 'a\u001b[2J', events: 1_000 }],
  topTypes: [{ name: 'paid', events: 200 }],
};

export const PLAN: ReplayPlan = {
  clears: false,
  keys: null,
  leftOut: [],
  omissions: [],
  events: 1_200,
  includesLater: true,
  unfinished: null,
  request: 'digest',
};

/** A pipeline whose dry run ends at once, and whose replay ends when the test says so, or when it is stopped. */
export class ReplayedPipeline {
  readonly resolveKey = (key: string): Promise<string> => Promise.resolve(key);
  readonly name = 'orders';
  asked: ReplayOptions | null = null;
  stopped = 0;
  summary: ReplaySummary = SUMMARY;
  #end: (state: ReplayState) => void = () => undefined;
  #fail: (error: Error) => void = () => undefined;
  #started: () => void = () => undefined;
  readonly started = new Promise<void>((resolve) => {
    this.#started = resolve;
  });

  replay(options: ReplayOptions): Promise<Replay> {
    if (options.dryRun === true) {
      const summary = { ...this.summary, dryRun: true, plan: PLAN };
      return this.#running(Promise.resolve(summary), () => summary);
    }
    this.asked = options;
    const finished = new Promise<ReplaySummary>((resolve, reject) => {
      this.#end = (state) => {
        this.summary = { ...this.summary, state };
        resolve(this.summary);
      };
      this.#fail = (error: Error) => {
        this.summary = { ...this.summary, state: 'failed' };
        reject(error);
      };
    });
    finished.catch(() => undefined);
    this.#started();
    return this.#running(finished, () => this.summary);
  }

  #running(finished: Promise<ReplaySummary>, summary: () => ReplaySummary): Promise<Replay> {
    return Promise.resolve({
      name: 'orders-replay',
      finished,
      status: summary,
      summary,
      stop: () => this.stop(),
      [Symbol.asyncDispose]: () => this.stop(),
    });
  }

  completes(): void {
    this.#end('completed');
  }

  fails(error: Error): void {
    this.#fail(error);
  }

  stop(): Promise<void> {
    this.stopped += 1;
    this.#end('interrupted');
    return Promise.resolve();
  }

  get asPipeline(): Pipeline {
    return this as unknown as Pipeline;
  }
}

/** Captured streams. `typed` is the terminal input; without it, stdin is not a terminal. */
export function keptStreams(typed?: string): { streams: Streams; wrote: { stdout: string; stderr: string } } {
  const wrote = { stdout: '', stderr: '' };
  const stdin = Object.assign(new PassThrough(), { isTTY: typed !== undefined, setRawMode: () => undefined });
  stdin.end(typed ?? '');
  const output = (name: 'stdout' | 'stderr') => {
    const stream = new PassThrough();
    stream.on('data', (text: Buffer) => (wrote[name] += text.toString()));
    return Object.assign(stream, { isTTY: typed !== undefined, columns: 40 });
  };
  return { streams: { stdin, stdout: output('stdout'), stderr: output('stderr') }, wrote };
}
