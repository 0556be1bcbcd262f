import type { Position, SourceIdentity } from '@strandline/core';
import { checked } from '@strandline/core/mistakes';
import {
  PipelineError,
  pipelineName,
  validated,
  withOwnEvents,
  type BatchHandler,
  type Handler,
  type PipelineConfig,
} from '@strandline/delivery';
import { ofType } from '@strandline/core/schemas';
import { z } from 'zod';
import { listsOf } from '../../history/notes.js';
import { planSchema, type ReplayPlan } from './plan.js';
import { requireTime } from './time.js';

/** A point in a pipeline's log. */
export type LogTarget =
  /** A bookmark of the pipeline, by its name. */
  | { readonly bookmark: string }
  /** An event's position, and the log that it belongs to (default: the current log). */
  | { readonly position: Position; readonly identity?: SourceIdentity | undefined }
  /**
   * Before the first transaction that committed at this time or later, by the server's clock: `7d`, `2h ago`,
   * `2026-12-18 10:00` in this process's zone, or ISO 8601. `typed` is the relative text that `time` was computed from:
   * an interrupted replay is recognized by it.
   */
  | { readonly time: string; readonly typed?: string | undefined };

/** Selects events. */
export interface EventFilter {
  /** Only the events of this key. */
  readonly key?: string | undefined;
  /** Only the events of this type. */
  readonly type?: string | undefined;
}

export interface ReplayOptions extends EventFilter {
  /** Replays the events after this point, or from the oldest available one. A `time` is `7d`, `2h ago`, a local time or ISO 8601. */
  readonly from: LogTarget | 'earliest';
  /**
   * Replays up to this point, inclusive. `now` (default) is the end of the log when the replay first starts.
   */
  readonly to?: LogTarget | 'now';
  /**
   * Replays these keys, each as if with `key`. Live events wait only for the keys whose turn it is. A key whose range lacks
   * events is listed in `incompleteKeys` and left as it is. Needs `history`, and excludes `key`, `type` and `to`.
   */
  readonly keys?: readonly string[] | undefined;
  /** The file that `keys` were read from. The commands in messages then name it instead of the keys. */
  readonly keysFile?: string | undefined;
  /** Like `keys`, for the keys that have an event after this point. */
  readonly keysChangedSince?: LogTarget | undefined;
  /** One of the pipeline's `handlers` by its name, or a function. Default: the pipeline's own. */
  readonly handler?: string | Handler | BatchHandler;
  /**
   * The replay's name: 1 to 50 of a-z, 0-9, - and _. It names the replay's offset and is `ctx.pipeline`.
   * Default: `<pipeline>-replay`.
   */
  readonly as?: string;
  /** Discards an interrupted replay of this name and starts over. */
  readonly restart?: boolean;
  /** Only makes the plan, which the summary then has: no handler is called, and nothing is saved. */
  readonly dryRun?: boolean;
  /** The plan of a dry run with the same options. The run covers no other key, and throws `PLAN_CHANGED` if the plan no longer holds. */
  readonly plan?: ReplayPlan | undefined;
  /** Runs even if the range lacks events. A rebuild then loses the effects of the missing ones. */
  readonly allowIncomplete?: boolean;
  /** Delivers the outbox rows that are older than the history even where their order is unknown. */
  readonly acceptOrder?: boolean;
  /** Begins with the outbox rows that are older than the history. Only from `earliest` to `now`. A rebuild does so by default. */
  readonly fromTable?: boolean;
}

/** Selects all keys, or those of one of `key`, `keys` and `keysChangedSince`. */
export type RebuildOptions = Omit<ReplayOptions, 'from' | 'to' | 'type'>;

/**
 * A replay delivers a range again, and clears nothing. A doubt about its events is only reported.
 *
 * A rebuild clears its keys, and gives each its whole sequence. A doubt counts as a missing event. The hook `onReplayStart`
 * clears, or else the destination of a handler with `clearsOnRebuild`, at each key's first event.
 */
export type ReplayMode = 'replay' | 'rebuild';

