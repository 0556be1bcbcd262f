import type { BatchContext, Offset, OutboxEvent } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { expect, vi } from 'vitest';
import { MemorySqlStore } from '../../../../test/kit/src/memory-sql-store.js';
import { definePipeline, type Pipeline } from '../../src/index.js';
import type {
  AnyPipelineOptions,
  BatchPipelineOptions,
  PipelineOptions,
} from '../../../delivery/src/config/options.js';
import { event, recordingLog } from '../../../delivery/test/helpers/fixtures.js';
import { TableSource } from '../../../delivery/test/helpers/table-source.js';

export type Options = Partial<Omit<BatchPipelineOptions, 'handle' | 'threads'>> & {
  readonly handle?: BatchPipelineOptions['handle'] | PipelineOptions['handle'] | URL;
  readonly threads?: number;
};

/** One handler call. Events are named by their key and their number within it, such as `a2`. */
export interface Call {
  readonly names: readonly string[];
  readonly keys: readonly string[];
  readonly attempt: number;
  readonly at: number;
}

export type Behaviour = (
  call: Call,
  ctx: BatchContext,
  fail: (name: string, error: Error) => void,
) => unknown;

export interface Row {
  readonly name: string;
  readonly key: string;
  readonly type: string;
}

export const PIPELINE = 'shop';
/** The name of an event that an origin needs for its own purposes. It always succeeds and is not recorded. */
export const FILLER = 'filler';

/** Milliseconds of the manual clock. */
const STEP = 50;
const DEADLINE = 30_000;
/** The reports of a crashed process have expired by then. */
const RESTART = 60_000;

const realTimeout = setTimeout;

export function nameOf({ columns }: OutboxEvent): string {
  return String(columns['name']);
}

/** The log and stores of one test, its current process, and a record of the handler's calls. It needs fake timers. */
export class OriginHarness {
  readonly source = new TableSource();
  readonly store = new MemorySqlStore(() => Date.now());
  readonly logs = recordingLog();
  readonly calls: Call[] = [];
  /** The events that have succeeded, in that order. */
  readonly handled: OutboxEvent[] = [];
  /** Keys that had two calls at once. */
  readonly overlaps: string[] = [];
  mostAtOnce = 0;
  crashes = 0;
  /** The error that has ended the delivery. */
  error: unknown = null;
  /** Starts the next process after a crash. */
  restart: () => void = () => undefined;
  readonly #storage = new Map<string, Offset>();
  readonly #stored = new Set<string>();
  readonly #running = new Set<Call>();
  #pipeline: Pipeline | null = null;
  #hasCrashed = false;
  /** Threads run in real time, which the manual clock does not measure. */
  #hasThreads = false;
  #rows = 0;

  get pipeline(): Pipeline {
    if (this.#pipeline === null) throw new Error('no pipeline is defined');
    return this.#pipeline;
  }

  eventsOf(rows: readonly Row[]): OutboxEvent[] {
    return rows.map(({ name, key, type }) => ({ ...event(key, (this.#rows += 1)), type, columns: { name } }));
  }

  /** Defines the pipeline in a new process. */
  define(options: Options = {}): Pipeline {
    this.#hasThreads = options.threads !== undefined;
    const store = this.store.store({ state: true });
    const park: typeof store.park = (fence, key, deadLetters, ...rest) => {
      for (const one of deadLetters) this.#stored.add(one.event.id);
      return store.park(fence, key, deadLetters, ...rest);
    };
    this.#pipeline = definePipeline({
      name: PIPELINE,
      source: this.source,
      offsets: memoryOffsets({ storage: this.#storage }),
      deadLetters: { ...store, park },
      log: this.logs.log,
      drainTimeout: 1_000,
      handle: () => undefined,
      ...options,
    } as unknown as AnyPipelineOptions);
    return this.#pipeline;
  }

  /** Advances the clock until the work has ended. */
  async finish(work: Promise<unknown>): Promise<void> {
    let hasEnded = false;
    await Promise.all([work.finally(() => (hasEnded = true)), this.until(() => hasEnded, Infinity)]);
  }

  /** A handler of events or batches that records its calls. */
  handler(
    behave: Behaviour = () => undefined,
  ): (input: OutboxEvent | readonly OutboxEvent[], ctx: Parameters<PipelineOptions['handle']>[1]) => unknown {
    return async (input, context) => {
      const ctx = context as BatchContext;
      const events = [input].flat().filter((one) => nameOf(one) !== FILLER);
      if (this.#hasCrashed) await never();
      if (events.length === 0) return;
      const call = this.#begin(events, ctx.attempt);
      const failed = new Set<OutboxEvent>();
      try {
        await behave(call, ctx, (name, error) => {
          const culprit = events.find((one) => nameOf(one) === name);
          if (culprit === undefined) return;
          ctx.fail(culprit, error);
          for (const one of events.slice(events.indexOf(culprit)))
            if (one.key === culprit.key) failed.add(one);
        });
        this.handled.push(...events.filter((one) => !failed.has(one)));
      } finally {
        this.#running.delete(call);
      }
    };
  }

  /** Ends the process from a handler. */
  crash(): Promise<never> {
    this.#hasCrashed = true;
    return never();
  }

  callsOf(name: string): Call[] {
    return this.calls.filter(({ names }) => names.includes(name));
  }

  /** The names of the dead letters in a state. */
  deadLetters(state: 'waiting' | 'skipped'): string[] {
    const stored = this.store.letters.all(PIPELINE).filter((one) => one.state === state);
    return stored.map((one) => nameOf(one.event));
  }

  failureOf(name: string): unknown {
    return this.store.letters.all(PIPELINE).find((one) => nameOf(one.event) === name)?.failure?.error;
  }

  wasStored({ id }: OutboxEvent): boolean {
    return this.#stored.has(id);
  }

  async pass(milliseconds: number): Promise<void> {
    const end = Date.now() + milliseconds;
    await this.until(() => Date.now() >= end, Infinity);
  }

  async until(condition: () => boolean, deadline = this.#hasThreads ? Infinity : DEADLINE): Promise<void> {
    for (let waited = 0; !condition(); waited += STEP) {
      if (waited > deadline)
        expect.fail(`${String(condition)} is still false after ${String(this.calls.length)} calls`);
      await vi.advanceTimersByTimeAsync(STEP);
      if (this.#hasThreads) await new Promise((resolve) => realTimeout(resolve, 1));
      if (this.#hasCrashed) this.#replaceProcess();
    }
  }

  #begin(events: readonly OutboxEvent[], attempt: number): Call {
    const keys = [...new Set(events.map(({ key }) => key))];
    const call = { names: events.map(nameOf), keys, attempt, at: Date.now() };
    for (const other of this.#running) this.overlaps.push(...keys.filter((key) => other.keys.includes(key)));
    this.calls.push(call);
    this.#running.add(call);
    this.mostAtOnce = Math.max(this.mostAtOnce, this.#running.size);
    return call;
  }

  /** Without its timers, nothing wakes the old process again. */
  #replaceProcess(): void {
    const now = Date.now() + RESTART;
    vi.useRealTimers();
    vi.useFakeTimers({ now });
    this.#running.clear();
    this.#hasCrashed = false;
    this.crashes += 1;
    this.restart();
  }
}

function never(): Promise<never> {
  return new Promise(() => undefined);
}
