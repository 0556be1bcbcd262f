import type { Duration, Size } from '@strandline/core';
import { duration, size } from '@strandline/core/schemas';
import { z } from 'zod';
import { MAX_TIMEOUT } from './validation.js';

/** The threads that handlers run in. */
export interface ThreadsOptions {
  /** The number of threads, up to 256. Each has its own heap; more threads than cores do not help. */
  readonly count: number;
  /**
   * A thread whose event loop is blocked for this long during a call is terminated and replaced, and the call fails with
   * `THREAD_HUNG`. At least 100 ms. Default: `handlerTimeout` plus one second.
   */
  readonly hangTimeout?: Duration;
  /**
   * How long a handler may keep running after `ctx.signal` aborts. Its thread is then replaced, the call fails with
   * `THREAD_UNHEEDING`, and the thread's other calls are repeated. Default: no limit.
   */
  readonly abortTimeout?: Duration;
  /**
   * Heap limits of each thread, as in `new Worker`, such as `{ maxOldGenerationSizeMb: 512 }`. Plain numbers are mebibytes. A
   * thread that reaches one is replaced. Default: Node's.
   */
  readonly resourceLimits?: {
    readonly maxOldGenerationSizeMb?: Size;
    readonly maxYoungGenerationSizeMb?: Size;
    readonly codeRangeSizeMb?: Size;
    readonly stackSizeMb?: Size;
  };
}

/** The validated options. The default of `hangTimeout` depends on `handlerTimeout`; see `hangTimeoutOf`. */
export type ThreadsConfig = z.output<typeof threadsSchema>;

/** A higher count is probably a mistake: each thread takes about 10 MiB. */
const MAX_THREADS = 256;

const count = z.number().int().min(1).max(MAX_THREADS);
const timeout = duration(z.union([z.number().min(100).max(MAX_TIMEOUT), z.literal(Infinity)]));
const mebibytes = size(z.number().positive(), 2 ** 20).optional();

export const threadsSchema = z.union([
  count.transform((each) => ({
    count: each,
    hangTimeout: undefined,
    abortTimeout: Infinity,
    resourceLimits: undefined,
  })),
  z.strictObject({
    count,
    hangTimeout: timeout.optional(),
    abortTimeout: timeout.default(Infinity),
    resourceLimits: z
      .strictObject({
        maxOldGenerationSizeMb: mebibytes,
        maxYoungGenerationSizeMb: mebibytes,
        codeRangeSizeMb: mebibytes,
        stackSizeMb: mebibytes,
      })
      .optional(),
  }),
]);

/** Milliseconds added to `handlerTimeout`, so that an aborted handler has time to end. */
const GRACE = 1_000;

export function hangTimeoutOf({ hangTimeout }: ThreadsConfig, handlerTimeout: number): number {
  return (
    hangTimeout ?? Math.min(handlerTimeout + GRACE, handlerTimeout === Infinity ? Infinity : MAX_TIMEOUT)
  );
}

/** The status of the threads of a pipeline. */
export interface ThreadsStatus {
  readonly count: number;
  /** Threads that currently accept calls. */
  readonly alive: number;
  /** Threads that have died or hung and were replaced, since the start. */
  readonly replaced: number;
}
