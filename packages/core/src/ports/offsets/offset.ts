import type { BookmarkStore } from './bookmarks.js';
import type { ControlStore, FormerControls } from './controls.js';
import type { Finding } from '../../findings/finding.js';
import type { InstanceStore } from './instances.js';
import type { Position, PositionRange } from '../../position.js';
import type { SourceIdentity } from './source-identity.js';

/** A pipeline's saved progress. */
export interface Offset {
  readonly identity: SourceIdentity;
  /** Everything up to here, inclusive, is settled. */
  readonly watermark: Position;
  /** Settled ranges above the watermark, in log order. */
  readonly completed: readonly PositionRange[];
  /** The ownership generation. Each new owner increments it. */
  readonly epoch: number;
  /** Incremented by each commit of one owner. A commit with an older revision is ignored. */
  readonly revision: number;
  /** When it was saved, ISO 8601 UTC, by the owner's clock. */
  readonly savedAt: string;
}

/** The result of a commit. */
export type CommitResult =
  /** Durably saved, as far as the store can tell. */
  | 'saved'
  /** Saved over an older epoch or an empty store, which means that the store lost an acknowledged write. */
  | 'restored'
  /** Not saved: the store already has this revision or a newer one of the same owner. */
  | 'stale'
  /** Not saved: a newer epoch owns the pipeline. The caller must stop at once. */
  | 'fenced';

/** The contents of a pipeline's first offset. */
export interface OffsetSeed {
  readonly identity: SourceIdentity;
  readonly watermark: Position;
}

/** An offset set by an operator. */
export interface OffsetChange extends OffsetSeed {
  readonly completed: readonly PositionRange[];
}

/** The offset that an operator's change replaced. */
export interface ReplacedOffset {
  /** Null when there was none. */
  readonly offset: OffsetChange | null;
  /** ISO 8601 UTC. */
  readonly replacedAt: string;
  /**
   * The epoch that the store has reached, while the pipeline has no offset to show it. Without it, a reset that a restore of the
   * store brings back is applied again.
   */
  readonly resetEpoch?: number;
}

/** A pipeline that has an offset. */
export interface RegisteredPipeline {
  readonly pipeline: string;
  readonly offset: Offset;
}

/**
 * Stores one offset per pipeline, with its bookmarks. Every implementation must pass `offsetStoreSuite`.
 *
 * Throws `OFFSETS_UNAVAILABLE` (transient) if the store is unreachable or times out, `OFFSETS_CORRUPT` if its
 * contents cannot be read, and `OFFSETS_CONFIG` for invalid options.
 */
export interface OffsetStore {
  /** A short name for logs, without credentials. */
  readonly name: string;
  /** Its offsets end with the process, so a missing one was not lost by accident. */
  readonly isVolatile?: boolean;
  /** The saved offset, or null when there is none. */
  load(pipeline: string): Promise<Offset | null>;
  /**
   * Takes ownership: atomically increments the epoch and returns the resulting offset. A missing offset is
   * created from `seed`; in an existing one, only the identity is replaced.
   *
   * @param revision that of the offset from which the seed's identity was derived. An offset with another revision keeps
   * its identity: a claim can arrive after later commits, even after its process has ended, and must not undo them. It is -1
   * if the caller found no offset.
   */
  claim(pipeline: string, seed: OffsetSeed, revision?: number): Promise<Offset>;
  /** Saves the offset atomically, fenced by epoch and then by revision. */
  commit(pipeline: string, offset: Offset): Promise<CommitResult>;
  /**
   * Replaces the offset that the caller has `read`, or resets the pipeline if the replacement is null.
   * Returns `changed` and does nothing if the stored offset differs from `read`. Every commit is then fenced
   * until the next claim, which gets a higher epoch than any before. The previous offset is kept until the
   * next replacement.
   */
  replace(pipeline: string, read: Offset | null, by: OffsetChange | null): Promise<'replaced' | 'changed'>;
  /** Returns the offset that the last `replace` overwrote, for undo; null if there is none. */
  replaced(pipeline: string): Promise<ReplacedOffset | null>;
  /**
   * Lists the pipelines that have an offset, in no particular order. It includes every offset that exists
   * throughout the call, and throws if one cannot be read, so that callers do not mistake it for absent.
   */
  list(): Promise<readonly RegisteredPipeline[]>;
  /** The names in `list`, and those of the pipelines that were reset. Without it, a reset can hide the loss of the SQL store. */
  names?(): Promise<readonly string[]>;
  /**
   * Erases everything kept under the name, the offset last. Unlike `replace` it also forgets the epoch, and so fences
   * nobody: the pipeline must not be running. Idempotent.
   */
  remove?(pipeline: string): Promise<void>;
  readonly bookmarks: BookmarkStore;
  /**
   * Leave this and `controls` out of a new store, because a pipeline keeps both in its SQL store. Only a pipeline in a
   * test, which has none, reports here.
   */
  readonly instances?: InstanceStore | undefined;
  /** A pipeline with a SQL store moves the pause and holds that it finds here to that store. */
  readonly controls?: ControlStore | FormerControls | undefined;
  /**
   * Throws if an offset could not be saved under the name, and changes nothing. A start calls it before the source creates
   * anything that would outlast a failed claim, such as a replication slot.
   */
  checkWritable?(pipeline: string): Promise<void>;
  /** Checks the store's server for settings that could lose the offset. With a pipeline, it may also check what that one has stored. */
  diagnose?(pipeline?: string): Promise<readonly Finding[]>;
  /** Idempotent. Commits in progress may fail. */
  close(): Promise<void>;
}

/** The offset store as a pipeline uses it: `controls` and `instances` lead to the SQL store, or to memory in a test. */
export interface PipelineOffsets extends OffsetStore {
  readonly instances: InstanceStore;
  readonly controls: ControlStore;
}
