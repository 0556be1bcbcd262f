import type { Logger, LogReader, Position } from '@strandline/core';
import { errorFields, type PipelineConfig } from '@strandline/delivery';
import type { ReplayRequest } from './options.js';
import type { ReplayRange } from './range.js';
import type { NamedCount, Tally } from './tally.js';

/**
 * A replay's state. It is `interrupted` after `stop` and `failed` after an error. In both cases, requesting
 * the same replay again resumes it.
 */
export type ReplayState = 'running' | 'completed' | 'interrupted' | 'failed';

/** A replay's status. Its counts cover this process only, and restart at zero when a replay resumes. */
export interface ReplayStatus extends ReplayPreview {
  readonly name: string;
  readonly state: ReplayState;
  readonly dryRun: boolean;
  /** The replay begins after this position. */
  readonly from: Position;
  /** The replay ends at this position, inclusive. */
  readonly to: Position;
  /** Everything up to here is handled. */
  readonly position: Position;
  /** Handled, or counted by a dry run. */
  readonly events: number;
  /** Events that did not match the key or type filter. */
  readonly skipped: number;
  /** Events that the live pipeline had skipped, and that failed again. */
  readonly passedOver: number;
  /** Keys whose events wait because an operator holds them. */
  readonly heldKeys: number;
  /** Calls of the handler beyond the first one for an event. */
  readonly retries: number;
  /** For a replay of several keys. Unlike the other counts, these include its earlier attempts. */
  readonly keyCounts?: KeyCounts;
  /** The completed fraction of the log between `from` and `to`, or of the keys, 0 to 1; null if unknown. */
  readonly progress: number | null;
  /** Events per second. */
  readonly rate: number;
  /** Estimated milliseconds to completion at the current rate; null if unknown. */
  readonly remaining: number | null;
  /** Milliseconds that it has run in this process. */
  readonly duration: number;
}

export interface KeyCounts {
  readonly total: number;
  /** Keys that were replayed whole. */
  readonly replayed: number;
  /** Keys whose range lacks events. They are left as they are, unless `allowIncomplete` is set. */
  readonly incomplete: number;
}

export interface IncompleteKey {
  readonly key: string;
  readonly reason: string;
}

export interface ReplaySummary extends ReplayStatus {
  /** For a replay of several keys. */
  readonly incompleteKeys?: readonly IncompleteKey[];
  /**
   * Keys that a rebuild has ended at a parked or pending event, because that has failed. The live pipeline delivers it and the
   * later ones. Absent if there are none.
   */
  readonly unsettledKeys?: readonly string[];
  /** Distinct keys, counted up to 100,000. */
  readonly keys: number;
  /** The ten keys with the most events. */
  readonly topKeys: readonly NamedCount[];
  readonly topTypes: readonly NamedCount[];
}

/** A replay that was started. It is stopped with its pipeline. */
export interface Replay extends AsyncDisposable {
  readonly name: string;
  status(): ReplayStatus;
  summary(): ReplaySummary;
  /**
   * Resolves when the replay completes or is stopped. Rejects with `REPLAY_FAILED` (with key and position) if
   * a handler failed permanently, `REPLAY_TAKEN` if another process took it over, or an error of the source
   * or offset store.
   */
  readonly finished: Promise<ReplaySummary>;
  /**
   * Interrupts the replay: waits up to `drainTimeout` for running handlers, and saves its offset. Idempotent.
   * Called from a handler before its first await, it resolves immediately.
   */
  stop(): Promise<void>;
}

export interface RunningReplayOptions {
  readonly request: ReplayRequest;
  readonly preview: ReplayPreview;
  readonly range: Pick<ReplayRange, 'after' | 'until'>;
  /** The completed fraction; null if it is unknown. */
  readonly progress: () => number | null;
  readonly work: ReplayWork;
  readonly tally: Tally;
  readonly log: Logger;
}

export class RunningReplay implements Replay {
  readonly finished: Promise<ReplaySummary>;
  readonly #options: RunningReplayOptions;
  readonly #startedAt = performance.now();
  /** The fraction that earlier attempts have completed. */
  readonly #resumedAt: number | null;
  #state: ReplayState = 'running';
  #endedAt: number | null = null;

  constructor(options: RunningReplayOptions) {
    this.#options = options;
    this.#resumedAt = options.progress();
    this.finished = this.#run();
  }

  get name(): string {
    return this.#options.request.name;
  }

  /** Whether the caller is a replay's handler, before its first await. */
  get insideHandler(): boolean {
    return this.#options.work.insideHandler;
  }

