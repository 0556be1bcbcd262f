import {
  partOf,
  type Bookmark,
  type Offset,
  type OffsetChange,
  type OffsetStore,
  type PartitionedSource,
  type PipelineOffsets,
  type RateLimiter,
  type RegisteredPipeline,
  type ReplayNotes,
  type ReplayRun,
  type StoredCheckpoint,
} from '@strandline/core';
import type { CallOrigin } from '../support/call-origin.js';
import type { CompleteSource, CompleteStore } from '../support/complete-ports.js';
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

interface Environment {
  /** The config has no `deadLetters`. */
  readonly isStoreImplied: boolean;
  /** The SQL store follows from the source's URL, so no other environment uses it. */
  readonly hasOwnStore: boolean;
  /** The pipeline's offsets for databases that this one may have replaced. */
  readonly formerOffsets: () => Promise<readonly FormerOffset[]>;
  /** The offset store with the names of all environments. */
  readonly sharedOffsets: OffsetStore;
  /** Stores the offset's name, as the first write to the offset store would. A slot that is older than the name would be a sign of a lost SQL store. */
  readonly settleName: () => Promise<void>;
  /** A new pipeline never gets a name without a scope, so this one has run. */
  readonly hasPlainName: () => Promise<boolean>;
  /** It has run with the plain name in an earlier release, and must not start before `keepPlainName`. */
  readonly awaitsSetup: () => Promise<boolean>;
  readonly keepPlainName: () => Promise<void>;
  /** The name with its present scope, which `offsets` accepts even after the SQL store has forgotten that. */
  readonly pinnedName: (name: string) => Promise<string>;
  /** To be called when the pipeline's rows in the SQL store have been deleted. */
  readonly forgetName: () => void;
  /** Null unless the offset has this database's identity, but another server seems to have saved it. */
  readonly savedElsewhere: () => Promise<SavedElsewhere | null>;
  /** Null unless the pipeline's checkpoint was saved with an offset under another name, as before a move. */
  readonly formerPlace: (pipeline: string, checkpoint: StoredCheckpoint) => Promise<FormerPlace | null>;
}

/** A pipeline's records in the offset store under the name that another database gives them. */
export interface FormerPlace {
  /** Such as `orders/shop.3f9a1c0e`. */
  readonly name: string;
  load(): Promise<Offset | null>;
  replaced(): Promise<OffsetChange | null>;
  bookmarks(): Promise<readonly Bookmark[]>;
  /** All offsets of that database, by their names without the scope. */
  list(): Promise<readonly RegisteredPipeline[]>;
}

export interface SavedElsewhere {
  /** The offset's stored name. */
  readonly name: string;
  /** Without its rows in the SQL store, this database would get another name. */
  readonly canLeave: boolean;
}

export interface FormerOffset extends RegisteredPipeline {
  /** The other pipelines whose checkpoint in the SQL store is this database's own. Empty if the offset is this database's too. */
  readonly neighbours: readonly {
    readonly pipeline: string;
    /** It also has an offset for that other database. */
    readonly runsInBoth: boolean;
  }[];
}

/** The name under which the offset and dead letters are stored, such as `orders@3`. Controls use the pipeline's name. */
export function storedAs({ name, partition }: Pick<PipelineConfig, 'name' | 'partition'>): string {
  return partition === undefined ? name : partOf(name, partition);
}
