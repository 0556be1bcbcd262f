import {
  WITHOUT_STORE,
  Executor,
  NO_CONTROLS,
  type BookmarkStore,
  type CommitResult,
  type Controls,
  type ControlStore,
  type InstanceStore,
  type InstanceReport,
  type Logger,
  type Offset,
  type OffsetStore,
  type OutboxEvent,
  type ReplacedOffset,
  type RetryPolicy,
  type Source,
} from '@strandline/core';
import { expect } from 'vitest';
import { configure } from '../../src/configure.js';
import type { PipelineConfig } from '../../src/config/config.js';
import type { PipelineOptions } from '../../src/config/options.js';

/** The n-th position of a test log. Positions do not sort as text: `p10` precedes `p9`. */
export function position(n: number): string {
  return `p${String(n)}`;
}

export function compare(a: string, b: string): number {
  return Number(a.slice(1)) - Number(b.slice(1));
}

export function event(key: string, n: number, bytes = 1): OutboxEvent {
  return {
    id: String(n),
    key,
    type: null,
    payload: null,
    payloadText: null,
    payloadFormat: 'json',
    headers: {},
    headersText: null,
    columns: {},
    position: position(n),
    table: 'public.outbox',
    transaction: { id: String(n), ordinal: 1, commitTime: '2026-01-01T00:00:00.000000Z' },
    bytes,
  };
}

/** One event for each character of `keys`, which is its key, numbered from `first`. */
export function events(keys: string, first = 1, bytes = 1): OutboxEvent[] {
  return Array.from({ length: keys.length }, (_, i) => event(keys.charAt(i), first + i, bytes));
}

export function keysOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, n) => `${prefix}${String(n)}`);
}

/** Doubles from 10 ms, without jitter or a limit on attempts. */
export const STEADY: RetryPolicy = {
  attempts: Infinity,
  maxElapsed: Infinity,
  initialDelay: 10,
  maxDelay: 1_000,
  factor: 2,
  jitter: 'none',
};

/** A backoff that no test outlasts. */
export const LONG_BACKOFF: RetryPolicy = { ...STEADY, initialDelay: 3_600_000, maxDelay: 3_600_000 };

export function offsetAt(n: number, overrides: Partial<Offset> = {}): Offset {
  return {
    identity: { system: '7301' },
    watermark: position(n),
    completed: [],
    epoch: 3,
    revision: 40,
    savedAt: '2026-01-01T00:00:00.000Z',
    ...overrides,
  };
}

export interface LogLine {
  readonly level: 'debug' | 'info' | 'warn' | 'error';
  readonly fields: Record<string, unknown>;
  readonly message: string;
}

export function recordingLog(): {
  readonly log: Logger;
  readonly lines: LogLine[];
  matching(text: string): LogLine[];
} {
  const lines: LogLine[] = [];
  const logger = (bound: Record<string, unknown>): Logger => {
    const write =
      (level: LogLine['level']) =>
      (fields: object, message: string): void => {
        lines.push({ level, fields: { ...bound, ...fields }, message });
      };
    return {
      debug: write('debug'),
      info: write('info'),
      warn: write('warn'),
      error: write('error'),
      child: (fields) => logger({ ...bound, ...fields }),
    };
  };
  return {
    log: logger({}),
    lines,
    matching: (text) => lines.filter(({ message }) => message.includes(text)),
  };
}

/** An instance register that records every report, and expires none. */
export class FakeInstances implements InstanceStore {
  /** Oldest first. */
  readonly reports: InstanceReport[] = [];
  readonly ttls: number[] = [];
  readonly left: string[] = [];
  /** The result of `report` and `leave`. */
  answer: () => Promise<void> = () => Promise.resolve();

  report(_pipeline: string, report: InstanceReport, ttl: number): Promise<void> {
    this.reports.push(report);
    this.ttls.push(ttl);
    return this.answer();
  }

  leave(_pipeline: string, id: string): Promise<void> {
    this.left.push(id);
    return this.answer();
  }

  list(): Promise<readonly InstanceReport[]> {
    return Promise.resolve(this.reports.filter(({ id }) => !this.left.includes(id)));
  }

  get states(): string[] {
    return this.reports.map(({ state }) => state);
  }
}

const noBookmarks: BookmarkStore = {
  list: () => Promise.resolve([]),
  get: () => Promise.resolve(null),
  create: () => Promise.reject(new Error('this test makes no bookmark')),
  delete: () => Promise.resolve(false),
};

export class FakeControls implements ControlStore {
  controls: Controls = NO_CONTROLS;
  /** The number of calls of `newer`. */
  polls = 0;
  /** Awaited at the start of each call. */
  before: () => Promise<void> = () => Promise.resolve();

  /** The holds of rebuilds through a named handler have a record of their own. */
  #named: FakeControls | null = null;

