import {
  partOf,
  readPart,
  StrandlineError,
  type BookmarkStore,
  type CommitResult,
  type Finding,
  type Offset,
  type OffsetChange,
  type OffsetSeed,
  type OffsetStore,
  type RegisteredPipeline,
  type ReplacedOffset,
} from '@strandline/core';
import { offsetOf } from '../position.js';
import { writeNote } from './completed.js';
import type { GroupCommit } from './group-commits.js';
import { newestOf } from './newest.js';

/**
 * Milliseconds between copies of the offset to the store. The copy is the fallback if Kafka expires the group's
 * offsets.
 */
const COPY_INTERVAL = 5_000;

interface Saved extends Pick<Offset, 'epoch' | 'revision'> {
  /** When the offset was last copied to the store, on the monotonic clock. */
  copiedAt: number;
}

export interface PartitionCommits {
  fetch(pipeline: string, partition: number): Promise<GroupCommit | null>;
  /**
   * Adopts the former owner's read mark, which is saved with each later commit.
   *
   * @param replacedAt when an operator last replaced the offset, in Unix milliseconds; null if never
   */
  resume(pipeline: string, partition: number, replacedAt: number | null): Promise<void>;
  /**
   * Commits as the member that owns the partition. Returns `fenced` if this process does not own it, or was removed.
   */
  save(pipeline: string, commit: GroupCommit): Promise<'saved' | 'fenced' | 'metadata'>;
  /** Commits as an operator. The group must be empty. */
  set(pipeline: string, commit: GroupCommit): Promise<void>;
  /** Deletes the commit. The group must be empty. */
  clear(pipeline: string, partition: number): Promise<void>;
  close(): Promise<void>;
}

/**
 * An offset store on top of the consumer group. The committed offset is the watermark, and the commit's metadata has
 * the completed set if it fits. The configured store has everything else: larger completed sets, epochs, replaced
 * offsets and bookmarks. It also has a copy of the offset that is a few seconds old, so that
 * a group whose offsets have expired (`offsets.retention.minutes`) is not mistaken for one that never ran.
 *
 * Owners are fenced twice: by their member epoch in the group, and by the store's epoch at each claim.
 */
export class GroupOffsets implements OffsetStore {
  readonly name: string;
  readonly #store: OffsetStore;
  readonly #commits: PartitionCommits;
  readonly #metadataBytes: number;
  readonly #copyInterval: number;
  /** By the partition's name in the store, such as `orders@3`. */
  readonly #saved = new Map<string, Saved>();

  /**
   * @param metadataBytes the size limit of a commit's metadata
   * @param copyInterval milliseconds between copies to the store
   */
  constructor(
    store: OffsetStore,
    commits: PartitionCommits,
    metadataBytes: number,
    copyInterval = COPY_INTERVAL,
  ) {
    this.name = `kafka+${store.name}`;
    this.#store = store;
    this.#commits = commits;
    this.#metadataBytes = metadataBytes;
    this.#copyInterval = copyInterval;
  }

  get bookmarks(): BookmarkStore {
    return this.#store.bookmarks;
  }

  async load(pipeline: string): Promise<Offset | null> {
    const part = readPart(pipeline);
    const stored = await this.#store.load(pipeline);
    return part === null ? stored : this.#newest(part.pipeline, part.partition, stored);
  }

  async claim(pipeline: string, seed: OffsetSeed): Promise<Offset> {
    const part = readPart(pipeline);
    if (part === null) return this.#store.claim(pipeline, seed);
    const offset = await this.#claimInStore(part.pipeline, part.partition, seed);
    const replaced = await this.#store.replaced(pipeline);
    await this.#commits.resume(part.pipeline, part.partition, replaced && Date.parse(replaced.replacedAt));
    this.#saved.set(pipeline, { ...offset, copiedAt: performance.now() });
    // Commit before anything is read, so that partitions added later can see that the pipeline has run.
    await this.#save(part.pipeline, part.partition, offset);
    return offset;
  }

  async commit(pipeline: string, offset: Offset): Promise<CommitResult> {
    const part = readPart(pipeline);
    if (part === null) return this.#store.commit(pipeline, offset);
    const saved = this.#saved.get(pipeline);
    if (saved !== undefined && offset.epoch < saved.epoch) return 'fenced';
    const isNew = saved?.epoch !== offset.epoch;
    if (!isNew && offset.revision <= saved.revision) return 'stale';
    this.#saved.set(pipeline, { ...offset, copiedAt: isNew ? -Infinity : saved.copiedAt });
    const fits = this.#fits(part.partition, offset);
    // Write to the store first, because a note that refers to the store must find its ranges there. A new epoch is
    // always copied at once.
    const copied = await this.#copy(pipeline, offset, !fits);
    if (copied === 'fenced') return 'fenced';
    const result = await this.#save(part.pipeline, part.partition, offset);
    return result === 'saved' && copied === 'restored' ? 'restored' : result;
  }

