import type {
  Bookmark,
  DiagnosisRequest,
  Finding,
  HandlerParts,
  Logger,
  PipelineOffsets,
  OutboxEvent,
  Source,
} from '@strandline/core';
import type {
  ControlClient,
  DeadLetterClient,
  ErrorGroups,
  InstanceDetails,
  KeyView,
  PayloadView,
  PipelineStatus,
  RetriedKeys,
  StrandList,
  StrandQuery,
  Totals,
} from '@strandline/delivery';
import type {
  KeyErasure,
  EraseReport,
  PruneReport,
  PruneRequest,
  RebuildOptions,
  RepairOptions,
  RepairReport,
  Replay,
  ReplayOptions,
  ReplayPreview,
  TailOptions,
  VerifyOptions,
  VerifyReport,
} from '@strandline/recovery';
import type { BookmarkClient } from '../operations/bookmarks.js';
import type { DestroyItem, DestroyOptions } from '../operations/destroy/destroy.js';
import type { HistoryClient } from '../operations/history.js';
import type { OffsetClient } from '../operations/offsets.js';
import type { WaitOptions, WaitResult } from '../operations/wait/waiters.js';

/**
 * A source, an offset store and a handler. It can be started once; call `definePipeline` again to restart.
 */
export interface Pipeline extends AsyncDisposable {
  readonly name: string;
  /** The source that the pipeline reads. */
  readonly source: Source;
  readonly offsets: PipelineOffsets;
  /** The lifecycle hooks and `strandline doctor` checks of its handlers. Empty until `load` has supplied them. */
  readonly handlerParts: readonly HandlerParts[];
  /** The pipeline's logger. It adds the pipeline's name, and formats keys according to `logKeys`. */
  readonly log: Logger;
  /**
   * Resolves when the pipeline is delivering events, or is standing by for another owner. Rejects with a
   * StrandlineError if it cannot start. Handlers, filters and hooks begin in the async context of this call. It does nothing
   * in a `strandline` command, whose config may boot the application.
   */
  start(): Promise<void>;
  /**
   * Shuts down gracefully: stops reading, waits for running handlers, saves the offset and releases the log.
   * Safe to call at any time and more than once. Called from a handler before its first await, it resolves
   * immediately. Do not await it later in a handler: it would wait for that handler until `drainTimeout`.
   */
  stop(): Promise<void>;
  /**
   * Resolves when the pipeline has stopped, and rejects if an error stopped it after it started. An unhandled
   * rejection ends the process, so that a stopped pipeline does not go unnoticed.
   */
  readonly finished: Promise<void>;
  status(): PipelineStatus;
  /**
   * Checks the options against this process, for `strandline doctor`. The source, stores and handlers have
   * their own checks.
   */
  diagnose(): readonly Finding[];
  /**
   * The source's checks for `strandline doctor`, including a dry run of a start from where the pipeline would resume.
   * Changes nothing.
   */
  diagnoseSource(request: DiagnosisRequest): Promise<readonly Finding[]>;
  /** The checks that a start makes of the stores, for `strandline doctor`. Changes nothing. */
  diagnoseStores(request: Pick<DiagnosisRequest, 'signal' | 'log'>): Promise<readonly Finding[]>;
  /** Counters for this process, over all its ownership sessions, excluding replays. */
  totals(): Totals;
  /**
   * This process's status report: the status, and the top ten longest-failing keys, deepest keys and
   * longest-running calls. It takes about a millisecond.
   */
  details(): InstanceDetails;
  /**
   * Sets how long a stall, a run of failures or a growing backlog may last before it is a problem. Default one minute.
   * The admin server calls it with its `stalledAfter`.
   */
  setStalledAfter(milliseconds: number): void;
  /**
   * Waits until an event is delivered, parked or skipped. It works from any process that has the pipeline's definition,
   * before the row has been read and after it was handled. Throws `PIPELINE_CONFIG` without `history`, `PIPELINE_CONTROL` for
   * invalid options, `PIPELINE_WAITERS` beyond 10,000 calls at once, and `PIPELINE_STATE` when the pipeline is stopped here.
   */
  waitFor(options: WaitOptions): Promise<WaitResult>;
  /**
   * Handles part of the log again, in order per key, whether the pipeline runs here, elsewhere or not at all.
   * A replay has its own name and offset, and leaves the pipeline's offset and dead letters unchanged.
   * Repeating an interrupted replay resumes it. Resolves once the replay is running; stopping the pipeline
   * stops it.
   *
   * Throws a `REPLAY_*` error, or an error of the source or offset store, for example if the log does not
   * reach back far enough.
   */
  replay(options: ReplayOptions): Promise<Replay>;
  /**
   * Clears keys with `onReplayStart`, and gives the handler all their events once and in order. A key is cleared only if its
   * whole sequence will follow: otherwise it is listed in `incompleteKeys`, or a rebuild of all keys is refused. It runs,
   * resumes and fails as a replay does.
   */
  rebuild(options?: RebuildOptions): Promise<Replay>;
  /** Says whether a new replay with these options would be complete, and what an inbox already has. It changes nothing, and throws what a dry run throws. */
  previewReplay(options: ReplayOptions): Promise<ReplayPreview>;
  /**
   * Yields committed events in commit order from any position, and changes nothing. It ends when its signal
   * aborts or the pipeline stops. Throws `REPLAY_CONFIG`, `REPLAY_BOOKMARK` and the source's errors.
   */
  tail(options?: TailOptions): AsyncIterable<OutboxEvent>;
  /**
   * Runs one round of pruning: deletes old outbox rows that every pipeline on the table has settled. The
   * pipeline need not run here. Throws `PIPELINE_CONFIG` and the errors of the source and offset store.
   */
  prune(request?: PruneRequest): Promise<PruneReport>;
  /**
   * Gives up the events that some keys have now in every pipeline of the outbox, deletes their outbox rows, dead letters, stored payloads
   * and keys, and rebuilds their keys if the pipeline has `onReplayStart`. Check `remains` and `unknownKeys` in the result. It works from
   * any process, and can be repeated. Throws `PIPELINE_CONFIG` without `history` or an outbox table, `PIPELINE_ERASE` and `PLAN_CHANGED`.
   */
  erase(options: EraseOptions): Promise<EraseReport>;
  /**
   * Finds the committed outbox rows that were never delivered and that the stream will not deliver. Unless it accepts something, it changes
   * nothing. It works from any process, also while the pipeline runs. Throws `VERIFY_UNAVAILABLE`, for example without `history`.
   */
  verify(options?: VerifyOptions): Promise<VerifyReport>;
  /**
   * Delivers the rows that `verify` finds, and moves the offset past a gap in the log. It delivers no live events: call
   * `start` afterwards. Throws like `verify`, and `PIPELINE_RUNNING` or `VERIFY_CONFIRMATION`.
   */
  repair(options?: RepairOptions): Promise<RepairReport>;
  /**
   * Removes what a retired pipeline has left on its servers, except for anything shared. Throws `PIPELINE_RUNNING`, the
   * source's error for an offset of another log, and `PIPELINE_DESTROY`, after which it can be repeated.
   */
  destroy(options?: DestroyOptions): Promise<readonly DestroyItem[]>;
  /** The admin client for dead letters; null without `deadLetters`. Closed when the pipeline stops. */
  readonly deadLetters: DeadLetterClient | null;
  /** The recorded events; null without `history`. Closed like `deadLetters`. */
  readonly history: HistoryClient | null;
  /**
   * Shows the saved offset, and changes it while the pipeline is not running. Closed when the pipeline stops.
   */
  readonly offset: OffsetClient;
  /** Named positions in the log, for replays and rewinds. Closed when the pipeline stops. */
  readonly bookmarks: BookmarkClient;
  /**
   * Pauses the pipeline, and holds, releases, retries, parks or skips keys. Closed when the pipeline stops.
   */
  readonly control: ControlClient;
  /**
   * Returns a sorted page of the live keys. It blocks the event loop for about a millisecond at a time,
   * however many keys there are. Throws `PIPELINE_NOT_OWNER`, and `PIPELINE_CONTROL` for an invalid query.
   */
  strands(query?: StrandQuery): Promise<StrandList>;
  /** The failing keys of this process and all parked keys, grouped by error. */
  errors(): Promise<ErrorGroups>;
  /** Retries all parked, halted and backing-off keys now, whichever process has them. Held keys stay held. */
  retryAll(): Promise<RetriedKeys>;
  /**
   * Expands a key that a listing abbreviated, and returns any other text unchanged. Throws
   * `PIPELINE_KEY_UNKNOWN`.
   *
   * @param options `searchesHistory` also finds a key whose events are all settled, for which it may read the whole history
   */
  resolveKey(text: string, options?: { readonly searchesHistory?: boolean }): Promise<string>;
  /** Returns a key's pending events, hold, dead letters and recent history. */
  key(key: string): Promise<KeyView>;
  /**
   * Returns the payload of an event pending in this process, cut to `limit` characters (default 16,384, at
   * most 1,048,576). Throws `PIPELINE_KEY_UNKNOWN` and `PIPELINE_NOT_OWNER`.
   */
  payload(key: string, position: string, limit?: number): Promise<PayloadView>;
  /** Creates a bookmark at the current end of the log. Short for `bookmarks.create(name)`. */
  bookmark(name: string): Promise<Bookmark>;
}

export interface EraseOptions extends KeyErasure {
  /** The other pipelines of the config. Each that reads the outbox and has `onReplayStart` rebuilds the keys that it gave the events. */
  readonly pipelines?: readonly Pipeline[];
}
