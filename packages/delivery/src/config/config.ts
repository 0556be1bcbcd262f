import {
  partOf,
  type OffsetStore,
  type PartitionedSource,
  type PipelineOffsets,
  type RateLimiter,
  type ReplayNotes,
  type ReplayRun,
} from '@strandline/core';
import type { CallOrigin } from '../support/call-origin.js';
import type { CompleteSource, CompleteStore } from '../support/complete-ports.js';
import type { Environment } from './environment-port.js';
import type { PipelineFilter } from './filter.js';
import type { GroupsConfig } from './groups.js';
import type { HistoryConfig } from './history.js';
import type { Mistakes } from './mistakes.js';
import type { BatchHandler, Handler } from './options.js';
import type { ParsedOptions } from './schema.js';
import type { ThreadsStatus } from './threads.js';
import type { UserCode } from './user-code.js';

/**
 * The validated options with every default filled in. An option that is used as it was parsed gets its type from the
 * schema, and needs no entry in this file.
 */
export type PipelineConfig = Readonly<
  Omit<ParsedOptions, keyof BuiltConfig | 'handlers' | 'onReplayStart' | 'load'>
> &
  BuiltConfig;

/** The fields that are built from the options, and replace any option of the same name. */
interface BuiltConfig {
  /** For a partitioned source: the aggregate of all partitions, or the one that `partition` names. */
  readonly source: CompleteSource;
  readonly deadLetters?: CompleteStore | undefined;
  readonly offsets: PipelineOffsets;
  /** The same store, with its own `controls` and `instances` if it has any. */
  readonly offsetStore: OffsetStore;
  /** An owner's duties to the SQL store's pause and holds; see `SqlControls`. Unset without state tables. */
  readonly sqlControls?: Record<'prepare' | 'takeOver' | 'moveAgain', () => Promise<void>> | undefined;
  readonly partitioned: PartitionedSource | undefined;
  /** Set in the copy of the config that runs one partition. */
  readonly partition?: number | undefined;
  readonly filter: PipelineFilter | undefined;
  readonly groups?: GroupsConfig | undefined;
  /** Enforces `rateLimit` for all sessions and replays of this process. */
  readonly rateLimiter: RateLimiter | undefined;
  /** Milliseconds for which handlers may be started without yielding to sockets and timers. Not an option. */
  readonly dispatchSlice: number;
  /** The thread pool; undefined if handlers run on the main thread. */
  readonly threads: { status(): ThreadsStatus; readonly threadOf?: (key: string) => number } | undefined;
  readonly handle: Handler | BatchHandler;
  readonly code: UserCode;
  readonly origin: CallOrigin;
  readonly mistakes: Mistakes;
  /** Set in the copy of the config that reads only the rows of a repair. No other key will come to show that a waiting one is no outage. */
  readonly isRepairOnly?: boolean;
  /** Set in the copy of the config that runs a replay. */
  readonly replayRun?: ReplayRun | null;
  /** Set in the same copy. */
  readonly replayNotes?: ReplayNotes;
  /** Set in the same copy. See `CallRecord`. */
  readonly usesLiveRecords?: boolean;
  readonly history?: HistoryConfig | undefined;
  /** Set if the source is a database, except in `testPipeline`. */
  readonly environment?: Environment | undefined;
}

/** The name under which the offset and dead letters are stored, such as `orders@3`. Controls use the pipeline's name. */
export function storedAs({ name, partition }: Pick<PipelineConfig, 'name' | 'partition'>): string {
  return partition === undefined ? name : partOf(name, partition);
}
