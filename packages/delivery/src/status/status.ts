import type { ExecutorCounts, SourceStatus } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import type { ThreadsStatus } from '../config/threads.js';
import type { DeadLetterStatus } from '../dead-letters/dead-letter-queue.js';
import type { BreakerStatus } from '../engine/destination.js';
import type { StuckCall } from '../engine/in-flight.js';
import type { SessionView } from '../session/view.js';
import { NO_OUTCOMES, type Outcomes } from '../telemetry/counters.js';
import type { HungCall } from '../telemetry/hung-calls.js';
import type { PauseReason, PipelineState } from '../telemetry/states.js';
import { groupsOf, type GroupsStatus } from './group-status.js';
import { lagOf } from './lag.js';
import type { PruneStatus } from './prune-status.js';

/** The status of a pipeline. */
export interface PipelineStatus extends ExecutorCounts, Outcomes, DeadLetterStatus {
  readonly name: string;
  readonly state: PipelineState;
  /** Whether this process owns the pipeline. If not, the log fields describe its last ownership session. */
  readonly owned: boolean;
  /** Why reading is paused; null if it is not. */
  readonly paused: PauseReason | null;
  /** Everything up to here is settled; null before the first ownership. */
  readonly watermark: string | null;
  /** The watermark in the offset store. */
  readonly savedWatermark: string | null;
  /** Events that are settled but not saved yet. */
  readonly unsaved: number;
  readonly epoch: number | null;
  /** Whether the last commit reached the offset store. */
  readonly offsetsAvailable: boolean;
  /**
   * Whether the offset store answered its last check, which is made every second. This covers standbys and
   * idle owners, which do not commit.
   */
  readonly offsetsReached: boolean;
  /** The error code of the last failed attempt to open the pipeline, while it is retrying; otherwise null. */
  readonly notOpened: string | null;
  /** This process is checking a new server or planning an automatic repair, or waits for another that does. */
  readonly repairing: boolean;
  /** Meanwhile: the rows and history entries that it has read. */
  readonly compared?: number | undefined;
  /** The automatic repairs of all processes, and the latest one with its error code, as of the last ownership. */
  readonly repairs: number;
  readonly lastRepair: { readonly at: string; readonly code: string; readonly rows: number } | null;
  /** Present while the outbox has rows that the owner's check has found undelivered: their number. */
  readonly undelivered?: number | undefined;
  /** Present if the pipeline began, or will begin, in the history of another one. */
  readonly startFrom?: StartFromStatus | undefined;
  readonly source: SourceStatus | null;
  /** Handlers that have not ended within `handlerTimeout`, oldest first. */
  readonly stuckTurns: readonly StuckCall[];
  /** Calls still running after `handlerTimeout`, or after 30 seconds without one, dead letters included. Oldest first. */
  readonly hungCalls: readonly HungCall[];
  /** Null before the first ownership. */
  readonly breaker: BreakerStatus | null;
  /** Present with the option `groups`, from the first ownership on. */
  readonly groups?: GroupsStatus;
  /** The pruner's status in this ownership session; null without `prune`. */
  readonly prune: PruneStatus | null;
  /** The threads that handlers run in; null without `threads`. */
  readonly threads: ThreadsStatus | null;
  /** The limits on unsettled events and their bytes. */
  readonly window: { readonly events: number; readonly bytes: number };
  /**
   * Events committed before this time are settled. ISO 8601 UTC by the source's clock; null before the first
   * event.
   */
  readonly settledBefore: string | null;
  /**
   * Events in the dead-letter table that are on their way to the handler, after an overflow or a retry. The lag is their sum with
   * `unsettled`. Those of parked and held keys do not count.
   */
  readonly storedEvents?: number | undefined;
  /** The commit time of the oldest event that is unsettled or among those, by the same clock; null if there is none. */
  readonly oldestCommit: string | null;
  /** The commit time of the last event read, by the same clock; null before the first, and with partitions. */
  readonly newestCommit: string | null;
  /** With a partitioned source: this process's partitions, in order. The other fields aggregate them. */
  readonly partitions?: readonly PartitionStatus[];
}

export interface StartFromStatus {
  /** The other pipeline. */
  readonly pipeline: string;
  /** It has reached the end of the log with no key parked, so reads can switch to it. It then stays true. */
  readonly caughtUp: boolean;
  /** ISO 8601 UTC. */
  readonly caughtUpAt: string | null;
  /** The events that it takes from the history, and how many of those remain. Null while they are being listed. */
  readonly events: number | null;
  readonly remaining: number | null;
  /** False if events of the range are missing, or may be. `omissions` says which. */
  readonly complete: boolean;
  readonly omissions: string[];
}

/** The status of one partition that this process owns or is waiting for. */
export interface PartitionStatus extends Pick<
  PipelineStatus,
  | 'state'
  | 'paused'
  | 'watermark'
  | 'savedWatermark'
  | 'epoch'
  | 'unsettled'
  | 'settled'
  | 'ignored'
  | 'strands'
  | 'source'
> {
  readonly partition: number;
}

export const NO_COUNTS: ExecutorCounts = {
  unsettled: 0,
  bytes: 0,
  strands: 0,
  running: 0,
  stuck: 0,
  backoff: 0,
  exhausted: 0,
  halted: 0,
  held: 0,
  parked: 0,
  settled: 0,
};

export const NO_DEAD_LETTERS: DeadLetterStatus = {
  releasing: [],
  overflowing: 0,
  heldReleased: 0,
  fullKeys: [],
  lettersAvailable: true,
  suspecting: false,
};

export const NO_REPAIRS = { repairing: false, repairs: 0, lastRepair: null } as const;

export type RunnerStatus = Omit<PipelineStatus, 'offsetsReached'>;

export function statusOf(
  { name, window, threads }: Pick<PipelineConfig, 'name' | 'window' | 'threads'>,
  runner: Pick<
    PipelineStatus,
    'state' | 'owned' | 'notOpened' | 'prune' | 'startFrom' | keyof typeof NO_REPAIRS
  >,
  session: SessionView | null,
): RunnerStatus {
  const lag = session && lagOf(session);
  return {
    name,
    ...runner,
    window,
    threads: threads?.status() ?? null,
    paused: session?.backpressure.reason ?? null,
    watermark: session?.executor.progress.watermark ?? null,
    savedWatermark: session?.committer.watermark ?? null,
    unsaved: session?.committer.unsaved ?? 0,
    epoch: session?.stream.offset.epoch ?? null,
    offsetsAvailable: session?.committer.available ?? true,
    source: session?.stream.status() ?? null,
    stuckTurns: session?.dispatcher.inFlight.stuck() ?? [],
    hungCalls: session?.counters.hung.list() ?? [],
    breaker: session?.dispatcher.gate.status() ?? null,
    ...groupsOf(session),
    ...(session?.counters.sessionOutcomes(session.executor.progress.settled) ?? NO_OUTCOMES),
    ...(session?.deadLetters?.status() ?? NO_DEAD_LETTERS),
    settledBefore: session?.admission.settledBefore ?? null,
    storedEvents: lag?.storedEvents ?? 0,
    oldestCommit: lag?.oldest?.commitTime ?? null,
    newestCommit: session?.admission.newest?.transaction.commitTime ?? null,
    ...(session?.executor.counts() ?? NO_COUNTS),
  };
}
