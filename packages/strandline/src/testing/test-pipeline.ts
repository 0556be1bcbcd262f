import { inspect } from 'node:util';
import { readThrown } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { PipelineError, type Pipeline } from '@strandline/pipeline';
import { startCopy, type Copy } from './pipeline-copy.js';

export interface TestPipelineOptions {
  /** The URL of the test database. Default: that of the pipeline's source. The handler's own clients are not redirected. */
  readonly url?: string | undefined;
  /**
   * Handles nothing until `settled()`, which then delivers all committed events at once, as after an outage. An inbox with
   * `shareTransactions` runs them in shared transactions. Events that the handler writes form the next backlog. Default false.
   */
  readonly backlog?: boolean | undefined;
}

/** A copy of a pipeline, or of several, that runs against a test database. */
export interface TestPipeline extends AsyncDisposable {
  /**
   * Resolves when every event that has committed is handled, including those that the handlers write. Rejects with the handler's
   * error if an event fails three times or permanently, or with an `AggregateError` if that happens in several pipelines.
   *
   * Each call reports one failed key of each pipeline. That key stays blocked, as in production, and is reported again only if
   * it gets further events.
   */
  settled(): Promise<void>;
  /** Stops the copies, and removes their slots, their own publications and their records in an inbox. Idempotent. */
  stop(): Promise<void>;
}

/** Milliseconds. */
const POLL_INTERVAL = 5;

/**
 * Starts a copy of each pipeline that handles the events committed from now on. A copy has a throwaway name and slot, keeps its
 * offset in memory, has no SQL store and never prunes. The given pipelines are not started.
 *
 * Throws `PIPELINE_IDENTITY` if a real pipeline has run in that database, and `PIPELINE_CONFIG` for invalid arguments.
 */
export async function testPipeline(
  pipelines: Pipeline | readonly Pipeline[],
  { url, backlog = false }: TestPipelineOptions = {},
): Promise<TestPipeline> {
  if (typeof backlog !== 'boolean')
    throw new PipelineError(
      'PIPELINE_CONFIG',
      `The option backlog of testPipeline must be a boolean (got ${inspect(backlog)}).`,
      'Pass backlog: true, or leave the option out.',
    );
  const copies: Copy[] = [];
  const stack = new AsyncDisposableStack();
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => (stopped ??= stack.disposeAsync());
  try {
    // An empty list is refused like any other value that is no pipeline.
    const [first, ...others] = [pipelines].flat();
    for (const pipeline of [first, ...others]) copies.push(await startCopy(pipeline, url, backlog, stack));
  } catch (error) {
    await stop().catch(() => undefined);
    throw error;
  }
  const settled = (): Promise<void> => untilSettled(copies);
  // A second call in the middle of a backlog would release only some of the events that the handler is writing.
  return { settled: backlog ? oneAtATime(settled) : settled, stop, [Symbol.asyncDispose]: stop };
}

function oneAtATime(run: () => Promise<void>): () => Promise<void> {
  let latest = Promise.resolve();
  return () => {
    // The caller gets a promise of its own, so that the next call does not hide a rejection that nobody awaits.
    latest = latest.then(run, run);
    return latest.then();
  };
}

/** A handler can write further events, also for another pipeline, so this ends only after a round in which none was handled. */
async function untilSettled(copies: readonly Copy[]): Promise<void> {
  const handled = (): number => copies.reduce((sum, copy) => sum + copy.handled(), 0);
  for (let before = -1; before !== handled();) {
    before = handled();
    const rounds = await Promise.all(copies.map((copy) => copy.beginRound()));
    for (;;) {
      const states = await Promise.all(rounds.map((stateOf) => stateOf()));
      // The other keys and pipelines finish first, or the same event could fail again in the next test.
      if (!states.includes('busy')) await reportFailures(copies);
      if (states.every((state) => state === 'done')) break;
      await pause(POLL_INTERVAL);
    }
  }
}

async function reportFailures(copies: readonly Copy[]): Promise<void> {
  const failures = (await Promise.all(copies.map((copy) => copy.takeFailure()))).filter(
    (one) => one !== null,
  );
  const [first, second] = failures;
  if (first === undefined) return;
  if (second === undefined) throw first.error;
  throw new AggregateError(
    failures.map(({ error }) => error),
    failures.map(({ pipeline, error }) => `${pipeline}: ${readThrown(error).message}`).join('\n'),
  );
}
