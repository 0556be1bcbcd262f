import type {
  BatchContext,
  DeadLetterStore,
  Duration,
  HandlerContext,
  HandlerDiagnosisRequest,
  DeadLetterLimits,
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
import type { GroupsOptions } from './groups.js';
import type { HistoryOptions } from './history.js';
import type { PruneOptions } from './prune.js';
import type { StartFromOptions } from './start-from.js';
import type { ThreadsOptions } from './threads.js';

/** Handles one event. A returned promise is awaited. If it throws or rejects, the retry policy applies. */
export type Handler = (event: OutboxEvent, ctx: HandlerContext) => unknown;

/** Handles a batch, in which each key's events are in order. A `BatchHandler<BatchContext>` can report single failed events. */
export type BatchHandler<Context extends HandlerContext = HandlerContext> = (
  events: readonly OutboxEvent[],
  ctx: Context,
) => unknown;

/**
 * How keys appear in log lines: unchanged, hashed or omitted. A hash still correlates the lines of one key.
 * If keys can be guessed, such as small numbers, hash them with your own secret, the same in all processes.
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
  /** At either limit, only the affected keys halt. Give both. Default: 100,000 per key and 1,000,000 in all. */
  readonly limits: DeadLetterLimits;
  /** How often to poll for released keys. Default 1 s. */
  readonly poll: Duration;
  /**
   * A key that a retryable error has parked is tried again after `initialDelay`, doubling up to `maxDelay`; null for never.
   * After a permanent error, and with `onFailure: 'halt'`, a key waits for an operator. Default: from 30 s up to 15 min.
   */
  readonly schedule: { readonly initialDelay: Duration; readonly maxDelay: Duration } | null;
  /**
   * Handler calls for dead letters that may run at once, in addition to `concurrency`; up to 1,000. Default: dead letters
   * share `concurrency` with live events.
   */
  readonly concurrency: number;
  /** Starts with a changed key mapping although dead letters wait. The error `PIPELINE_KEY_MAPPING` gives the value. */
  readonly acceptKeyMapping?: string | undefined;
}

/** The argument of `onReplayStart`. */
export interface ReplayStart {
  /** The rebuild's name. */
  readonly replay: string;
  /** The entry of `handlers` that the rebuild calls; null for the pipeline's own handler and for a function. */
  readonly handler: string | null;
  /** Whether the rebuild calls the pipeline's own handler, however it was chosen. */
  readonly isLive: boolean;
  /** False if the range lacks events, or may lack some. A projection that is emptied now will lack them too. */
  readonly complete: boolean;
  /** The replay begins after this position. */
  readonly from: Position;
  /** The replay ends at this position, inclusive. */
  readonly to: Position;
  /** Set if only the events of this key are replayed. The other keys' part of a projection must then be kept. */
  readonly key?: string | undefined;
  /** Set if only the events of this type are replayed. */
  readonly type?: string | undefined;
  /** Aborts when the replay is stopped. */
  readonly signal: AbortSignal;
  readonly log: Logger;
}

