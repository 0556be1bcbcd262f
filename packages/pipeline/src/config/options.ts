import type {
  BatchContext,
  DeadLetterStore,
  Duration,
  HandlerContext,
  LetterLimits,
  Logger,
  OffsetStore,
  OutboxEvent,
  PartitionedSource,
  Position,
  RetryPolicy,
  Size,
  Source,
} from '@strandline/core';
import type { BatchOptions } from './batch.js';
import type { BreakerOptions } from './breaker.js';
import type { FilterOption } from './filter.js';
import type { HistoryOptions } from './history.js';
import type { PruneOptions } from './prune.js';
import type { ThreadsOptions } from './threads.js';

/** Handles one event. A returned promise is awaited; a throw or a rejection is retried by the policy. */
export type Handler = (event: OutboxEvent, ctx: HandlerContext) => unknown;

/** Handles a batch, in which each key's events are in order. A `BatchHandler<BatchContext>` can report single failed events. */
export type BatchHandler<Context extends HandlerContext = HandlerContext> = (
  events: readonly OutboxEvent[],
  ctx: Context,
) => unknown;

/**
 * How keys come into log lines: as they are, as a hash, or not at all. A hash tells which lines are about one key, and
 * whoever has a key can find its lines; keys that can be guessed, such as small numbers, need a secret of your own for
 * it, the same in all processes.
 */
export type LogKeys = 'plain' | 'hashed' | 'none' | { readonly secret: string };

export type FailurePolicy = 'park' | 'halt' | 'skip';

/** How a failed event is retried. */
export interface RetryOptions extends Partial<Omit<RetryPolicy, 'maxElapsed' | 'initialDelay' | 'maxDelay'>> {
  /** Gives up this long after the first failure, whatever `attempts` allows. Default: no limit. */
  readonly maxElapsed?: Duration;
  /** The backoff after the first failure. Default 100 ms. */
  readonly initialDelay?: Duration;
  /** The longest backoff. Default 30 s. */
  readonly maxDelay?: Duration;
}

export interface ParkingOptions {
  /** Letters of one key (default 100,000), and of all (default 1,000,000); at the limit the key halts. */
  readonly limits: LetterLimits;
  /** Milliseconds between looks for keys that somebody released. Default 1,000. */
  readonly poll: Duration;
  /**
   * Keys that are out of retries are tried again after `initialDelay`, doubling up to `maxDelay`; null for never. Default:
   * 30 s to 15 min for retryable errors only, unless `onFailure`, `retry.attempts` or `retry.maxElapsed` is set. A
   * schedule that is set here also releases keys parked by permanent errors.
   */
  readonly schedule: { readonly initialDelay: Duration; readonly maxDelay: Duration } | null;
  /**
   * Released keys that are handled at once, beside `concurrency`. Default: 4, and more while `concurrency` is not used up.
   * If only `concurrency` is set, events that overflow by default run within that.
   */
  readonly concurrency: number;
  /** Starts with a changed key mapping although dead letters wait. The error `PIPELINE_KEY_MAPPING` gives the value. */
  readonly acceptKeyMapping?: string | undefined;
}

/** What `onReplayStart` is told. */
export interface ReplayStart {
  /** The replay's name. */
  readonly replay: string;
  /** Events after this position are going to be replayed, … */
  readonly from: Position;
  /** … up to this one, inclusive. */
  readonly to: Position;
  /** Set if only the events of this key are replayed. The other keys' part of a projection must then be kept. */
  readonly key?: string | undefined;
  /** Set if only the events of this type are replayed. */
  readonly type?: string | undefined;
  /** Aborts when the replay is stopped meanwhile. */
  readonly signal: AbortSignal;
  readonly log: Logger;
}

