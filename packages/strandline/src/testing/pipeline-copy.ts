import { randomBytes } from 'node:crypto';
import { databaseOf, type Position, type Source } from '@strandline/core';
import {
  definePipeline,
  internalsOf,
  listen,
  overlay,
  PipelineError,
  type Pipeline,
  type PipelineOptions,
} from '@strandline/pipeline';
import { memoryOffsets } from '@strandline/stores/local';
import { HeldBackEvents } from './backlog.js';
import { SILENT_LOG } from './context.js';
import { withoutStore } from './store-options.js';
import { throwawaySource } from './test-database.js';

/**
 * How far a copy has come with the events that had committed when the round began. `done`: each is settled, or belongs to a failed
 * key. `waiting`: the others are deferred, or cannot be read because those of failed keys fill a limit.
 */
type RoundState = 'busy' | 'waiting' | 'done';

/** The running copy of one pipeline. */
export interface Copy {
  handled(): number;
  /** Releases any backlog. */
  beginRound(): Promise<() => Promise<RoundState>>;
  /** The error of a failed key that has events which no earlier call has reported. */
  takeFailure(): Promise<{ readonly pipeline: string; readonly error: unknown } | null>;
}

/** A deadlock between two effects is no fault of the handler. */
const ATTEMPTS = 3;

/** @param stack gets the clean-up, also if the start fails */
export async function startCopy(
  pipeline: Pipeline | undefined,
  url: string | undefined,
  isBacklog: boolean,
  stack: AsyncDisposableStack,
): Promise<Copy> {
  const options = pipeline && internalsOf(pipeline)?.options;
  const database = databaseOf(options?.source);
  if (options === undefined || database === undefined)
    throw new PipelineError(
      'PIPELINE_CONFIG',
      'testPipeline takes a result of definePipeline({ … }) whose source is postgres() or mysql(), or a list of them.',
      "Pass the config's default export. For another source, use runPipeline.",
    );
  const name = `test-${randomBytes(8).toString('hex')}`;
  const throwaway = await throwawaySource(options, database, name, url);
  stack.defer(() => throwaway.remove());
  const backlog = isBacklog ? new HeldBackEvents(throwaway.source) : null;
  /** A failed key holds back the watermark, so only this shows how far the log is read. */
  let admitted: Position | null = null;
  const source = observed((backlog ?? throwaway).source, (passed) => (admitted = passed ?? admitted));
  const copy = definePipeline({
    log: SILENT_LOG,
    ...(withoutStore(options, source) as PipelineOptions),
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
  stack.defer(
    listen('strandline:turn:end', ({ pipeline: of, event, batch, error }) => {
      for (const { key } of of === name ? (batch ?? [event]) : [])
        if (error === null) errors.delete(key);
        else errors.set(key, error);
    }),
  );
  // `settled` reports it.
  copy.finished.catch(() => undefined);
  stack.defer(() => stopAndForget(copy, 'load' in options));
  await copy.start();

  /** By failed key, how many events it had when it was last reported. */
  const reported = new Map<string, number>();
  let isStuck = false;
  return {
    handled: () => copy.status().settled,
    async beginRound() {
      await requireRunning(copy);
      const signal = new AbortController().signal;
      const log = await copy.source.inspect({ pipeline: name, signal, log: SILENT_LOG });
      backlog?.release(log.head);
      const isAtHead = (at: Position | null): boolean => at !== null && log.compare(at, log.head) >= 0;
      let fullAt: number | null = null;
      return async () => {
        await requireRunning(copy);
        const { watermark, strands, halted, backoff, paused, settled } = copy.status();
        const isDone = isAtHead(watermark) || (isAtHead(admitted) && strands === halted);
        const isFull = paused === 'window' || paused === 'key';
        // Reading resumes a moment after events have settled, so the limit must still be reached at the next look.
        const staysFull = isFull && fullAt === settled;
        fullAt = isFull ? settled : null;
        isStuck = !isDone && staysFull && strands === halted;
        if (isDone) return 'done';
        // A key in backoff has an error if it is being retried, and none if it is deferred.
        const isQuiet = strands === halted + backoff && errors.size <= halted;
        return isStuck || (isQuiet && (staysFull || isAtHead(admitted))) ? 'waiting' : 'busy';
      };
    },
    async takeFailure() {
      if (copy.status().halted === 0) return null;
      for (let after = {}; ;) {
        const { strands, next } = await copy.strands({ state: 'halted', ...after });
        const found = strands.find(({ key, depth }) => isStuck || depth > (reported.get(key) ?? 0));
        if (found !== undefined) {
          reported.set(found.key, found.depth);
          const error = errors.get(await copy.resolveKey(found.key)) ?? errors.values().next().value;
          return { pipeline: options.name, error };
        }
        if (next === null) return null;
        after = { after: next };
      }
    },
  };
}

/** A pipeline asks for the next batch only after it has admitted the events of the last one. */
function observed(source: Source, onAdmitted: (passed: Position | null) => unknown): Source {
  return overlay(source, {
    async open(request) {
      const stream = await source.open(request);
      return overlay(stream, {
        async *read(options) {
          for await (const batch of stream.read(options)) {
            yield batch;
            onAdmitted(batch.passed);
          }
        },
      });
    },
  });
}

async function requireRunning(copy: Pipeline): Promise<void> {
  const { state } = copy.status();
  if (state === 'failed') await copy.finished;
  if (state === 'stopped')
    throw new PipelineError(
      'PIPELINE_STATE',
      'The test pipeline was stopped.',
      'Await settled() before stop().',
    );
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
