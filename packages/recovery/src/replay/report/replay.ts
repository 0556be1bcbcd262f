import { textOf, type ReplayWarning } from './replay-warning.js';
import { withFlags } from './advice.js';
import type { Position } from '@strandline/core';
import type { PipelineConfig } from '@strandline/delivery';
import type { ReplayMode } from '../request/options.js';
import type { IncompleteKey, ReplayPlan } from '../request/plan.js';
import type { NamedCount } from './tally.js';

/**
 * A replay's state. It is `interrupted` after `stop` and `failed` after an error. In both cases, requesting
 * the same replay again resumes it.
 */
export type ReplayState = 'running' | 'completed' | 'interrupted' | 'failed';

/** A replay's status. Its counts cover this process only, and restart at zero when a replay resumes. */
export interface ReplayStatus extends ReplayPreview {
  readonly name: string;
  readonly mode: ReplayMode;
  /** The number of selected keys, and the first ten; null for all keys. */
  readonly selection: { readonly count: number; readonly keys: readonly string[] } | null;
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
  /** The events of the `plan` that the run was started with. Absent if it continues an earlier attempt. */
  readonly plannedEvents?: number;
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
  /** The completed fraction of `plannedEvents`, or else of `keyCounts`, 0 to 1; null without either. */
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

export type { IncompleteKey };

export interface ReplaySummary extends ReplayStatus {
  /** For a dry run that has completed. */
  readonly plan?: ReplayPlan;
  /** For a replay of several keys, or into an inbox. */
  readonly incompleteKeys?: readonly IncompleteKey[];
  /** How many of those were left as they are, even with `allowIncomplete`. Absent if none. */
  readonly leftOut?: number;
  /**
   * Keys that a rebuild has ended at a parked or pending event, because that has failed. The live pipeline delivers it and the
   * later ones. Absent if there are none.
   */
  readonly unsettledKeys?: readonly string[];
  /** The earliest and the latest commit time of `events`, ISO 8601 UTC. Absent if there are none. */
  readonly committed?: { readonly first: string; readonly last: string };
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

/** The processing of a replay's events: handling them, or counting them in a dry run. */
export interface ReplayWork {
  /** Resolves when the range is done, or after `stop`. Rejects with the error that ended it. */
  run(): Promise<void>;
  /** Removes the offset of a finished replay, so that the next replay of this name starts over. A dry run has none. */
  forget?(): Promise<void>;
  /** Starts no more calls. Those in flight may finish. */
  stop(): void;
  /** The whole range is done. */
  readonly isDone: boolean;
  /** Everything up to here is done. */
  readonly position: Position;
  /** Keys whose events wait because an operator holds them. */
  readonly heldKeys?: number;
  /** Whether the caller is a replay's handler, before its first await. */
  readonly insideHandler?: boolean;
  /** After `run`: whether the offset has every event that was delivered. */
  readonly isSaved?: boolean;
}

/** What a replay has left out of the events for an inbox. Those that it applies are its `events`. */
export interface InboxCounts {
  /** Events that the inbox already had. */
  readonly recorded: number;
  /** Pending and parked events, which the live pipeline will apply. */
  readonly leftToPipeline: number;
  /** Keys that get no event, because that could apply one twice or out of order. They are among `incompleteKeys`. */
  readonly refusedKeys: number;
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
  /** Present if the handler is an inbox, or a route with one, so that the replay applies only what that lacks. */
  readonly inbox?: InboxCounts;
  /**
   * Sentences about a request that may not do what is meant. A status or summary adds those about what the handler has done in this
   * process. Absent if there are none.
   */
  readonly warnings?: readonly string[];
}

export function previewOf(
  { omissions, tableOrder }: Pick<ReplayPreview, 'omissions' | 'tableOrder'>,
  { name, history }: PipelineConfig,
  warnings: readonly ReplayWarning[],
): ReplayPreview {
  return {
    complete: omissions.length === 0,
    omissions: omissions.map((sentence) => withFlags(sentence, name)),
    tableOrder,
    hasHistory: history !== undefined,
    ...(warnings.length > 0 && { warnings: warnings.map((one) => textOf(one, name)) }),
  };
}
