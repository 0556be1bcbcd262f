import type {
  BookmarkStore,
  CommitResult,
  ControlStore,
  Finding,
  InstanceStore,
  Offset,
  OffsetChange,
  OffsetSeed,
  PipelineOffsets,
  RegisteredPipeline,
  ReplacedOffset,
} from '@strandline/core';
import { checkName } from '../offsets-error.js';
import { changeOf, isSameOffset } from '../records.js';
import { closedError } from './errors.js';
import { diagnoseMemory } from './diagnose.js';
import { recordsOf, MemoryBookmarks, type MemoryRecords } from './memory-records.js';
import { claimedOffset } from './claimed-offset.js';

export interface MemoryOffsetsOptions {
  /**
   * Holds the offsets. Share one map between stores to simulate several processes or a restart; they then share
   * bookmarks too, and pipelines without a SQL store share their pause and holds. Default: a new map.
   */
  readonly storage?: Map<string, Offset>;
}

/**
 * Stores offsets in memory, for tests. They are lost when the process exits. With `start: 'snapshot'` each new process delivers the
 * existing rows again; on Postgres, drop the slot first, or a pipeline with `deadLetters` resumes from its checkpoint.
 */
export function memoryOffsets(options: MemoryOffsetsOptions = {}): PipelineOffsets & AsyncDisposable {
  return new MemoryOffsets(options.storage ?? new Map<string, Offset>());
}

class MemoryOffsets implements PipelineOffsets {
  readonly name = 'memory';
  readonly isVolatile = true;
  readonly bookmarks: BookmarkStore;
  readonly instances: InstanceStore;
  readonly controls: ControlStore;
  readonly #storage: Map<string, Offset>;
  readonly #records: MemoryRecords;
  #isClosed = false;

  constructor(storage: Map<string, Offset>) {
    this.#storage = storage;
    this.#records = recordsOf(storage);
    const run = <T>(pipeline: string, work: () => T): Promise<T> => this.#run(pipeline, work);
    this.bookmarks = new MemoryBookmarks(run, this.#records);
    this.instances = this.#records.state.instances(run);
    this.controls = this.#records.state.controls(run);
  }

  load(pipeline: string): Promise<Offset | null> {
    return this.#run(pipeline, () => this.#storage.get(pipeline) ?? null);
  }

  claim(pipeline: string, seed: OffsetSeed, revision?: number): Promise<Offset> {
    return this.#run(pipeline, () => {
      const stored = this.#storage.get(pipeline);
      const epoch = this.#epochOf(pipeline) + 1;
      return this.#save(pipeline, claimedOffset(stored ?? null, epoch, seed, revision));
    });
  }

  commit(pipeline: string, offset: Offset): Promise<CommitResult> {
    return this.#run(pipeline, () => {
      const stored = this.#storage.get(pipeline);
      if (this.#isVacant(pipeline)) {
        // Records the fenced writer's epoch, so that no later claim reuses it.
        this.#saveVacant(pipeline, stored ?? null, Math.max(offset.epoch, this.#epochOf(pipeline)));
        return 'fenced';
      }
      if (stored !== undefined && stored.epoch > offset.epoch) return 'fenced';
      const isLost = stored === undefined || stored.epoch < offset.epoch;
      if (!isLost && stored.revision >= offset.revision) return 'stale';
      this.#save(pipeline, offset);
      return isLost ? 'restored' : 'saved';
    });
  }

  replace(pipeline: string, read: Offset | null, by: OffsetChange | null): Promise<'replaced' | 'changed'> {
    return this.#run(pipeline, () => {
      if (!isSameOffset(this.#storage.get(pipeline) ?? null, read)) return 'changed';
      const savedAt = new Date().toISOString();
      const epoch = this.#epochOf(pipeline) + 1;
      this.#records.replaced.set(pipeline, {
        offset: read && structuredClone(changeOf(read)),
        replacedAt: savedAt,
      });
      this.#saveVacant(pipeline, by && { ...changeOf(by), epoch, revision: 0, savedAt }, epoch);
      return 'replaced';
    });
  }

  replaced(pipeline: string): Promise<ReplacedOffset | null> {
    return this.#run(pipeline, () => {
      const replaced = this.#records.replaced.get(pipeline) ?? null;
      const resetEpoch = this.#records.resetAt.get(pipeline);
      return replaced === null || resetEpoch === undefined ? replaced : { ...replaced, resetEpoch };
    });
  }

  remove(pipeline: string): Promise<void> {
    return this.#run(pipeline, () => {
      const { resetAt, replaced, bookmarks, state } = this.#records;
      state.remove(pipeline);
      for (const map of [resetAt, replaced, bookmarks, this.#storage]) map.delete(pipeline);
    });
  }

  diagnose(): Promise<readonly Finding[]> {
    return Promise.resolve(diagnoseMemory());
  }

  async list(): Promise<readonly RegisteredPipeline[]> {
    if (this.#isClosed) throw closedError(this.name);
    return Promise.resolve([...this.#storage].map(([pipeline, offset]) => ({ pipeline, offset })));
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Reports errors as rejections, like the other stores. */
  #run<T>(pipeline: string, work: () => T): Promise<T> {
    return new Promise((resolve) => {
      if (this.#isClosed) throw closedError(this.name);
      checkName(pipeline);
      resolve(work());
    });
  }

  #epochOf(pipeline: string): number {
    return this.#storage.get(pipeline)?.epoch ?? this.#records.resetAt.get(pipeline) ?? 0;
  }

  #isVacant(pipeline: string): boolean {
    const stored = this.#storage.get(pipeline);
    return stored === undefined ? this.#records.resetAt.has(pipeline) : this.#records.vacant.has(stored);
  }

  /** Stores an offset, or a reset, that has no owner. */
  #saveVacant(pipeline: string, offset: Offset | null, epoch: number): void {
    if (offset !== null) {
      this.#records.vacant.add(this.#save(pipeline, { ...offset, epoch }));
      return;
    }
    this.#storage.delete(pipeline);
    this.#records.resetAt.set(pipeline, epoch);
  }

  /** Stores a copy, so that the caller's later changes do not affect it. */
  #save(pipeline: string, offset: Offset): Offset {
    const copy = structuredClone(offset);
    this.#storage.set(pipeline, copy);
    this.#records.resetAt.delete(pipeline);
    return copy;
  }
}