interface CommonOptions {
  /**
   * 1 to 50 of a-z, 0-9, - and _, beginning with a letter or digit. It names the offset, and by default the slot and
   * publication, so it must not change between runs.
   */
  readonly name: string;
  /** Selects nothing, and can be removed. */
  readonly defaults?: '0.7';
  /** Where events come from: `postgres()`, `mysql()`, `kafka()` or your own source. */
  readonly source: Source | PartitionedSource;
  /** Where the offset is saved: `redisOffsets()`, `fileOffsets()`, `memoryOffsets()` for tests, or your own store. */
  readonly offsets: OffsetStore;
  /**
   * Selects the events to handle, also in replays: a function that returns a boolean, or `{ types }`. Other events move the
   * offset and are recorded in the history, but reach no handler. If the function throws, the event fails as if its handler
   * had. It runs on the main thread. Default: all events.
   */
  readonly filter?: FilterOption;
  /**
   * How many keys run at once in this process, up to 100,000. With batches across keys it counts batches, and defaults to 8,
   * or 2 per thread if that is more. Default: 32 per thread, or a ready-made handler's own, such as 1,000 for `relayKafka`.
   */
  readonly concurrency?: number;
  /** How a failed event is retried. Default: 10 attempts, with a backoff from 100 ms to 30 s. */
  readonly retry?: RetryOptions;
  /**
   * The circuit breaker pauses dispatch while many keys fail and none succeeds, so that an outage spends no attempts.
   * Default: on.
   */
  readonly breaker?: boolean | BreakerOptions;
  /**
   * The most handler calls per second in this process, including retries, dead letters and replays. A batch is one call.
   * Default: no limit.
   */
  readonly rateLimit?: number;
  /**
   * Divides the events into groups, such as tenants, that take turns within the window. Each has its own limits and circuit
   * breaker. Not with `batch.across` or a Kafka source. Default: off.
   */
  readonly groups?: GroupsOptions;
  /**
   * The policy for an event that is out of retries.
   *
   * - `park`: it and the later events of its key wait in the dead-letter table,
   * in order, until `parking.schedule` or an operator releases the key.
   * - `skip`: only this event goes to the dead-letter table, and the key continues.
   * - `halt`: the key stops and holds back the offset, until `control.retry`
   * or a restart.
   *
   * Default: `park`.
   */
  readonly onFailure?: FailurePolicy;
  /**
   * The response to a handler that has plainly not done its work, such as one that returns a failure or takes a batch for an event.
   * `fail` fails the event. `warn` settles the event and warns. Default: `fail`.
   */
  readonly onMistake?: 'warn' | 'fail';
  /**
   * The SQL store, which keeps parked and skipped events, the history and holds, such as `deadLetters({ postgres: { url } })`.
   * A Kafka or custom source needs it, and so does the reader of a replica. Default: on the source's server.
   */
  readonly deadLetters?: DeadLetterStore;
  /** Limits of the dead-letter table, and the schedule for retrying parked keys. */
  readonly parking?: Partial<ParkingOptions>;
  /**
   * Aborts a handler's `ctx.signal` after this time. Its key waits until the call has ended, and is listed in
   * `status().stuckTurns` meanwhile; other keys continue. Default: 60 s.
   */
  readonly handlerTimeout?: Duration;
  /** The most events of one key in the window. A limit replaces the automatic overflow of slow, failing and held keys. Default: no limit. */
  readonly maxPerKey?: number;
  /**
   * The behaviour at `maxPerKey`. `pause` (default) stops reading the log until the key has fewer events. `park` stores its
   * further events in the dead-letter table and handles them from there in order, so other keys continue.
   */
  readonly overflow?: 'pause' | 'park';
  /** The limit on unsettled events in memory. At the limit, reading pauses and `status().paused` says why. */
  readonly window?: {
    /** The most events, up to 10,000,000. Default 10,000. */
    readonly events?: number;
    /** The most bytes. An event takes its text plus about 400 bytes. Default 64 MiB. */
    readonly bytes?: Size;
  };
  /**
   * How often the offset is saved. Events settled since the last save are redelivered after a crash. Default
   * 100 ms.
   */
  readonly commitInterval?: Duration;
  /** How long shutdown waits for running handlers before it aborts `ctx.signal`. Calls that are known to hang get 5 s. Default 30 s. */
  readonly drainTimeout?: Duration;
  /**
   * Clears the projection of `start.key`, or of all keys if that is undefined. It is awaited before the first event of a
   * rebuild, and again whenever that starts over. If it throws, no event is delivered. A replay never calls it.
   */
  onReplayStart?(start: ReplayStart): unknown;
  /** Records every event in the SQL store, for replays beyond the log and for `verify`. Default: on if the source has an outbox table. */
  readonly history?: HistoryOptions;
  /**
   * At its first start, the pipeline begins in the history of another one, and then continues live. It replaces the source's
   * `start`.
   */
  readonly startFrom?: StartFromOptions;
  /**
   * The response to a lost slot or binlog. `repair` delivers the missing rows from the table, in the order of a column
   * instead of commit order, and then continues. It still stops where that is not safe. Default: `stop`.
   */
  readonly onGap?: 'stop' | 'repair';
  /**
   * The response to a row that cannot be mapped, such as one without a key. `park` stores it as a dead letter and parks its
   * key, and other keys continue. Default: `park`.
   */
  readonly onUndeliverable?: 'stop' | 'park';
  /** Deletes outbox rows that every pipeline on the table has settled. That ends rebuilds, unless the history keeps the payloads. Default: off. */
  readonly prune?: PruneOptions;
  /**
   * A pino logger, or an object with the same methods. Default: pino on stderr, at the level in LOG_LEVEL or
   * info.
   */
  readonly log?: Logger;
  /**
   * How keys appear in log lines, including those of `ctx.log`: `plain` (default), `hashed` (16 hex digits of an HMAC-SHA-256
   * with the pipeline's name), `{ secret }` (with your secret of at least 8 characters, for keys that can be guessed) or
   * `none`. The key is also replaced in error messages.
   */
  readonly logKeys?: LogKeys;
}

