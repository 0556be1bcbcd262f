import { z } from 'zod';
import { LONGEST_TIMEOUT } from './validation.js';

/** The threads that handlers run in. */
export interface ThreadsOptions {
  /** How many. Each has a heap of its own; more than there are cores make nothing faster. */
  readonly count: number;
  /**
   * Milliseconds after which a thread is ended and replaced whose event loop stands still while it has calls, 100 at
   * least. Default: `handlerTimeout` and a second, and never without one.
   */
  readonly hangTimeout?: number;
  /**
   * Milliseconds that a handler may go on once its `ctx.signal` has aborted; then its thread is ended and replaced, and what else
   * ran there is handled again. Default: for ever, as without threads.
   */
  readonly abortTimeout?: number;
  /** Limits of each thread's heap, as `new Worker` takes them. A thread that reaches one is replaced. */
  readonly resourceLimits?: {
    readonly maxOldGenerationSizeMb?: number;
    readonly maxYoungGenerationSizeMb?: number;
    readonly codeRangeSizeMb?: number;
    readonly stackSizeMb?: number;
  };
}

/** Validated; what has no default here depends on `handlerTimeout`. */
export type ThreadsConfig = z.output<typeof threadsSchema>;

/** More are a mistake: each takes some 10 MiB. */
const MOST = 256;

const count = z.number().int().min(1).max(MOST);
const timeout = z.union([z.number().min(100).max(LONGEST_TIMEOUT), z.literal(Infinity)]);
const mebibytes = z.number().positive().optional();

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

/** Beyond `handlerTimeout`: what aborts there must have had the time to end. */
const GRACE = 1_000;

export function hangTimeoutOf({ hangTimeout }: ThreadsConfig, handlerTimeout: number): number {
  return (
    hangTimeout ?? Math.min(handlerTimeout + GRACE, handlerTimeout === Infinity ? Infinity : LONGEST_TIMEOUT)
  );
}

/** The status of the threads of a pipeline. */
export interface ThreadsStatus {
  readonly count: number;
  /** Those that take calls right now. */
  readonly alive: number;
  /** Threads that have died or hung and were replaced, since the start. */
  readonly replaced: number;
}