  async load(pipeline = ''): Promise<Controls> {
    if (pipeline.endsWith('#replay')) return (this.#named ??= new FakeControls()).load();
    await this.before();
    return this.controls;
  }

  async newer(pipeline: string, revision: number): Promise<Controls | null> {
    if (pipeline.endsWith('#replay')) return (this.#named ??= new FakeControls()).newer('', revision);
    this.polls += 1;
    await this.before();
    return this.controls.revision === revision ? null : this.controls;
  }

  async change(
    pipeline: string,
    read: Controls,
    by: Pick<Controls, 'paused' | 'held'>,
  ): Promise<Controls | null> {
    if (pipeline.endsWith('#replay')) return (this.#named ??= new FakeControls()).change('', read, by);
    await this.before();
    if (this.controls.revision !== read.revision) return null;
    this.controls = { ...by, revision: read.revision + 1 };
    return this.controls;
  }
}

/** A store of one offset, whose commit results the test decides. */
export class FakeStore implements OffsetStore {
  readonly name = 'fake';
  readonly instances = new FakeInstances();
  readonly bookmarks = noBookmarks;
  readonly controls = new FakeControls();
  /** Every attempted commit, oldest first. */
  readonly commits: Offset[] = [];
  /** The highest number of concurrent commits. */
  mostAtOnce = 0;
  closed = 0;
  saved: Offset | null = null;
  /** Decides the result of a commit. */
  answer: (offset: Offset) => CommitResult | Promise<CommitResult> = () => 'saved';
  #inProgress = 0;

  load(): Promise<Offset | null> {
    return Promise.resolve(this.saved);
  }

  claim(_pipeline: string, seed: Pick<Offset, 'identity' | 'watermark'>): Promise<Offset> {
    const epoch = (this.saved?.epoch ?? 0) + 1;
    this.saved =
      this.saved === null ? offsetAt(0, { ...seed, epoch, revision: 0 }) : { ...this.saved, epoch };
    return Promise.resolve(this.saved);
  }

  async commit(_pipeline: string, offset: Offset): Promise<CommitResult> {
    this.commits.push(offset);
    this.#inProgress += 1;
    this.mostAtOnce = Math.max(this.mostAtOnce, this.#inProgress);
    try {
      const result = await this.answer(offset);
      if (result === 'saved' || result === 'restored') this.saved = offset;
      return result;
    } finally {
      this.#inProgress -= 1;
    }
  }

  replace: OffsetStore['replace'] = () => Promise.reject(new Error('this test replaces no offset'));

  replaced(): Promise<ReplacedOffset | null> {
    return Promise.resolve(null);
  }

  list: OffsetStore['list'] = () =>
    Promise.resolve(this.saved === null ? [] : [{ pipeline: 'test', offset: this.saved }]);

  close(): Promise<void> {
    this.closed += 1;
    return Promise.resolve();
  }

  get last(): Offset {
    const last = this.commits.at(-1);
    if (last === undefined) throw new Error('nothing was committed');
    return last;
  }
}

/** A source for configs whose source is not used. */
export const noSource: Source = {
  ...{ [WITHOUT_STORE]: true },
  name: 'none',
  open: () => Promise.reject(new Error('this test opens no source')),
  reader: () => Promise.reject(new Error('this test opens no reader')),
  inspect: () => Promise.reject(new Error('this test inspects no source')),
};

/** The dispatcher never yields, so that a pause of the process cannot change the order of a test's steps. */
export function pipelineConfig(overrides: Partial<PipelineOptions> = {}): PipelineConfig {
  const config = configure({
    name: 'shop',
    source: noSource,
    offsets: new FakeStore(),
    retry: STEADY,
    log: recordingLog().log,
    handle: () => undefined,
    ...overrides,
  });
  return { ...config, dispatchSlice: Infinity };
}

export function executorFor(config: PipelineConfig, start = 0): Executor {
  return new Executor({
    start: position(start),
    concurrency: config.concurrency,
    batch: config.batch?.max ?? 1,
    retry: config.retry,
    random: () => 0.5,
  });
}

/** A promise that the test settles. */
export interface Gate<T = void> {
  readonly promise: Promise<T>;
  open(value: T): void;
  fail(error: unknown): void;
}

export function gate<T = void>(): Gate<T> {
  let open: (value: T) => void = () => undefined;
  let fail: (error: unknown) => void = () => undefined;
  const promise = new Promise<T>((onOpen, onFail) => {
    open = onOpen;
    fail = onFail;
  });
  return {
    promise,
    open: (value) => {
      open(value);
    },
    fail: (error) => {
      fail(error);
    },
  };
}

/** Resolves after one iteration of the event loop. */
export function eventLoopTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Yields to the event loop until the condition holds. Fails after five seconds. */
export async function until(what: string, condition: () => boolean): Promise<void> {
  const giveUpAt = performance.now() + 5_000;
  while (!condition()) {
    if (performance.now() > giveUpAt) expect.fail(`timed out waiting until ${what}`);
    await eventLoopTurn();
  }
}
