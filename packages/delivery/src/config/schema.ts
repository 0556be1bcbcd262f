import {
  needsStore,
  routerKindOf,
  type DeadLetterStore,
  type Logger,
  type OffsetStore,
  type PartitionedSource,
  type Source,
} from '@strandline/core';
import { duration, size } from '@strandline/core/schemas';
import { z } from 'zod';
import { batchConcurrency, batchSchema } from './batch.js';
import {
  breakerConfig,
  breakerSchema,
  DEFAULT_ATTEMPTS,
  rateLimitSchema,
  type BreakerConfig,
} from './breaker.js';
import { filterSchema } from './filter.js';
import { groupsSchema } from './groups.js';
import { historySchema } from './history.js';
import type { AnyPipelineOptions, Handler, LoadHandlers, LoadingPipelineOptions } from './options.js';
import { parkingSchema } from './parking.js';
import { pruneSchema } from './prune.js';
import { startFromSchema } from './start-from.js';
import { threadsSchema } from './threads.js';
import { MAX_TIMEOUT, validated } from './validation.js';

const milliseconds = z.number().min(0).max(MAX_TIMEOUT);
const count = z.number().int().positive();

const retrySchema = z.strictObject({
  // z.number() rejects Infinity, which means "no limit" here.
  attempts: z.union([count, z.literal(Infinity)]).default(DEFAULT_ATTEMPTS),
  maxElapsed: duration(z.union([milliseconds, z.literal(Infinity)])).default(Infinity),
  initialDelay: duration(milliseconds).default(100),
  maxDelay: duration(milliseconds).default(30_000),
  factor: z.number().min(1).max(100).default(2),
  jitter: z.enum(['full', 'none']).default('full'),
  retryable: z
    .custom<(error: unknown) => boolean>((value) => typeof value === 'function', 'must be a function')
    .optional(),
});

/** The default and the maximum number of keys that run at once. */
const DEFAULT_CONCURRENCY = 32;
const MAX_CONCURRENCY = 100_000;

/** The name of a pipeline or a replay. Both are used as the name of an offset. */
export const pipelineName = z
  .string('must name the pipeline')
  .regex(/^[a-z0-9][a-z0-9_-]{0,49}$/, 'must be 1 to 50 of a-z, 0-9, - and _');

export const functionSchema = z.custom<Handler>((value) => typeof value === 'function', 'must be a function');

const moduleOrFunction = z.custom<Handler | URL>(
  (value) => typeof value === 'function' || value instanceof URL,
  'must be a function, or with threads the URL of a module',
);