/** The validated options. */
export interface ReplayRequest {
  readonly name: string;
  readonly from: LogTarget | 'earliest';
  readonly to: LogTarget | 'now';
  readonly filter: EventFilter;
  /** For a replay of several keys. `stored` stands for the keys in the stored plan of an unfinished replay. */
  readonly keys?: readonly string[] | { readonly since: LogTarget } | 'stored' | undefined;
  readonly keysFile?: string | undefined;
  readonly handle: Handler | BatchHandler;
  /** The handler as the user gave it, without wrappers; undefined for the pipeline's own. */
  readonly userHandler?: object | undefined;
  /** The handler's name in `handlers`; empty for the pipeline's own, and for a function. */
  readonly handlerName: string;
  /** Whether the handler is the pipeline's own, however it was chosen. */
  readonly isLive: boolean;
  readonly restart: boolean;
  readonly dryRun: boolean;
  readonly allowIncomplete: boolean;
  readonly acceptOrder?: boolean | undefined;
  readonly fromTable: boolean;
  readonly mode: ReplayMode;
  readonly plan?: ReplayPlan | undefined;
  /** Set on a dry run that must see an unfinished run as the real one would. Any other reads the whole range. */
  readonly seesUnfinished?: boolean;
  /**
   * Set if the request finishes a replay that a release up to 0.7.0 has begun, as `former-runs.ts` explains. Such a run is
   * stored as it was, and an inbox keeps the records that it had. A `lenient` one clears its keys even for a part of their
   * events, and is not marked as a rebuild.
   */
  readonly former?: 'plain' | 'lenient' | 'strict';
  /** True for a rebuild without a hook, in which the handler's destination clears the keys. */
  readonly isClearedRemotely?: boolean;
}

/**
 * Whether the replay waits for keys that an operator holds. A replay through the live handler does, unless the request
 * names its keys.
 */
export function obeysHolds({ isLive, filter, keys }: ReplayRequest): boolean {
  return isLive && filter.key === undefined && !Array.isArray(keys);
}

/**
 * Whether the run holds its keys, unless it is a dry run. One through the live handler holds the live pipeline's keys. A rebuild
 * through a named handler keeps no live event waiting, but takes holds too, so that a key has only one such rebuild at a time.
 */
export function takesHolds({ isLive, handlerName, mode }: ReplayRequest): boolean {
  return isLive || (handlerName !== '' && mode === 'rebuild');
}

/** Whether the range or the type leaves out events of the selected keys. */
export function isPartial({ from, to, filter }: Pick<ReplayRequest, 'from' | 'to' | 'filter'>): boolean {
  return from !== 'earliest' || to !== 'now' || filter.type !== undefined;
}

const text = z.string().min(1, 'must not be empty');

const targetSchema = z.union(
  [
    z.strictObject({ bookmark: text }),
    z.strictObject({ position: text, identity: z.record(z.string(), z.string()).optional() }),
    z.strictObject({ time: z.string(), typed: text.optional() }),
  ],
  'must be { bookmark }, { position } or { time }',
);

/**
 * Converts a target's time to an instant. It runs after the union has matched, because the union would replace its
 * error message.
 */
function withInstant<End extends string>(target: LogTarget | End, context: z.RefinementCtx): LogTarget | End {
  if (typeof target === 'string' || !('time' in target)) return target;
  const time = requireTime(target.time);
  if ('instant' in time) return { time: time.instant, typed: time.relative ? target.time : target.typed };
  context.addIssue({ code: 'custom', path: ['time'], message: time.problem });
  return z.NEVER;
}

/** The start and the end of a replay or tail. */
export const startSchema = z.union([z.literal('earliest'), targetSchema]).transform(withInstant<'earliest'>);
export const endSchema = z.union([z.literal('now'), targetSchema]).transform(withInstant<'now'>);
export const filterSchema = { key: z.string().optional(), type: z.string().optional() };

const schema = z.strictObject({
  ...filterSchema,
  from: startSchema,
  to: endSchema.default('now'),
  keys: z.array(z.string()).optional(),
  keysFile: text.optional(),
  keysChangedSince: targetSchema.transform(withInstant<never>).optional(),
  handler: z
    .union(
      [z.string(), ofType<Handler>((value) => typeof value === 'function')],
      'must be a name or a function',
    )
    .optional(),
  as: pipelineName.optional(),
  restart: z.boolean().default(false),
  dryRun: z.boolean().default(false),
  plan: planSchema.optional(),
  allowIncomplete: z.boolean().default(false),
  acceptOrder: z.boolean().optional(),
  fromTable: z.boolean().default(false),
});

