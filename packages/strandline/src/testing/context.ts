import {
  requireDuration,
  type BatchContext,
  type Duration,
  type Logger,
  type OutboxEvent,
  type RetryAfterOptions,
} from '@strandline/core';
import { idempotencyKey } from '@strandline/pipeline';
import { testEvent } from './event.js';

export interface TestContextOptions extends Partial<Omit<TestContext, 'retries' | 'failures'>> {
  /** The event that `idempotencyKey` names. Default: a new one. */
  readonly event?: OutboxEvent;
}

/** A context for handlers of single events and of batches. It records what the handler reports. */
export interface TestContext extends BatchContext {
  /** The calls of `retryAfter`, with delays in milliseconds. */
  readonly retries: readonly ({ readonly delay: number } & RetryAfterOptions)[];
  /** The calls of `fail`. */
  readonly failures: readonly { readonly event: OutboxEvent; readonly error: unknown }[];
}

const discard = (): void => undefined;

export const SILENT_LOG: Logger = {
  debug: discard,
  info: discard,
  warn: discard,
  error: discard,
  child: () => SILENT_LOG,
};

/** Builds the context of a first attempt in the pipeline `test`, with a silent logger. Any field can be overridden. */
export function testContext({ event = testEvent(), ...overrides }: TestContextOptions = {}): TestContext {
  const { pipeline = 'test' } = overrides;
  const retries: TestContext['retries'][number][] = [];
  const failures: TestContext['failures'][number][] = [];
  return {
    pipeline,
    replay: false,
    replayRun: null,
    signal: new AbortController().signal,
    attempt: 1,
    log: SILENT_LOG,
    idempotencyKey: idempotencyKey(pipeline, event),
    idempotencyKeyOf: (other) => idempotencyKey(pipeline, other),
    settledBefore: null,
    acrossKeys: false,
    retryAfter(delay: Duration, options?: RetryAfterOptions): void {
      retries.push({ delay: requireDuration(delay, 'The delay of ctx.retryAfter'), ...options });
    },
    fail(failed: OutboxEvent, error: unknown): void {
      failures.push({ event: failed, error });
    },
    ...overrides,
    retries,
    failures,
  };
}
