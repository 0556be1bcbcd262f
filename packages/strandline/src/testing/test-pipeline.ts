import { randomBytes } from 'node:crypto';
import { inspect } from 'node:util';
import { databaseOf } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  definePipeline,
  internalsOf,
  listen,
  PipelineError,
  type Pipeline,
  type PipelineOptions,
} from '@strandline/pipeline';
import { memoryOffsets } from '@strandline/stores/local';
import { HeldBackEvents } from './backlog.js';
import { SILENT_LOG } from './context.js';
import { withoutStore } from './store-options.js';
import { throwawaySource } from './test-database.js';

export interface TestPipelineOptions {
  /** The URL of the test database. Default: that of the pipeline's source. The handler's own clients are not redirected. */
  readonly url?: string | undefined;
  /**
   * Handles nothing until `settled()`, which then delivers all committed events at once, as after an outage. An inbox with
   * `shareTransactions` runs them in shared transactions. Events that the handler writes form the next backlog. Default false.
   */
  readonly backlog?: boolean | undefined;
}

/** A copy of a pipeline that runs against a test database. */
export interface TestPipeline extends AsyncDisposable {
  /**
   * Resolves when every event that has committed is handled, including those that the handler writes. Rejects with the handler's
   * error if an event fails three times or permanently. Its key then stays blocked, so every later call rejects too.
   */
  settled(): Promise<void>;
  /** Stops the copy, and removes its slot, its own publication and its records in an inbox. Idempotent. */
  stop(): Promise<void>;
}

/** Milliseconds. */
const POLL_INTERVAL = 5;
/** A deadlock between two effects is no fault of the handler. */
const ATTEMPTS = 3;

/**
 * Starts a copy of the pipeline that handles the events committed from now on. The copy has a throwaway name and slot, keeps its
 * offset in memory, has no SQL store and never prunes. The given pipeline is not started.
 *
 * Throws `PIPELINE_IDENTITY` if the real pipeline has run in that database, and `PIPELINE_CONFIG` for invalid arguments.
 */
export async function testPipeline(
  pipeline: Pipeline,
  { url, backlog: isBacklog = false }: TestPipelineOptions = {},
): Promise<TestPipeline> {
  const options = internalsOf(pipeline)?.options;
  const database = databaseOf(options?.source);
  if (options === undefined || database === undefined)
    throw new PipelineError(
      'PIPELINE_CONFIG',
      'testPipeline takes one result of definePipeline({ … }), whose source is postgres() or mysql().',
      'If the config exports a list, pass one of its pipelines. For another source, use runPipeline.',
    );
  if (typeof isBacklog !== 'boolean')
    throw new PipelineError(
      'PIPELINE_CONFIG',
      `The option backlog of testPipeline must be a boolean (got ${inspect(isBacklog)}).`,
      'Pass backlog: true, or leave the option out.',
    );
  const name = `test-${randomBytes(8).toString('hex')}`;
  const throwaway = await throwawaySource(options, database, name, url);
  const backlog = isBacklog ? new HeldBackEvents(throwaway.source) : null;
  const copy = definePipeline({
    log: SILENT_LOG,
    ...(withoutStore(options, (backlog ?? throwaway).source) as PipelineOptions),
    name,
    offsets: memoryOffsets(),
    breaker: false,
    onFailure: 'halt',
    retry: {
      ...options.retry,
      initialDelay: 0,
      attempts: Math.min(ATTEMPTS, options.retry?.attempts ?? ATTEMPTS),
    },
  });
  /** By key, the error of its latest call. */
  const errors = new Map<string, unknown>();
  const stopListening = listen('strandline:turn:end', ({ pipeline: of, event, batch, error }) => {
    for (const { key } of of === name ? (batch ?? [event]) : [])
      if (error === null) errors.delete(key);
      else errors.set(key, error);
  });
  // `settled` reports it.
  copy.finished.catch(() => undefined);
  let stopped: Promise<void> | undefined;
  const cleanUp = async (): Promise<void> => {
    try {
      await stopAndForget(copy, 'load' in options);
    } finally {
      stopListening();
      await throwaway.remove();
    }
  };
  const stop = (): Promise<void> => (stopped ??= cleanUp());
  await copy.start().catch(async (error: unknown) => {
    await stop().catch(() => undefined);
    throw error;
  });
  const settled = (): Promise<void> => untilSettled(copy, errors, backlog);
  // A second call in the middle of a backlog would release only some of the events that the handler is writing.
  return { settled: backlog === null ? settled : oneAtATime(settled), stop, [Symbol.asyncDispose]: stop };
}

function oneAtATime(run: () => Promise<void>): () => Promise<void> {
  let latest = Promise.resolve();
  return () => {
    // The caller gets a promise of its own, so that the next call does not hide a rejection that nobody awaits.
    latest = latest.then(run, run);
    return latest.then();
  };
}

/** A handler can write further events, so this ends only after a round in which none was handled. */
async function untilSettled(
  copy: Pipeline,
  errors: ReadonlyMap<string, unknown>,
  backlog: HeldBackEvents | null,
): Promise<void> {
  const request = { pipeline: copy.name, signal: new AbortController().signal, log: SILENT_LOG };
  for (let before = -1; before !== copy.status().settled;) {
    before = copy.status().settled;
    // A stopped copy has no log to inspect. With a blocked key, a backlog would be handled after this call has rejected.
    await refuseIfStuck(copy, errors);
    const log = await copy.source.inspect(request);
    backlog?.release(log.head);
    for (;;) {
      await refuseIfStuck(copy, errors);
      const { watermark } = copy.status();
      if (watermark !== null && log.compare(watermark, log.head) >= 0) break;
      await pause(POLL_INTERVAL);
    }
  }
}

async function refuseIfStuck(copy: Pipeline, errors: ReadonlyMap<string, unknown>): Promise<void> {
  const { state, halted } = copy.status();
  if (state === 'failed') await copy.finished;
  if (state === 'stopped')
    throw new PipelineError(
      'PIPELINE_STATE',
      'The test pipeline was stopped.',
      'Await settled() before stop().',
    );
  if (halted > 0) throw await errorOfHaltedKey(copy, errors);
}

async function errorOfHaltedKey(copy: Pipeline, errors: ReadonlyMap<string, unknown>): Promise<unknown> {
  const { strands } = await copy.strands({ state: 'halted', limit: 1 });
  return errors.get(await copy.resolveKey(strands[0]?.key ?? '')) ?? errors.values().next().value;
}

/** @param closesClients the stop runs the clean-up of `load`, after which the inbox cannot be reached */
async function stopAndForget(copy: Pipeline, closesClients: boolean): Promise<void> {
  try {
    if (!closesClients) await copy.stop();
    for (const parts of copy.handlerParts)
      for (const records of (await parts.resources?.([copy.name])) ?? [])
        if (records.shared === undefined) await records.remove();
  } finally {
    await copy.stop();
  }
}