  async replace(
    pipeline: string,
    read: Offset | null,
    by: OffsetChange | null,
  ): Promise<'replaced' | 'changed'> {
    const part = readPart(pipeline);
    if (part === null) return this.#store.replace(pipeline, read, by);
    const stored = await this.#store.load(pipeline);
    const now = await this.#newest(part.pipeline, part.partition, stored);
    if (!isSame(now, read)) return 'changed';
    const held = await this.#updateCopy(pipeline, now, stored);
    // Otherwise the group would keep the offset that the store deletes.
    if (by === null) await this.#commits.clear(part.pipeline, part.partition);
    const result = await this.#store.replace(pipeline, held, by);
    if (result === 'changed') return result;
    // An owner in this process then writes its next commit to the store, which fences it.
    this.#saved.delete(pipeline);
    // The store's epoch is now ahead, so its offset wins. The group's commit is updated only so that Kafka's tools show
    // it.
    const replaced = await this.#store.load(pipeline);
    if (replaced !== null) {
      const next = offsetOf(replaced.watermark, part.partition) + 1;
      await this.#commits
        .set(
          part.pipeline,
          this.#commitOf(part.partition, next, replaced, this.#fits(part.partition, replaced)),
        )
        .catch(() => undefined);
    }
    return result;
  }

  replaced(pipeline: string): Promise<ReplacedOffset | null> {
    return this.#store.replaced(pipeline);
  }

  async list(): Promise<readonly RegisteredPipeline[]> {
    const listed = await this.#store.list();
    return Promise.all(
      listed.map(async ({ pipeline, offset }) => ({
        pipeline,
        offset: readPart(pipeline) === null ? offset : ((await this.load(pipeline)) ?? offset),
      })),
    );
  }

  async diagnose(): Promise<readonly Finding[]> {
    return (await this.#store.diagnose?.()) ?? [];
  }

  async close(): Promise<void> {
    await this.#commits.close();
    await this.#store.close();
  }

  /** The newer of the group's offset and the store's. */
  async #newest(pipeline: string, partition: number, stored: Offset | null): Promise<Offset | null> {
    const known = newestOf(await this.#commits.fetch(pipeline, partition), stored);
    return known && { ...known, identity: stored?.identity ?? {} };
  }

  async #claimInStore(pipeline: string, partition: number, seed: OffsetSeed): Promise<Offset> {
    const part = partOf(pipeline, partition);
    const stored = await this.#store.load(part);
    const newest = await this.#newest(pipeline, partition, stored);
    // Update the copy first. The claim gives it the latest epoch, so it would win if this process crashed next.
    await this.#updateCopy(part, newest, stored);
    const claimed = await this.#store.claim(part, seed);
    // Anything written to the store since it was loaded, such as an operator's offset, supersedes `newest`.
    const isAsSeen =
      stored === null ? claimed.watermark === seed.watermark : isSame(stored, claimed, claimed.epoch - 1);
    if (newest === null || !isAsSeen || isSame(newest, claimed, claimed.epoch - 1)) return claimed;
    // The store has lost its data, or accepts no commit before a claim.
    const offset = {
      ...newest,
      identity: seed.identity,
      epoch: Math.max(claimed.epoch, newest.epoch + 1),
      revision: Math.max(claimed.revision, newest.revision) + 1,
    };
    await this.#store.commit(part, offset);
    return offset;
  }

  /**
   * Updates the store's copy to the group's offset, so that a claim or replacement does not start from an older one.
   */
  async #updateCopy(pipeline: string, now: Offset | null, stored: Offset | null): Promise<Offset | null> {
    if (now === null || stored === null || isSame(now, stored)) return stored;
    const ahead = { ...now, revision: Math.max(now.revision, stored.revision) + 1 };
    const result = await this.#store.commit(pipeline, ahead);
    return result === 'saved' || result === 'restored' ? ahead : stored;
  }

  /** Ignores a transient failure of the store, unless the completed set must be saved there. */
  async #copy(pipeline: string, offset: Offset, isNeeded: boolean): Promise<CommitResult | null> {
    const saved = this.#saved.get(pipeline);
    const isDue = performance.now() - (saved?.copiedAt ?? -Infinity) >= this.#copyInterval;
    if (!isDue && !isNeeded) return null;
    try {
      const result = await this.#store.commit(pipeline, offset);
      // After `fenced` the copy stays due, so that the next commit is fenced too.
      if (saved !== undefined && result !== 'fenced') saved.copiedAt = performance.now();
      return result;
    } catch (error) {
      if (isNeeded || !(error instanceof StrandlineError && error.transient)) throw error;
      return null;
    }
  }

  async #save(pipeline: string, partition: number, offset: Offset): Promise<'saved' | 'fenced'> {
    const next = offsetOf(offset.watermark, partition) + 1;
    const result = await this.#commits.save(
      pipeline,
      this.#commitOf(partition, next, offset, this.#fits(partition, offset)),
    );
    if (result !== 'metadata') return result;
    // The broker's metadata limit is lower than `metadataBytes`.
    await this.#store.commit(partOf(pipeline, partition), offset);
    const shorter = await this.#commits.save(pipeline, this.#commitOf(partition, next, offset, false));
    return shorter === 'fenced' ? 'fenced' : 'saved';
  }

  #fits(partition: number, offset: Offset): boolean {
    return this.#noteOf(partition, offset, true).length <= this.#metadataBytes;
  }

  #commitOf(partition: number, next: number, offset: Offset, fits: boolean): GroupCommit {
    return { partition, offset: next, metadata: this.#noteOf(partition, offset, fits) };
  }

  #noteOf(partition: number, offset: Offset, fits: boolean): string {
    const { epoch, revision, savedAt, completed, watermark } = offset;
    const note = { epoch, revision, savedAt: Date.parse(savedAt), completed: fits ? completed : null };
    return writeNote(note, partition, offsetOf(watermark, partition));
  }
}

function isSame(a: Offset | null, b: Offset | null, epoch = b?.epoch): boolean {
  if (a === null || b === null) return a === b;
  return a.epoch === epoch && a.revision === b.revision && a.watermark === b.watermark;
}