export interface PipelineOptions extends CommonOptions {
  readonly threads?: undefined;
  readonly batch?: undefined;
  /** Named alternative handlers that a replay can select. */
  readonly handlers?: Readonly<Record<string, Handler>>;
  /** Called with `(event, ctx)`. The event is settled when the call succeeds, and retried when it throws. Required without `load`. */
  handle(event: OutboxEvent, ctx: HandlerContext): unknown;
}

export interface BatchPipelineOptions extends CommonOptions {
  readonly threads?: undefined;
  /** Passes an array of events to the handler: of one key (`{ max }`), or of many (`{ across: 'keys' }`). */
  readonly batch: BatchOptions;
  /** Named alternative handlers that a replay can select. */
  readonly handlers?: Readonly<Record<string, BatchHandler<BatchContext>>>;
  /** With `batch`, it is called with `(events, ctx)`. */
  handle(events: readonly OutboxEvent[], ctx: BatchContext): unknown;
}

/** Options of a pipeline whose handlers run in threads. Each handler is the default export of a module. */
export interface ThreadedPipelineOptions extends CommonOptions {
  /**
   * Runs handlers in worker threads: their number, or detailed options. Keys are assigned to threads by hash.
   */
  readonly threads: number | ThreadsOptions;
  /** With `threads`, a batch has the keys of one thread. */
  readonly batch?: BatchOptions;
  /** Named alternative handlers that a replay can select. */
  readonly handlers?: Readonly<Record<string, URL>>;
  /** With `threads`, it is the URL of a module whose default export is the handler: `new URL('./handler.js', import.meta.url)`. */
  readonly handle: URL;
}

/** What `load` returns: the options of the same names, and a clean-up. Each is called as a method. */
export interface LoadedHandlers<Handle = Handler> extends Pick<CommonOptions, 'onReplayStart'> {
  readonly handle: Handle;
  readonly handlers?: Readonly<Record<string, Handle>>;
  /** Called once, when the pipeline or the command stops, after the last handler call. */
  close?(): unknown;
}

export type LoadHandlers<Handle = Handler> = (
  request: HandlerDiagnosisRequest,
) => LoadedHandlers<Handle> | PromiseLike<LoadedHandlers<Handle>>;

export interface LoadingPipelineOptions<Handle = Handler> extends Omit<CommonOptions, 'onReplayStart'> {
  readonly threads?: undefined;
  /**
   * Replaces `handle`, `handlers` and `onReplayStart`: a function that returns them, and optionally `close`. Only a start, a
   * replay, a rebuild, a repair and `destroy` call it, so other commands work without the application.
   */
  readonly load: LoadHandlers<Handle>;
}

export type AnyPipelineOptions = PipelineOptions | BatchPipelineOptions | ThreadedPipelineOptions;