interface CommonOptions {
  /**
   * Names the offset, and by default slot and publication: 1 to 50 of a-z, 0-9, - and _. It must not change
   * between runs.
   */
  readonly name: string;
  /** A log, or one in partitions that all processes of the pipeline share. */
  readonly source: Source | PartitionedSource;
  readonly offsets: OffsetStore;
  /**
   * Selects the events to handle, also in replays: a function that returns a boolean, or `{ types }`. Other events move the
   * offset and are recorded in the history, but reach no handler. If the function throws, the event fails as if its handler
   * had. It runs on the main thread. Default: all events.
   */
  readonly filter?: FilterOption;
  /** How many keys run at once in this process. Default: what `handle` brings along, such as 1,000 of `relayKafka`; else 32, for each of `threads`. */
  readonly concurrency?: number;
  /**
   * Default: 10 attempts, from 100 ms up to 30 s, doubling, full jitter, for every error but a `PermanentError`.
   */
  readonly retry?: RetryOptions;
  /**
   * The circuit breaker pauses dispatch while many keys fail and none succeeds, so that an outage spends no attempts.
   * Default: on.
   */
  readonly breaker?: boolean | BreakerOptions;
  /** The most handler calls per second in this process, including retries, dead letters and replays. Default: no limit. */
  readonly rateLimit?: number;
  /**
   * What becomes of an event that no retry could help. `park` (default with `deadLetters`): it and the later events
   * of its key go to the dead-letter table, in order, until somebody releases the key. `skip`: it alone goes there.
   * `halt` (default without): its key stands still and holds the log, until `control.retry` or a restart. Left unset,
   * keys are also tried again by `parking.schedule`.
   */
  readonly onFailure?: FailurePolicy;
  /** Where parked and skipped events are kept, such as `deadLetters({ postgres: { url } })`. */
  readonly deadLetters?: DeadLetterStore;
  /** Limits of the dead-letter table, and when parked keys are tried again by themselves. */
  readonly parking?: Partial<ParkingOptions>;
  /**
   * Milliseconds after which `ctx.signal` of a handler aborts. Its key waits until the handler has really ended, and
   * is in `status().stuckKeys` meanwhile; other keys go on. Default: none.
   */
  readonly handlerTimeout?: Duration;
  /** How many events of one key the window may hold. Default: as many as it holds in all. */
  readonly maxPerKey?: number;
  /**
   * What follows when a key has so many: `pause` (default) reads no more of the log until it has fewer, `park` has
   * the rest stored in the dead-letter table and handled from there, in order, and the other keys don't notice.
   * With `deadLetters`, slow, failing and held keys overflow automatically, unless `maxPerKey` or `'pause'` is set.
   */
  readonly overflow?: 'pause' | 'park';
  /**
   * How much may be admitted and not settled: events (default 10,000) and their bytes (default 64 MiB). When it
   * is full the log is paused; `status().paused` says so.
   */
  readonly window?: { readonly events?: number; readonly bytes?: Size };
  /** Milliseconds between commits of the offset, default 100: what a crash may deliver again. */
  readonly commitInterval?: Duration;
  /** Milliseconds that handlers in flight get to end when the pipeline stops, default 30,000; then `ctx.signal` aborts. */
  readonly drainTimeout?: Duration;
  /**
   * Awaited before the first event of a new replay is handled, so that a projection can empty itself; not when a replay
   * that was interrupted goes on. Called again when the process ends before anything of the replay was saved. When it
   * throws, the replay does not start.
   */
  onReplayStart?(start: ReplayStart): unknown;
  /** Records every event, for replays beyond the log and for `verify`. Needs `deadLetters`. Default: off. */
  readonly history?: HistoryOptions;
  /** Deletes rows of the outbox that every pipeline on it has settled. Default: none are deleted. */
  readonly prune?: PruneOptions;
  /** A pino logger, or anything with its methods. Default: pino to stderr, its level from LOG_LEVEL or info. */
  readonly log?: Logger;
  /**
   * How keys come into log lines, those of `ctx.log` among them: `plain` (default), `hashed`, `{ secret }` (hashed with a
   * secret of yours, which keys that can be guessed need), or `none`. Texts of errors are searched for the key that they
   * are about.
   */
  readonly logKeys?: LogKeys;
}

export interface PipelineOptions extends CommonOptions {
  readonly threads?: undefined;
  readonly batch?: undefined;
  /** Further handlers, by the names by which a replay chooses one. */
  readonly handlers?: Readonly<Record<string, Handler>>;
  handle(event: OutboxEvent, ctx: HandlerContext): unknown;
}

export interface BatchPipelineOptions extends CommonOptions {
  readonly threads?: undefined;
  /** Passes an array of events to the handler: of one key (`{ max }`), or of many (`{ across: 'keys' }`). */
  readonly batch: BatchOptions;
  /** Further handlers, by the names by which a replay chooses one. */
  readonly handlers?: Readonly<Record<string, BatchHandler<BatchContext>>>;
  handle(events: readonly OutboxEvent[], ctx: BatchContext): unknown;
}

/** A function can't cross to a thread: handlers are modules here, each with its handler as the default export. */
export interface ThreadedPipelineOptions extends CommonOptions {
  /** Runs handlers in worker threads: so many, or with what else there is to say of them. Keys go to threads by their hash. */
  readonly threads: number | ThreadsOptions;
  /** Passes an array of events to the handlers: of one key (`{ max }`), or of many keys of one thread (`{ across: 'keys' }`). */
  readonly batch?: BatchOptions;
  /** Further handlers, by the names by which a replay chooses one. */
  readonly handlers?: Readonly<Record<string, URL>>;
  /** Such as `new URL('./handler.js', import.meta.url)`. */
  readonly handle: URL;
}

export type AnyPipelineOptions = PipelineOptions | BatchPipelineOptions | ThreadedPipelineOptions;
