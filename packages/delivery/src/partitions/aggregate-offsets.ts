import {
  partOf,
  type Bookmark,
  type BookmarkStore,
  type CommitResult,
  type ControlStore,
  type Finding,
  type InstanceStore,
  type LogState,
  type Offset,
  type OffsetChange,
  type PipelineOffsets,
  type Position,
  type RegisteredPipeline,
  type ReplacedOffset,
  type SourceIdentity,
} from '@strandline/core';
import { PipelineError } from '../support/errors.js';
import {
  aggregateIdentity,
  identityIn,
  joinPositions,
  requirePositions,
  splitPosition,
} from './aggregate-position.js';
import { queryAll } from './per-partition.js';

/** The longest interval, in milliseconds, between the partitions' writes of one change. */
const SAME_CHANGE_WITHIN = 5_000;

interface AggregateOffsetsOptions {
  readonly pipeline: string;
  /** Stores the partitions' offsets, and the state of the pipeline as a whole. */
  readonly store: PipelineOffsets;
  readonly partitions: () => Promise<number>;
  readonly inspect: () => Promise<LogState>;
}

/**
 * Presents the offsets of all partitions as one, for operator commands. Its watermark has a position for each partition
 * that has an offset, and its epoch is the highest one. Bookmarks, controls and instance reports belong to the
 * pipeline. Calls for any other name are passed to the store.
 */
export class AggregateOffsets implements PipelineOffsets {
  readonly name: string;
  readonly bookmarks: BookmarkStore;
  readonly instances: InstanceStore;
  readonly controls: ControlStore;
  /** The store that the partitions commit to. */
  readonly store: PipelineOffsets;
  readonly #options: AggregateOffsetsOptions;

  constructor(options: AggregateOffsetsOptions) {
    const { store } = options;
    this.#options = options;
    this.store = store;
    this.name = store.name;
    this.instances = store.instances;
    this.controls = store.controls;
    this.bookmarks = {
      list: (pipeline) => store.bookmarks.list(pipeline),
      create: (pipeline, bookmark) => store.bookmarks.create(pipeline, bookmark),
      delete: (pipeline, name) => store.bookmarks.delete(pipeline, name),
      get: async (pipeline, name) => {
        const found = await store.bookmarks.get(pipeline, name);
        return found === null ? null : this.#withNewPartitions(found);
      },
    };
  }