  async stop(): Promise<void> {
    const { work } = this.#options;
    work.stop();
    if (work.insideHandler) return;
    // `finished` reports the error.
    await this.finished.catch(() => undefined);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  status(): ReplayStatus {
    const { request, preview, range, work, tally } = this.#options;
    const duration = (this.#endedAt ?? performance.now()) - this.#startedAt;
    const progress = this.#state === 'completed' ? 1 : this.#options.progress();
    const { keyCounts } = work;
    return {
      name: request.name,
      state: this.#state,
      dryRun: request.dryRun,
      from: range.after,
      to: range.until,
      ...preview,
      ...(keyCounts && { keyCounts, complete: preview.complete && keyCounts.incomplete === 0 }),
      // No live pipeline delivers the rest to another handler.
      ...(!request.isLive && (work.leftKeys ?? []).length > 0 && { complete: false }),
      position: work.position,
      events: tally.events,
      skipped: work.skipped,
      passedOver: work.passedOver,
      heldKeys: work.heldKeys,
      retries: work.retries,
      progress,
      rate: duration === 0 ? 0 : (tally.events * 1_000) / duration,
      remaining: this.#remaining(progress, duration),
      duration,
    };
  }

  summary(): ReplaySummary {
    const { tally, work } = this.#options;
    const counts = { keys: tally.keys, topKeys: tally.topKeys(), topTypes: tally.topTypes() };
    return {
      ...this.status(),
      ...counts,
      ...((work.leftKeys ?? []).length > 0 && { unsettledKeys: work.leftKeys ?? [] }),
      ...(work.incompleteKeys && { incompleteKeys: [...work.incompleteKeys] }),
    };
  }

  async #run(): Promise<ReplaySummary> {
    const { work, log } = this.#options;
    try {
      await work.run();
      if (work.isDone) await work.forget();
      this.#end(work.isDone ? 'completed' : 'interrupted');
      log.info({ state: this.#state, position: work.position }, 'the replay has ended');
    } catch (error) {
      this.#end('failed');
      log.error({ err: errorFields(error), position: work.position }, 'the replay was stopped by an error');
      throw error;
    }
    return this.summary();
  }

  #end(state: ReplayState): void {
    this.#state = state;
    this.#endedAt = performance.now();
  }

  #remaining(progress: number | null, duration: number): number | null {
    if (this.#state === 'completed') return 0;
    const before = this.#resumedAt;
    if (progress === null || before === null || progress <= before) return null;
    return (duration * (1 - progress)) / (progress - before);
  }
}

/** The processing of a replay's events: handling them, or counting them in a dry run. */
export interface ReplayWork {
  /** Resolves when the range is done, or after `stop`. Rejects with the error that ended it. */
  run(): Promise<void>;
  /** Removes the offset of a finished replay, so that the next replay of this name starts over. */
  forget(): Promise<void>;
  /** Starts no more calls. Those in flight may finish. */
  stop(): void;
  /** The whole range is done. */
  readonly isDone: boolean;
  /** Everything up to here is done. */
  readonly position: Position;
  /** Events that did not match the filter. */
  readonly skipped: number;
  /** Events that the live pipeline had skipped, and that failed again. */
  readonly passedOver: number;
  /** Keys whose events wait because an operator holds them. */
  readonly heldKeys: number;
  /** Calls of the handler beyond the first one for an event. */
  readonly retries: number;
  /** Whether the caller is a replay's handler, before its first await. */
  readonly insideHandler: boolean;
  /** After `run`: whether the offset has every event that was delivered. */
  readonly isSaved?: boolean;
  readonly keyCounts?: KeyCounts | undefined;
  readonly incompleteKeys?: readonly IncompleteKey[] | undefined;
  readonly leftKeys?: readonly string[];
}

/** The facts about a replay's range that are known before its first event. */
export interface ReplayPreview {
  /** False if the range lacks events, or may lack some. */
  readonly complete: boolean;
  /** Sentences that say which events the range lacks. */
  readonly omissions: readonly string[];
  /** With `fromTable`, the order in which rows of the table are replayed; otherwise null. */
  readonly tableOrder: string | null;
  /** Without a history, a replay reaches back only as far as the log does. */
  readonly hasHistory: boolean;
  /** Sentences about a request that may not do what is meant. Absent if there are none. */
  readonly warnings?: readonly string[];
}

/** The fraction of a range that lies before a position; null if it is unknown. */
export function shareOf(
  reader: Pick<LogReader, 'bytesBetween'>,
  range: Pick<ReplayRange, 'after' | 'until'>,
  position: Position,
): number | null {
  const all = reader.bytesBetween(range.after, range.until);
  const done = reader.bytesBetween(range.after, position);
  if (all === null || done === null) return null;
  return all <= 0 ? 1 : Math.min(1, Math.max(0, done / all));
}

export function previewOf(
  { omissions, tableOrder }: Pick<ReplayPreview, 'omissions' | 'tableOrder'>,
  { history }: PipelineConfig,
  warnings: readonly string[],
): ReplayPreview {
  return {
    complete: omissions.length === 0,
    omissions,
    tableOrder,
    hasHistory: history !== undefined,
    ...(warnings.length > 0 && { warnings }),
  };
}
