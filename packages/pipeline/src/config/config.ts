import {
  partOf,
  type DeadLetterStore,
  type HandlerParts,
  type Logger,
  type OffsetStore,
  type PartitionedSource,
  type RateLimiter,
  type ReplayRun,
  type RetryPolicy,
  type Source,
} from '@strandline/core';
import type { BatchConfig } from './batch.js';
import type { BreakerConfig } from './breaker.js';
import type { PipelineFilter } from './filter.js';
import type { HistoryConfig } from './history.js';
import type {
  BatchHandler,
  FailurePolicy,
  Handler,
  LogKeys,
  ParkingOptions,
  ReplayStart,
} from './options.js';
import type { PruneConfig } from './prune.js';
import type { ParkingSchedule, RecoveryConfig } from './recovery.js';
import type { ThreadsStatus } from './threads.js';

export interface ParkingConfig extends ParkingOptions {
  readonly poll: number;
  readonly schedule: ParkingSchedule | null;
}

/** Validated options with every default filled in, and every handler a function. */
export interface PipelineConfig extends BreakerConfig {
  readonly name: string;
  /** For a partitioned source: the aggregate of all partitions, or the one that `partition` names. */
  readonly source: Source;
  readonly partitioned: PartitionedSource | undefined;
  /** Set in the copy of the config that runs one partition. */
  readonly partition?: number | undefined;
  readonly offsets: OffsetStore;
  readonly filter: PipelineFilter | undefined;
  readonly concurrency: number;
  readonly retry: RetryPolicy;
  /** Enforces `rateLimit` for all sessions and replays of this process. */
  readonly rateLimiter: RateLimiter | undefined;
  readonly onFailure: FailurePolicy;
  readonly deadLetters: DeadLetterStore | undefined;
  readonly parking: ParkingConfig;
  readonly recovery: RecoveryConfig;
  /** Milliseconds for which handlers may be started without yielding to sockets and timers. Not an option. */
  readonly dispatchSlice: number;
  /** Infinity for none. */
  readonly handlerTimeout: number;
  readonly maxPerKey: number;
  readonly overflow: 'pause' | 'park';
  readonly window: { readonly events: number; readonly bytes: number };
  readonly commitInterval: number;
  readonly drainTimeout: number;
  readonly log: Logger | undefined;
  readonly logKeys: LogKeys;
  readonly batch: BatchConfig | undefined;
  /** What runs the handlers; undefined where they are functions of this thread. */
  readonly threads: { status(): ThreadsStatus; readonly threadOf?: (key: string) => number } | undefined;
  readonly handle: Handler | BatchHandler;
  /** The function that `handle` is bound from, by which a replay recognizes the live handler. */
  readonly liveHandler?: unknown;
  /** Set in the copy of the config that runs a replay. */
  readonly replayRun?: ReplayRun | null;
  readonly handlers: Readonly<Record<string, Handler | BatchHandler>>;
  /** What the handlers bring along, each handler once. */
  readonly handlerParts: readonly HandlerParts[];
  readonly onReplayStart: ((start: ReplayStart) => unknown) | undefined;
  readonly history?: HistoryConfig | undefined;
  readonly onGap: 'stop' | 'repair';
  readonly prune: PruneConfig | undefined;
}

/** The name under which the offset and dead letters are stored, such as `orders@3`. Controls use the pipeline's name. */
export function storedAs({ name, partition }: Pick<PipelineConfig, 'name' | 'partition'>): string {
  return partition === undefined ? name : partOf(name, partition);
}