  async load(pipeline: string): Promise<Offset | null> {
    if (pipeline !== this.#options.pipeline) return this.#options.store.load(pipeline);
    return aggregateOffset(await this.#partitionOffsets());
  }

  /** Each partition is claimed separately. */
  claim(pipeline: string): Promise<never> {
    return Promise.reject(ownedByPartition(pipeline));
  }

  commit(pipeline: string): Promise<CommitResult> {
    return Promise.reject(ownedByPartition(pipeline));
  }

  /**
   * Replaces the offset of each partition that `by` names, or removes all of them if it is null. Returns `changed` if
   * an offset is no longer the one that was read; lower partitions may have been replaced by then.
   */
  async replace(
    pipeline: string,
    read: Offset | null,
    by: OffsetChange | null,
  ): Promise<'replaced' | 'changed'> {
    const { store } = this.#options;
    if (pipeline !== this.#options.pipeline) return store.replace(pipeline, read, by);
    const offsets = await this.#partitionOffsets();
    if (!isSame(aggregateOffset(offsets), read)) return 'changed';
    const positions = by === null ? null : requirePositions(by.watermark);
    for (const [partition, offset] of offsets) {
      const watermark = positions?.get(partition);
      if (positions !== null && watermark === undefined) continue;
      if (positions === null && offset === null) continue;
      const change = by === null || watermark === undefined ? null : changeIn(by, partition, watermark);
      if ((await store.replace(partOf(pipeline, partition), offset, change)) === 'changed') return 'changed';
    }
    return 'replaced';
  }

  /** The previous offsets of the partitions that the last change replaced. */
  async replaced(pipeline: string): Promise<ReplacedOffset | null> {
    const { store } = this.#options;
    if (pipeline !== this.#options.pipeline) return store.replaced(pipeline);
    const all = await this.#each((name) => store.replaced(name));
    const found = [...all].flatMap(([partition, one]) => (one === null ? [] : [[partition, one] as const]));
    if (found.length === 0) return null;
    const changed = lastChange(found);
    const replacedAt = changed[0]?.[1].replacedAt ?? '';
    const known = new Map(
      changed.flatMap(([partition, { offset }]) => (offset === null ? [] : [[partition, offset] as const])),
    );
    return { offset: known.size === 0 ? null : aggregateChange(known), replacedAt };
  }

  list(): Promise<readonly RegisteredPipeline[]> {
    return this.#options.store.list();
  }

  async diagnose(): Promise<readonly Finding[]> {
    return (await this.#options.store.diagnose?.()) ?? [];
  }

  close(): Promise<void> {
    return this.#options.store.close();
  }

  #partitionOffsets(): Promise<ReadonlyMap<number, Offset | null>> {
    return this.#each((name) => this.#options.store.load(name));
  }

  async #each<T>(query: (name: string) => Promise<T>): Promise<ReadonlyMap<number, T>> {
    const { pipeline, partitions } = this.#options;
    return queryAll(await partitions(), (partition) => query(partOf(pipeline, partition)));
  }

  /** A partition that was added after the bookmark lies wholly after it. */
  async #withNewPartitions(bookmark: Bookmark): Promise<Bookmark> {
    const named = splitPosition(bookmark.position);
    if (named === null || named.size >= (await this.#options.partitions())) return bookmark;
    const { earliest, identity } = await this.#options.inspect();
    const positions = new Map([...(earliest === null ? [] : (splitPosition(earliest) ?? [])), ...named]);
    const { timeWarning } = bookmark.identity;
    const doubt = timeWarning === undefined ? {} : { timeWarning };
    const identities = new Map(
      [...positions.keys()].map((partition): [number, SourceIdentity] => [
        partition,
        identityIn(named.has(partition) ? bookmark.identity : { ...doubt, ...identity }, partition),
      ]),
    );
    return { ...bookmark, position: joinPositions(positions), identity: aggregateIdentity(identities) };
  }
}

/**
 * Selects the replacements that belong to the last change, newest first. A change writes its partitions in quick
 * succession, so a longer interval separates two changes. An earlier change of one partition is therefore not undone
 * with it.
 */
function lastChange(
  found: readonly (readonly [number, ReplacedOffset])[],
): readonly (readonly [number, ReplacedOffset])[] {
  const all = [...found].sort(([, a], [, b]) => Date.parse(b.replacedAt) - Date.parse(a.replacedAt));
  const after = all.findIndex(([, { replacedAt }], i) => {
    const later = all[i - 1]?.[1].replacedAt ?? replacedAt;
    return Date.parse(later) - Date.parse(replacedAt) > SAME_CHANGE_WITHIN;
  });
  return after < 0 ? all : all.slice(0, after);
}

function aggregateOffset(offsets: ReadonlyMap<number, Offset | null>): Offset | null {
  const known = new Map<number, Offset>();
  for (const [partition, offset] of offsets) if (offset !== null) known.set(partition, offset);
  if (known.size === 0) return null;
  const all = [...known.values()];
  return {
    ...aggregateChange(known),
    epoch: Math.max(...all.map(({ epoch }) => epoch)),
    revision: all.reduce((sum, { revision }) => sum + revision, 0),
    savedAt: all.reduce((last, { savedAt }) => (savedAt > last ? savedAt : last), ''),
  };
}

function aggregateChange(offsets: ReadonlyMap<number, OffsetChange>): OffsetChange {
  return {
    identity: aggregateIdentity(
      new Map([...offsets].map(([partition, { identity }]) => [partition, identity])),
    ),
    watermark: joinPositions(
      new Map([...offsets].map(([partition, { watermark }]) => [partition, watermark])),
    ),
    completed: [...offsets.values()].flatMap(({ completed }) => completed),
  };
}

function changeIn(by: OffsetChange, partition: number, watermark: Position): OffsetChange {
  return {
    identity: identityIn(by.identity, partition),
    watermark,
    completed: by.completed.filter(({ first }) => splitPosition(first)?.has(partition) === true),
  };
}

function isSame(a: Offset | null, b: Offset | null): boolean {
  if (a === null || b === null) return a === b;
  const { epoch, revision, watermark, savedAt } = a;
  return epoch === b.epoch && revision === b.revision && watermark === b.watermark && savedAt === b.savedAt;
}

function ownedByPartition(pipeline: string): Error {
  return new PipelineError(
    'PIPELINE_STATE',
    `The offset of ${pipeline} is claimed per partition, and cannot be claimed or committed as a whole.`,
    'Start the pipeline, which claims each partition that it is assigned.',
  );
}