const schema = z
  .strictObject({
    name: pipelineName,
    defaults: z
      .custom<'0.7'>(
        (value) => value === '0.7',
        'selects nothing, because every pipeline now has the safe defaults. Remove it, and follow "From 0.7.0" in docs/reference/upgrading.md',
      )
      .optional(),
    source: z.custom<Source | PartitionedSource>(
      (value) => hasMethods(value, ['open']) || isPartitioned(value),
      'must be a source, such as postgres({ … })',
    ),
    offsets: z.custom<OffsetStore>(
      (value) => hasMethods(value, ['load', 'claim', 'commit', 'close']),
      'must be an offset store, such as redisOffsets({ … }) or fileOffsets({ … })',
    ),
    concurrency: count.max(MAX_CONCURRENCY).optional(),
    retry: retrySchema.prefault({}),
    breaker: breakerSchema.default(true),
    rateLimit: rateLimitSchema,
    groups: groupsSchema.optional(),
    onFailure: z.enum(['park', 'halt', 'skip']).default('park'),
    deadLetters: z
      .custom<DeadLetterStore>(
        (value) => hasMethods(value, ['claim', 'park', 'skip', 'read', 'desk', 'close']),
        'must be a dead-letter store, such as deadLetters({ … })',
      )
      .optional(),
    parking: parkingSchema.prefault({}),
    handlerTimeout: duration(z.union([milliseconds.min(1), z.literal(Infinity)])).default(60_000),
    maxPerKey: z.union([count, z.literal(Infinity)]).default(Infinity),
    overflow: z.enum(['pause', 'park']).default('pause'),
    window: z
      .strictObject({
        events: count.max(10_000_000).default(10_000),
        bytes: size(count).default(64 * 1024 * 1024),
      })
      .prefault({}),
    commitInterval: duration(milliseconds).default(100),
    drainTimeout: duration(milliseconds).default(30_000),
    log: z
      .custom<Logger>(
        (value) => hasMethods(value, ['debug', 'info', 'warn', 'error', 'child']),
        'must be a logger such as pino',
      )
      .optional(),
    logKeys: z
      .union([z.enum(['plain', 'hashed', 'none']), z.strictObject({ secret: z.string().min(8) })])
      .default('plain'),
    batch: batchSchema.optional(),
    threads: threadsSchema.optional(),
    filter: filterSchema.optional(),
    handle: moduleOrFunction.optional(),
    load: z.custom<LoadHandlers>((value) => typeof value === 'function', 'must be a function').optional(),
    handlers: z.record(z.string(), moduleOrFunction).default({}),
    onReplayStart: functionSchema.optional(),
    onMistake: z.enum(['warn', 'fail']).default('fail'),
    // `init` has written this into configs, also into `strandline.yaml`.
    onPartialReplay: z.literal('refuse', 'is gone, because only a rebuild clears keys. Remove it').optional(),
    history: historySchema.optional(),
    startFrom: startFromSchema.optional(),
    onGap: z.enum(['stop', 'repair']).default('stop'),
    onUndeliverable: z.enum(['stop', 'park']).default('park'),
    prune: pruneSchema.optional(),
  })
  .refine(({ source, deadLetters }) => deadLetters !== undefined || !needsStore(source), {
    path: ['deadLetters'],
    error: 'must name a Postgres, MySQL or MariaDB database for the SQL store, because this source has none',
  })
  .refine(({ groups, batch }) => groups === undefined || batch?.across === undefined, {
    path: ['groups'],
    error:
      'cannot be combined with batch.across, whose batches would mix groups; use batch: { max } or no batches',
  })
  .refine(({ groups, source }) => groups === undefined || !isPartitioned(source), {
    path: ['groups'],
    error: 'cannot be combined with a partitioned source such as Kafka, where no process sees a whole group',
  })
  .refine(({ onGap, source }) => onGap === 'stop' || hasMethods(source, ['outbox', 'recovery']), {
    path: ['onGap'],
    error: 'needs a source with an outbox table',
  })
  .refine(({ history, deadLetters }) => history === undefined || hasMethods(deadLetters, ['history']), {
    path: ['history'],
    error: 'needs a SQL store that keeps a history',
  })
  .refine(
    ({ startFrom, history, source }) => !startFrom || (history && hasMethods(source, ['outbox', 'recovery'])),
    {
      path: ['startFrom'],
      error: 'needs history, and a Postgres, MySQL or MariaDB source',
    },
  )
  .refine(({ startFrom, name }) => startFrom?.pipeline !== name, {
    path: ['startFrom', 'pipeline'],
    error: 'must name another pipeline',
  })
  .refine(({ prune, source }) => prune === undefined || hasMethods(source, ['pruner']), {
    path: ['prune'],
    error: 'needs a source that can delete rows of its outbox',
  })
  .refine(({ prune, offsets }) => prune === undefined || hasMethods(offsets, ['list']), {
    path: ['prune'],
    error: 'needs an offset store that can list its pipelines',
  })
  .refine((config) => config.deadLetters !== undefined || config.onFailure !== 'skip', {
    path: ['onFailure'],
    error: 'needs the option deadLetters to store the events',
  })
  .refine((config) => config.deadLetters !== undefined || config.overflow === 'pause', {
    path: ['overflow'],
    error: 'needs the option deadLetters to store the events',
  })
  .refine(({ handle, load }) => (handle ?? load) !== undefined, {
    path: ['handle'],
    error: 'must be a function, or with threads the URL of a module',
    // Reported together with any other mistake.
    when: ({ value }) => typeof value === 'object' && value !== null,
  })
  .refine(
    ({ load, handle, handlers, onReplayStart, threads }) =>
      load === undefined || (handle ?? onReplayStart ?? threads ?? Object.keys(handlers)[0]) === undefined,
    {
      path: ['load'],
      error:
        'cannot be combined with threads, handle, handlers or onReplayStart; return the last three from it',
    },
  )
  .superRefine(({ threads, handle, handlers }, ctx) => {
    const check = (handler: Handler | URL, path: string[]): void => {
      const message = handlerProblem(handler, threads !== undefined);
      if (message !== null) ctx.addIssue({ code: 'custom', path, message });
    };
    if (handle !== undefined) check(handle, ['handle']);
    for (const [name, handler] of Object.entries(handlers)) check(handler, ['handlers', name]);
  });

