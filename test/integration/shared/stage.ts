import { inspect } from 'node:util';
import type { Offset } from '@strandline/core';
import { offsetName, TestLog, waitUntil } from '@strandline/test-kit';
import {
  memoryOffsets,
  StrandlineError,
  type OffsetStore,
  type OutboxEvent,
  type Pipeline,
} from 'strandline';
import { expect } from 'vitest';

/**
 * The pipelines of one test. They share an offset store and a log, as the processes of a service do, and those that still
 * run are stopped at the end. A subclass says how one is defined, from the arguments `Args`.
 */
export abstract class Stage<Args extends unknown[]> implements AsyncDisposable {
  readonly storage = new Map<string, Offset>();
  readonly log: TestLog = new TestLog();
  /** The events that `record` was called with, from all pipelines. */
  readonly handled: OutboxEvent[] = [];
  readonly record = (event: OutboxEvent): void => void this.handled.push(event);
  protected readonly pipelines: Pipeline[] = [];
  readonly #owned: AsyncDisposable | undefined;

  /** @param owned disposed of after the pipelines have stopped */
  constructor(owned?: AsyncDisposable) {
    this.#owned = owned;
  }

  /** A pipeline that is not started yet. */
  abstract define(...args: Args): Pipeline;

  /** The options that all pipelines share. */
  get shared(): { readonly offsets: OffsetStore; readonly log: TestLog } {
    return { offsets: memoryOffsets({ storage: this.storage }), log: this.log };
  }

  /** The offset of a pipeline or replay, whatever the scope of its stored name. */
  savedOffset(name: string): Offset | undefined {
    return this.storage.get(offsetName(this.storage.keys(), name));
  }

  /** Stops it at the end of the test. */
  keep(pipeline: Pipeline): Pipeline {
    // A test that expects a failure awaits it. In the others, the missing events show it.
    pipeline.finished.catch(() => undefined);
    this.pipelines.push(pipeline);
    return pipeline;
  }

  async start(...args: Args): Promise<Pipeline> {
    const pipeline = this.define(...args);
    await pipeline.start();
    return pipeline;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.pipelines.map((pipeline) => pipeline.stop()));
    await this.#owned?.[Symbol.asyncDispose]();
  }
}

/** A stage on one database, whose tests check the ids that were handled and the errors that stop a pipeline. */
export abstract class DatabaseStage<Args extends unknown[]> extends Stage<Args> {
  readonly #url: string;

  constructor(url: string, owned?: AsyncDisposable) {
    super(owned);
    this.#url = url;
  }

  get ids(): string[] {
    return this.handled.map(({ id }) => id);
  }

  /** Waits for this many events, or for the events with these ids. */
  async untilHandled(expected: number | readonly string[]): Promise<void> {
    const count = typeof expected === 'number' ? expected : expected.length;
    await waitUntil(`${String(count)} events are handled`, () => {
      if (typeof expected === 'number') return this.handled.length >= expected;
      const handled = new Set(this.ids);
      return expected.every((id) => handled.has(id));
    }).catch((error: unknown) => {
      const states = this.pipelines.map((pipeline) => pipeline.status().state).join(', ');
      throw new Error(`${String(error)} There were ${String(this.handled.length)}; pipelines: ${states}.`);
    });
  }

  /** Stops a pipeline that has not failed. */
  async stop(pipeline: Pipeline): Promise<void> {
    await pipeline.stop();
    expect(pipeline.status().state).toBe('stopped');
  }

  /** The error that `start()` rejects with, checked by `explained`. */
  refusal(pipeline: Pipeline): Promise<StrandlineError> {
    return this.#explained(pipeline, pipeline.start());
  }

  /** The same for a pipeline that fails after it has started. */
  failure(pipeline: Pipeline): Promise<StrandlineError> {
    return this.#explained(pipeline, pipeline.finished);
  }

  async #explained(pipeline: Pipeline, outcome: Promise<unknown>): Promise<StrandlineError> {
    const error = await outcome.then(
      () => expect.fail('there was no error'),
      (reason: unknown) => reason,
    );
    expect(pipeline.status().state).toBe('failed');
    return explained(error, this.log, this.#url);
  }
}

/** Checks that the message ends with the remedy, and that neither the error nor the log has the URL or its password. */
export function explained(error: unknown, log: TestLog, url: string): StrandlineError {
  if (!(error instanceof StrandlineError)) throw new Error(`not explained: ${inspect(error)}`);
  expect(error.remedy.length).toBeGreaterThan(20);
  expect(error.message.endsWith(error.remedy)).toBe(true);
  const written = inspect(error, { depth: 12, showHidden: true }) + inspect(log.lines, { depth: 12 });
  for (const secret of [url, decodeURIComponent(new URL(url).password)])
    if (secret !== '') expect(written).not.toContain(secret);
  return error as StrandlineError;
}
