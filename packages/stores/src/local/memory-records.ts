import {
  MemoryState,
  type Bookmark,
  type BookmarkStore,
  type Offset,
  type ReplacedOffset,
} from '@strandline/core';

/** The data that the memory store keeps in addition to the offsets. */
export interface MemoryRecords {
  /** Offsets that an operator has set and no process has claimed since. */
  readonly vacant: WeakSet<Offset>;
  /** The last epoch of each pipeline that was reset, so that epochs keep increasing. */
  readonly resetAt: Map<string, number>;
  readonly replaced: Map<string, ReplacedOffset>;
  readonly bookmarks: Map<string, Map<string, Bookmark>>;
  readonly state: MemoryState;
}

/** Keyed by the offset map, so that stores that share the map also share this data. */
const recordsByStorage = new WeakMap<Map<string, Offset>, MemoryRecords>();

export function recordsOf(storage: Map<string, Offset>): MemoryRecords {
  const known = recordsByStorage.get(storage);
  if (known !== undefined) return known;
  const records: MemoryRecords = {
    vacant: new WeakSet(),
    resetAt: new Map(),
    replaced: new Map(),
    bookmarks: new Map(),
    state: new MemoryState(() => performance.now()),
  };
  recordsByStorage.set(storage, records);
  return records;
}

/** Runs `work`, or rejects if the store is closed or the pipeline's name is invalid. */
type RunChecked = <T>(pipeline: string, work: () => T) => Promise<T>;

export class MemoryBookmarks implements BookmarkStore {
  readonly #run: RunChecked;
  readonly #all: MemoryRecords['bookmarks'];

  constructor(run: RunChecked, { bookmarks }: MemoryRecords) {
    this.#run = run;
    this.#all = bookmarks;
  }

  list(pipeline: string): Promise<readonly Bookmark[]> {
    return this.#run(pipeline, () =>
      [...this.#of(pipeline).values()].sort((a, b) => (a.name < b.name ? -1 : 1)),
    );
  }

  get(pipeline: string, name: string): Promise<Bookmark | null> {
    return this.#run(pipeline, () => this.#of(pipeline).get(name) ?? null);
  }

  create(pipeline: string, bookmark: Bookmark): Promise<'created' | 'exists'> {
    return this.#run(pipeline, () => {
      const stored = this.#of(pipeline);
      if (stored.has(bookmark.name)) return 'exists';
      stored.set(bookmark.name, structuredClone(bookmark));
      this.#all.set(pipeline, stored);
      return 'created';
    });
  }

  delete(pipeline: string, name: string): Promise<boolean> {
    return this.#run(pipeline, () => this.#of(pipeline).delete(name));
  }

  #of(pipeline: string): Map<string, Bookmark> {
    return this.#all.get(pipeline) ?? new Map<string, Bookmark>();
  }
}
