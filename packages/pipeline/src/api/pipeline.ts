import type {
  Bookmark,
  Finding,
  HandlerParts,
  Logger,
  OffsetStore,
  OutboxEvent,
  Source,
} from '@strandline/core';
import type { BookmarkDesk } from '../operations/bookmarks.js';
import type { ControlDesk } from '../operations/controls.js';
import type { PipelineDesk } from '../operations/dead-letters.js';
import type { DestroyItem, DestroyOptions } from '../operations/destroy/destroy.js';
import type { HistoryClient } from '../operations/history.js';
import type { ErrorGroups } from '../operations/error-groups.js';
import type { PayloadView } from '../operations/keys.js';
import type { OffsetDesk } from '../operations/offsets.js';
import type { RetriedKeys } from '../operations/retry-all.js';
import type { PruneReport, PruneRequest } from '../prune/prune-once.js';
import type { ReplayOptions } from '../replay/options.js';
import type { Replay } from '../replay/replay.js';
import type { TailOptions } from '../replay/tail.js';
import type { InstanceDetails } from '../status/instance-details.js';
import type { KeyView } from '../status/key-view.js';
import type { PipelineStatus } from '../status/status.js';
import type { StrandList, StrandQuery } from '../status/strand-list.js';
import type { Totals } from '../telemetry/counters.js';
import type { RepairOptions, RepairReport, VerifyOptions, VerifyReport } from '../verify/report.js';

/** A source, an offset store and a handler, composed. Runs at most once: define another to run again. */
export interface Pipeline extends AsyncDisposable {
  readonly name: string;
  /** What it reads, and where it saves its offset, for whoever looks at it from outside. `stop` closes the latter. */
  readonly source: Source;
  readonly offsets: OffsetStore;
  /** What its handlers bring along, such as a look at what they need. */
  readonly handlerParts: readonly HandlerParts[];
  /** Where its lines go, for what has to do with it: they say its name, and have keys as `logKeys` asks. */
  readonly log: Logger;
  /**
   * Resolves when events are being handed out, or when another process owns the pipeline and this one stands
   * by. Rejects with a StrandlineError when the pipeline can't start.
   */
  start(): Promise<void>;
  /**
   * Drains: stops reading, lets what is in flight finish, saves the offset, releases the log. May be called at
   * any time and more than once. Called by a handler before its first await it resolves at once, since it can't
   * wait for that handler; after an await, do not await it in a handler: it would wait for itself until
   * `drainTimeout` is over.
   */
  stop(): Promise<void>;
  /**
   * Resolves when the pipeline has stopped; rejects when it had to stop after it started. Handle it: like any
   * rejected promise that nobody handles, it ends the process, since a pipeline that stops must not go unnoticed.
   */
  readonly finished: Promise<void>;
  status(): PipelineStatus;
  /** What its options ask of this process, for `strandline doctor`. Source, stores and handlers have checks of their own. */
  diagnose(): readonly Finding[];
  /** What it has done in this process, over all its terms of ownership, replays not included. */
  totals(): Totals;
  /**
   * What this process reports of itself: beside the status the keys that fail longest, those with most events here and
   * the turns that run longest, ten of each. It takes about a millisecond.
   */
  details(): InstanceDetails;
  /**
   * Handles a part of the log again, beside whoever runs the pipeline, which need not run here: in order per key, keys in
   * parallel, under a name and an offset of its own. The pipeline's own offset and dead letters stay as they are. An
   * interrupted replay goes on when the same is asked for again. Resolves when it is running; it ends with the pipeline.
   *
   * Throws `REPLAY_CONFIG`, `REPLAY_BOOKMARK`, `REPLAY_RANGE`, `REPLAY_UNFINISHED`, `REPLAY_NAME`, `REPLAY_TAKEN`,
   * `REPLAY_HOOK`, and what source and offset store throw, when the log does not reach back that far for instance.
   */
  replay(options: ReplayOptions): Promise<Replay>;
  /**
   * Committed events in commit order, as they come, from any place of the log, without touching anything. It ends with
   * its signal and with the pipeline. Throws `REPLAY_CONFIG`, `REPLAY_BOOKMARK`, and what the source throws.
   */
  tail(options?: TailOptions): AsyncIterable<OutboxEvent>;
  /**
   * Deletes rows of the outbox that are old and that every pipeline on it has settled, once, also where the pipeline runs
   * elsewhere or not at all. Throws `PIPELINE_CONFIG`, and what source and offset store throw.
   */
  prune(request?: PruneRequest): Promise<PruneReport>;
  /**
   * Finds the committed outbox rows that were never delivered and that the stream will not deliver. It changes nothing, and
   * works from any process, also while the pipeline runs. Throws `VERIFY_UNAVAILABLE`, for example without `history`.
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
  /** What could not be handled, for an operator; null without `deadLetters`. Closed when the pipeline stops. */
  readonly deadLetters: PipelineDesk | null;
  /** The recorded events; null without `history`. Closed like `deadLetters`. */
  readonly history?: HistoryClient | null;
  /** Where the pipeline stands, for an operator to look at and to change while it does not run. Closed like `offsets`. */
  readonly offset: OffsetDesk;
  /** Named positions of the log, to replay from or to go back to. Closed like `offsets`. */
  readonly bookmarks: BookmarkDesk;
  /** Pausing the pipeline, holding and releasing keys, and what else an operator does while it runs. Closed like `offsets`. */
  readonly control: ControlDesk;
  /**
   * The live keys, what needs somebody first: a page of them, in the order that is asked for. However many there are, the
   * event loop is kept for about a millisecond at a time. Throws `PIPELINE_NOT_OWNER`, and `PIPELINE_CONTROL` for a wrong
   * query.
   */
  strands(query?: StrandQuery): Promise<StrandList>;
  /** The failing keys of this process and all parked keys, grouped by error. */
  errors(): Promise<ErrorGroups>;
  /** Retries all parked, halted and backing-off keys now, whichever process has them. Held keys stay held. */
  retryAll(): Promise<RetriedKeys>;
  /** The huge key that a listing has abbreviated to `text`; any other text as it is. Throws `PIPELINE_KEY_UNKNOWN`. */
  resolveKey(text: string): Promise<string>;
  /** All that is known of one key: live, held, parked, and what has happened to it lately. */
  key(key: string): Promise<KeyView>;
  /**
   * The payload of an event that waits here, cut after so many characters (default 16,384, at most 1,048,576). Throws
   * `PIPELINE_KEY_UNKNOWN` and `PIPELINE_NOT_OWNER`.
   */
  payload(key: string, position: string, limit?: number): Promise<PayloadView>;
  /** Makes a bookmark of where the log ends now: short for `bookmarks.create(name)`. */
  bookmark(name: string): Promise<Bookmark>;
}
