import { randomUUID } from 'node:crypto';
import type { BatchContext, Offset, OutboxEvent } from '@strandline/core';
import { unwrapped } from '@strandline/core/mistakes';
import { pause } from '@strandline/core/timing';
import { memoryOffsets } from '@strandline/stores/local';
import {
  definePipeline,
  listen,
  type BatchPipelineOptions,
  type Pipeline,
  type HandlerCall,
  type PipelineOptions,
  type ThreadedPipelineOptions,
} from '@strandline/pipeline';
import { SILENT_LOG } from './context.js';
import type { TestEventOptions } from './event.js';
import { memorySource } from './memory-source.js';

type Options = PipelineOptions | BatchPipelineOptions | ThreadedPipelineOptions;

/** What `runPipeline` supplies itself, or what needs a database. */
type Supplied =
  | 'source'
  | 'offsets'
  | 'deadLetters'
  | 'onFailure'
  | 'history'
  | 'prune'
  | 'window'
  | 'maxPerKey'
  | 'overflow';

type WithoutSupplied<T> = T extends unknown ? Omit<T, Supplied | 'name'> & { readonly name?: string } : never;

/** The options of `definePipeline` that concern handlers. */
export type RunOptions = WithoutSupplied<Options>;

/** Each event is in exactly one of the first four lists, which are in commit order. */
export interface RunResult {
  readonly handled: readonly OutboxEvent[];
  readonly filtered: readonly OutboxEvent[];
  /** Events that failed permanently or used up their attempts. */
  readonly failed: readonly { readonly event: OutboxEvent; readonly error: unknown }[];
  /** Events that were not handled because an earlier event of their key failed. */
  readonly blocked: readonly OutboxEvent[];
  /** The first mistake of each kind by which events settle without their work. Empty for a correct handler. */
  readonly mistakes: readonly { readonly code: string; readonly message: string }[];
}

/** Milliseconds. */
const POLL_INTERVAL = 2;

/**
 * Runs a real pipeline over the given events, in memory, until each is settled, failed or blocked, and then stops it. Unless
 * the options say otherwise, retries have no delay, the circuit breaker is off and nothing is logged. A handler's failure
 * does not reject: check `failed`.
 */
export function runPipeline(
  options: WithoutSupplied<BatchPipelineOptions>,
  events: readonly TestEventOptions[],
): Promise<RunResult>;
/** Runs a real pipeline over the given events, in memory. A handler's failure does not reject: check `failed`. */
// oxlint-disable-next-line typescript/unified-signatures -- in a union, an inline batch handler's parameters get no types
export function runPipeline(options: RunOptions, events: readonly TestEventOptions[]): Promise<RunResult>;
export async function runPipeline(
  options: RunOptions,
  events: readonly TestEventOptions[],
): Promise<RunResult> {
  const { name = `test-${randomUUID()}` } = options;
  const source = memorySource();
  const log = events.flatMap((event) => source.append(event));
  const storage = new Map<string, Offset>();
  /** By position: the error of the event's latest call, or null. */
  const calls = new Map<string, unknown>();
  /** The same for `ctx.fail`, since a call has only one error. */
  const reported = new Map<string, unknown>();
  const pipeline = definePipeline({
    log: SILENT_LOG,
    breaker: false,
    ...withReportsIn(reported, options),
    name,
    retry: { initialDelay: 0, ...options.retry },
    source,
    offsets: memoryOffsets({ storage }),
    onFailure: 'halt',
    // Blocked events stay in the window, and must not keep the rest from being read.
    window: { events: log.length + 1_000, bytes: Number.MAX_SAFE_INTEGER },
  });
  const record = (turn: HandlerCall): void => {
    if (turn.pipeline !== name) return;
    for (const { position } of turn.batch ?? [turn.event]) {
      calls.set(position, reported.get(position) ?? turn.error);
      reported.delete(position);
    }
  };
  const stopListening = listen('strandline:turn:end', record);
  try {
    await pipeline.start();
    while (!isIdle(pipeline, log.length)) await Promise.race([pause(POLL_INTERVAL), pipeline.finished]);
  } finally {
    await pipeline.stop();
    stopListening();
  }
  return { ...resultOf(log, storage.get(name), calls), mistakes: pipeline.details().mistakes ?? [] };
}

function withReportsIn(reported: Map<string, unknown>, options: RunOptions): RunOptions {
  if (options.batch === undefined || options.threads !== undefined) return options;
  const given = options.handle;
  // An inbox must not take this function for a user's wrapper, under which it notices fewer mistakes.
  const call = unwrapped(given) ?? given;
  const handle = (events: readonly OutboxEvent[], ctx: BatchContext): unknown => {
    const report = ctx.fail.bind(ctx);
    ctx.fail = (event, error): void => {
      report(event, error);
      reported.set(event.position, error);
    };
    return call(events, ctx);
  };
  // A ready-made handler's parts are its properties.
  return { ...options, handle: Object.assign(handle, given) };
}

function isIdle(pipeline: Pipeline, events: number): boolean {
  const { state, settled, unsettled, filtered, strands, halted } = pipeline.status();
  return state === 'stopped' || (settled + unsettled + filtered === events && strands === halted);
}

function resultOf(
  log: readonly OutboxEvent[],
  offset: Offset | undefined,
  calls: ReadonlyMap<string, unknown>,
): Omit<RunResult, 'mistakes'> {
  const ranges = [{ first: '0', last: offset?.watermark ?? '0' }, ...(offset?.completed ?? [])];
  const settled = new Set(
    ranges.flatMap(({ first, last }) => log.slice(Math.max(0, Number(first) - 1), Number(last))),
  );
  const heads = new Map<string, OutboxEvent>();
  for (const event of log) {
    if (settled.has(event) || heads.has(event.key)) continue;
    // The offset has no range for filtered events alone.
    if (calls.has(event.position)) heads.set(event.key, event);
    else settled.add(event);
  }
  return {
    handled: log.filter((event) => settled.has(event) && calls.has(event.position)),
    filtered: log.filter((event) => settled.has(event) && !calls.has(event.position)),
    failed: [...heads.values()].map((event) => ({ event, error: calls.get(event.position) })),
    blocked: log.filter((event) => !settled.has(event) && heads.get(event.key) !== event),
  };
}
