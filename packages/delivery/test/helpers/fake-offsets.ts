import type {
  Bookmark,
  BookmarkStore,
  CommitResult,
  Offset,
  OffsetChange,
  OffsetSeed,
  OffsetStore,
  ReplacedOffset,
} from '@strandline/core';
import { FakeControls, FakeInstances, offsetAt, position } from './fixtures.js';

import { IDENTITY } from './scripted-log.js';

/** The offsets of several pipelines in memory, with bookmarks. Tests read and write `offsets` directly. */
export class FakeOffsets implements OffsetStore {
  readonly name = 'kept';
  readonly instances = new FakeInstances();
  readonly bookmarks = new FakeBookmarks();
  readonly controls = new FakeControls();
  readonly offsets = new Map<string, Offset>();
  closed = 0;
  /** Runs before each commit, and may throw. */
  answer: () => void = () => undefined;
  readonly #epochs = new Map<string, number>();

  load(pipeline: string): Promise<Offset | null> {
    return Promise.resolve(this.offsets.get(pipeline) ?? null);
  }

  claim(pipeline: string, seed: OffsetSeed): Promise<Offset> {
    const epoch = (this.#epochs.get(pipeline) ?? 0) + 1;
    this.#epochs.set(pipeline, epoch);
    const held = this.offsets.get(pipeline);
    const next =
      held === undefined
        ? offsetAt(0, { ...seed, epoch, revision: 0 })
        : { ...held, identity: seed.identity, epoch };
    this.offsets.set(pipeline, next);
    return Promise.resolve(next);
  }

  async commit(pipeline: string, offset: Offset): Promise<CommitResult> {
    await Promise.resolve();
    this.answer();
    const held = this.offsets.get(pipeline);
    if ((this.#epochs.get(pipeline) ?? 0) > offset.epoch) return 'fenced';
    if (held !== undefined && held.revision >= offset.revision) return 'stale';
    this.offsets.set(pipeline, offset);
    return 'saved';
  }

  replace(pipeline: string, read: Offset | null, by: OffsetChange | null): Promise<'replaced' | 'changed'> {
    const held = this.offsets.get(pipeline) ?? null;
    if (held?.revision !== read?.revision || held?.epoch !== read?.epoch) return Promise.resolve('changed');
    if (by === null) this.offsets.delete(pipeline);
    return Promise.resolve('replaced');
  }

  replaced(): Promise<ReplacedOffset | null> {
    return Promise.resolve(null);
  }

  list: OffsetStore['list'] = () =>
    Promise.resolve([...this.offsets].map(([pipeline, offset]) => ({ pipeline, offset })));

  close(): Promise<void> {
    this.closed += 1;
    return Promise.resolve();
  }
}

class FakeBookmarks implements BookmarkStore {
  readonly all: Bookmark[] = [];

  /** Adds a bookmark at the n-th position. */
  at(name: string, n: number, identity: Readonly<Record<string, string>> = IDENTITY): void {
    this.all.push({
      name,
      position: position(n),
      identity,
      committedAt: null,
      createdAt: '2026-01-01T00:00:00Z',
    });
  }

  list(): Promise<readonly Bookmark[]> {
    return Promise.resolve(this.all);
  }

  get(pipeline: string, name: string): Promise<Bookmark | null> {
    return Promise.resolve(this.all.find((one) => pipeline === 'shop' && one.name === name) ?? null);
  }

  create(): Promise<'exists'> {
    return Promise.resolve('exists');
  }

  delete(): Promise<boolean> {
    return Promise.resolve(false);
  }
}