/** Throws `REPLAY_CONFIG` with field, value and rule. The handlers must be loaded. */
export function parseReplayOptions(options: ReplayOptions, config: PipelineConfig): ReplayRequest {
  const remedy = 'Correct the replay options.';
  const parsed = validated(schema, options, 'replay', 'REPLAY_CONFIG', remedy);
  const { key, type, handler, as, keys: listed, keysChangedSince: since, ...rest } = parsed;
  const keys = listed ?? (since && { since });
  if (keys !== undefined && ((key ?? type ?? (listed && since)) !== undefined || rest.to !== 'now')) {
    throw new PipelineError(
      'REPLAY_CONFIG',
      'A replay of several keys gives each key all its events up to now.',
      'Use one of keys (--keys-file, or --key repeated) and keysChangedSince (--keys-changed-since), without key, type and to.',
    );
  }
  if (rest.fromTable && (rest.from !== 'earliest' || rest.to !== 'now')) {
    throw new PipelineError(
      'REPLAY_CONFIG',
      'fromTable (--from-table) needs the whole range, because rows of the table have no position in the log.',
      'Replay from earliest to now (--from earliest, without --to).',
    );
  }
  const { current } = config.code;
  const chosen = typeof handler === 'string' ? current?.handlers[handler] : handler;
  if (listed?.length === 0) throw noKeys();
  return {
    ...rest,
    filter: { key, type },
    ...(keys && { keys }),
    mode: 'replay',
    name: replayName(config.name, as),
    handle: handlerFor(config, handler),
    userHandler: chosen,
    handlerName: typeof handler === 'string' ? handler : '',
    isLive: handler === undefined || (current !== null && chosen === current.handle),
  };
}

const rebuildSchema = schema.omit({ from: true, to: true, type: true });

/** A rebuild reads everything that the table, the history and the log have. Throws `REPLAY_CONFIG`. */
export function parseRebuildOptions(options: RebuildOptions, config: PipelineConfig): ReplayRequest {
  const remedy = 'Correct the rebuild options.';
  const { key, keys, keysChangedSince, fromTable } = validated(
    rebuildSchema,
    options,
    'rebuild',
    'REPLAY_CONFIG',
    remedy,
  );
  if ([key, keys, keysChangedSince].filter((one) => one !== undefined).length > 1)
    throw new PipelineError(
      'REPLAY_CONFIG',
      'A rebuild selects its keys in one way.',
      'Use at most one of key, keys and keysChangedSince.',
    );
  // Any other source has only its log, and no index of the keys.
  const hasTable = config.partitioned === undefined && listsOf(config) !== undefined;
  const selection = key === undefined || !hasTable ? {} : { key: undefined, keys: [key] };
  const replay = { ...options, ...selection, from: 'earliest' as const, fromTable: fromTable || hasTable };
  return asRebuild(parseReplayOptions(replay, config), config);
}

/** For the request of a whole range. */
export function asRebuild(request: ReplayRequest, { code: { current } }: PipelineConfig): ReplayRequest {
  const isClearedRemotely = current !== null && current.onReplayStart === undefined;
  return { ...request, mode: 'rebuild', isClearedRemotely };
}

function noKeys(): PipelineError {
  return new PipelineError(
    'REPLAY_CONFIG',
    'The list of keys is empty.',
    'Name at least one key. Check the command that wrote the list.',
  );
}

function replayName(pipeline: string, as: string | undefined): string {
  const name = as ?? `${pipeline}-replay`;
  if (name === pipeline) {
    throw new PipelineError(
      'REPLAY_CONFIG',
      `A replay cannot be named ${name}: it would overwrite the offset of the pipeline with that name.`,
      'Give the replay another name with as (--as).',
    );
  }
  if (pipelineName.safeParse(name).success) return name;
  throw new PipelineError(
    'REPLAY_CONFIG',
    `The replay would be named ${name}, which is longer than 50 characters.`,
    'Give the replay a shorter name with as (--as).',
  );
}

function handlerFor(
  { handle, code: { current } }: PipelineConfig,
  chosen: string | Handler | undefined,
): Handler | BatchHandler {
  if (chosen === undefined) return handle;
  if (typeof chosen === 'function') return withOwnEvents(checked(chosen));
  // The pipeline was stopped before it had loaded them, and starts no replay.
  if (current === null) return handle;
  return withOwnEvents(checked(namedHandler(current.handlers, chosen)).bind(current.handlers));
}

function namedHandler(handlers: Readonly<Record<string, Handler>>, chosen: string): Handler {
  const handler = Object.hasOwn(handlers, chosen) ? handlers[chosen] : undefined;
  if (handler !== undefined) return handler;
  const names = Object.keys(handlers);
  throw new PipelineError(
    'REPLAY_CONFIG',
    `The pipeline has no handler named ${JSON.stringify(chosen)}.`,
    names.length === 0
      ? 'Add it to the option handlers in the config.'
      : `Use one of its named handlers: ${names.join(', ')}.`,
  );
}
