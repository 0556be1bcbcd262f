import type { Logger, LogRelation, Offset, OffsetSeed, OpenRequest, SourceStream } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import type { HistoryMarker } from '../checkpoint/final-release.js';
import type { SavedProgress } from '../checkpoint/progress.js';
import type { Recording } from '../engine/recorder.js';
import type { Background, BackgroundWork } from '../session/background.js';
import type { Session } from '../session/session.js';
import { NO_REPAIRS, type RunnerStatus } from '../status/status.js';
import type { RepairPosition } from '../support/position.js';
import type { Counters } from '../telemetry/counters.js';

/** All that delivery needs from the package `recovery`, which it does not import. */
export interface Recovery {
  forRunner(runner: RunnerParts): RunnerRecovery;
  /**
   * Ends the claim on the history of a replay whose holds were released. Returns whether it had one.
   *
   * @param isAbandoned is given that result. True also removes the replay's progress.
   */
  release(
    config: PipelineConfig,
    replay: string,
    isAbandoned: (wasPinned: boolean) => boolean,
  ): Promise<boolean>;
  readonly historyMarker: HistoryMarker;
}

export interface RunnerParts {
  readonly config: PipelineConfig;
  readonly signal: AbortSignal;
  readonly log: Logger;
  readonly counters: Counters;
}

/** What earlier owners saved about the log. */
export interface EarlierLog {
  /** Offsets whose marks say how far the log was read without events. */
  readonly marks: readonly OffsetSeed[];
  readonly relationTo: (saved: OffsetSeed) => Promise<LogRelation>;
}

export type RecoveryStatus = Pick<
  RunnerStatus,
  'prune' | 'startFrom' | 'compared' | 'undelivered' | keyof typeof NO_REPAIRS
>;

/** The hooks of one log's runner, in the order in which it calls them for each session. */
export interface RunnerRecovery {
  /** May place the first offset. Returns whether the log is on a new server that has passed its check. */
  beforeOpen(): Promise<boolean>;
  /**
   * Opens the source. The stream may begin with rows of the table that the log has lost.
   * @param progress what `request.load` has read
   */
  open(request: OpenRequest, progress: () => SavedProgress): Promise<SourceStream>;
  /** Rethrows the error of `open`, unless the next attempt may succeed: a new server has been checked, or a gap repaired. */
  recover(error: unknown, failedAt: Offset | null): Promise<void>;
  /** Whether the plan that a position names is that of `startFrom`, and not of a repair. */
  isStartPlan(plan: string): Promise<boolean>;
  /** Whether a repair has no rows to deliver. */
  isEmptyPlan(at: RepairPosition): Promise<boolean>;
  /** Called before dead letters get the keys of a changed mapping. */
  keysChanged(): Promise<void>;
  /** Claims the history. Null if there is none. */
  record(stream: SourceStream, earlier: EarlierLog): Promise<Recording | null>;
  /** All stores are claimed. Work that should precede the first event starts here. */
  claimed(stream: SourceStream, background: Background): Promise<void>;
  /** The pipeline runs again, in this process or another, after a session has ended. */
  continued(last: Session): void;
  workBeside(session: Session): readonly BackgroundWork[];
  /** Whether to open the source again after a session has ended with an error that is not transient. */
  reopensAfter(error: unknown, session: Session): Promise<boolean>;
  /** The runner ends. Adds the known facts about a gap to its error, if it has one. Never rejects. */
  close(error: unknown, last: Session | null): Promise<void>;
  status(session: Session | null): RecoveryStatus;
}

const nothing = (): Promise<void> => Promise.resolve();
const no = (): Promise<boolean> => Promise.resolve(false);

/** Keeps no history and repairs nothing: a gap in the log stops the pipeline with the source's error. */
export const NO_RECOVERY: Recovery = {
  forRunner: ({ config }) => ({
    beforeOpen: no,
    open: (request) => config.source.open(request),
    recover(error: unknown): never {
      throw error;
    },
    isStartPlan: no,
    isEmptyPlan: no,
    keysChanged: nothing,
    record: () => Promise.resolve(null),
    claimed: nothing,
    continued: () => undefined,
    workBeside: () => [],
    reopensAfter: no,
    close: nothing,
    status: () => ({ prune: null, ...NO_REPAIRS }),
  }),
  release: no,
  historyMarker: () => Promise.resolve(() => ({})),
};