/** A thread can only load a handler from a file: functions cannot be sent to it. */
export function handlerProblem(handler: Handler | URL, isThreaded: boolean): string | null {
  if (routerKindOf(handler) === 'routeEffect')
    return 'is a routeEffect(), which needs a transaction: write inbox(client, routeEffect(…)), or use route()';
  if (!isThreaded)
    return handler instanceof URL ? 'needs threads when it is a module URL; otherwise pass a function' : null;
  if (!(handler instanceof URL))
    return (
      "must be a module URL when threads is set, such as new URL('./handler.js', " +
      'import.meta.url), with the handler as its default export'
    );
  return handler.protocol === 'file:' ? null : 'must be a file: URL';
}

export type ParsedOptions = Omit<z.output<typeof schema>, 'breaker'> &
  BreakerConfig & { concurrency: number };

/** Validates options and fills in defaults. It constructs nothing. Throws `PIPELINE_CONFIG`. */
export function parseOptions(options: AnyPipelineOptions | LoadingPipelineOptions): ParsedOptions {
  const remedy = 'Correct the options of definePipeline({ … }).';
  return withDerived(validated(schema, options, 'pipeline', 'PIPELINE_CONFIG', remedy));
}

/** Fills in what depends on other options. It sees only parsed values, so it cannot tell a default from the same value written out. */
function withDerived(parsed: z.output<typeof schema>): ParsedOptions {
  // Keys are hashed to threads, so with a low concurrency some threads would be idle.
  const defaultConcurrency = DEFAULT_CONCURRENCY * (parsed.threads?.count ?? 1);
  return {
    ...parsed,
    ...breakerConfig(parsed.breaker, parsed.retry),
    // With `halt` a key waits for an operator, also if it was parked because its event had overflowed.
    parking: parsed.onFailure === 'halt' ? { ...parsed.parking, schedule: null } : parsed.parking,
    onUndeliverable: parsed.deadLetters === undefined ? 'stop' : parsed.onUndeliverable,
    concurrency:
      parsed.concurrency ??
      batchConcurrency(parsed.batch, parsed.threads?.count) ??
      ownConcurrency(parsed.handle) ??
      defaultConcurrency,
  };
}

export function isPartitioned(value: unknown): value is PartitionedSource {
  return hasMethods(value, ['join', 'partitions', 'partition', 'offsets']);
}

/** The handler's own default concurrency; null if it declares no valid one. */
function ownConcurrency(handler: unknown): number | null {
  if (typeof handler !== 'function' || !('concurrency' in handler)) return null;
  const { concurrency } = handler;
  return typeof concurrency === 'number' && count.max(MAX_CONCURRENCY).safeParse(concurrency).success
    ? concurrency
    : null;
}

function hasMethods(value: unknown, names: readonly string[]): boolean {
  return (
    typeof value === 'object' &&
    value !== null &&
    names.every((name) => typeof (value as Record<string, unknown>)[name] === 'function')
  );
}
