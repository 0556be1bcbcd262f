import type {
  ErasureMark,
  EventStory,
  HistoryEntry,
  HistoryFence,
  HistorySpan,
  HistoryStore,
  RecordedId,
} from '@strandline/core';
import { done } from './done.js';
import { HistoryTable, rememberedOf } from './history-table.js';

/** History tables in memory. As in SQL, a change is atomic, and each page of a read sees the tables as they are then. */
export class MemoryHistory {
  /** False expires ids as releases before 0.6.0 did. */
  keepsStamps = true;
  /** True adds the optional methods for erasure. They cost queries, which would change every simulated schedule. */
  erases = false;
  /** The same for stories. They do not expire here. */
  keepsStories = false;
  #erased = new Map<string, readonly ErasureMark[]>();
  #tables = new Map<string, HistoryTable>();
  readonly #now: () => number;

  /** @param now Unix milliseconds */
  constructor(now: () => number = Date.now) {
    this.#now = now;
  }

  /** Returns a function that restores the present contents, once, on another server. */
  backUp(into: MemoryHistory = this): () => void {
    const copy = new Map([...this.#tables].map(([pipeline, table]) => [pipeline, table.copy()]));
    const erased = new Map(this.#erased);
    return () => {
      into.#erased = erased;
      for (const table of copy.values()) table.isRestored = true;
      into.#tables = copy;
    };
  }

  /** The entries of a pipeline, without a promise, for a test's own checks. */
  all(pipeline: string): readonly HistoryEntry[] {
    return this.#tables.get(pipeline)?.segments.flatMap(({ entries }) => entries) ?? [];
  }

  stories(pipeline: string): ReadonlyMap<string, readonly EventStory[]> {
    return this.#tables.get(pipeline)?.stories ?? new Map();
  }

  spans(pipeline: string): readonly HistorySpan[] {
    return this.#tables.get(pipeline)?.state().spans ?? [];
  }

  /** Brings the end of each pin nearer, as if this many milliseconds had passed. */
  agePins(pipeline: string, by: number): void {
    const holds = this.#tables.get(pipeline)?.holds;
    for (const [holder, hold] of holds ?? [])
      if (hold.cutoff === 0) holds?.set(holder, { ...hold, lapsesAt: hold.lapsesAt - by });
  }

  remove(pipeline: string): void {
    this.#tables.delete(pipeline);
  }

  store(): HistoryStore {
    const tableOf = (pipeline: string): HistoryTable | undefined => this.#tables.get(pipeline);
    return {
      ...(this.erases && this.#erasure()),
      ...(this.keepsStories && this.#stories()),
      claim: ({ pipeline, epoch }, { retention, payloads }) =>
        done(() => {
          const table = tableOf(pipeline) ?? new HistoryTable();
          if (table.epoch > epoch) return 'fenced';
          this.#tables.set(pipeline, Object.assign(table, { epoch, retention, payloads, isRestored: false }));
          return table.state();
        }),
      write: (fence, write) =>
        this.#change(fence, (table) => {
          if (table.isRestored) return 'fenced';
          if (table.revision !== write.revision) return 'changed';
          table.write(write, this.#now());
          this.#addStories(fence.pipeline, write.stories ?? []);
          return 'stored';
        }),
      state: (pipeline) => done(() => tableOf(pipeline)?.state() ?? null),
      async *read(pipeline, { span, skip, key, content }) {
        const segments = () =>
          done(() => tableOf(pipeline)?.segments.filter((one) => one.span === span) ?? []);
        let after = 0;
        for (const segment of await segments()) {
          if (skip?.(segment) !== true) break;
          after = segment.id;
        }
        for (;;) {
          const next = (await segments()).find(({ id }) => id > after);
          if (next === undefined) return;
          after = next.id;
          const entries = next.entries.filter((entry) => (key ?? entry.key) === entry.key);
          if (entries.length > 0) yield content ? entries : entries.map(withoutContent);
        }
      },
      newest: (pipeline, key, limit, replacement) =>
        done(() => {
          const entries = tableOf(pipeline)?.segments.flatMap((segment) => segment.entries) ?? [];
          return entries
            .filter((entry) => entry.key === key || entry.key === replacement)
            .reverse()
            .slice(0, limit)
            .map(withoutContent);
        }),
      lookUp: (pipeline, ids, options) =>
        done(() => {
          const found = new Map<string, RecordedId>();
          for (const id of ids) {
            const recorded = tableOf(pipeline)?.lookUp(id, this.#now(), options?.entries === true);
            if (recorded !== undefined) found.set(id, recorded);
          }
          return found;
        }),
      async *settledIds(pipeline) {
        const pending = await done(() => new Set(tableOf(pipeline)?.pending));
        const isSettled = (id: string): boolean => !pending.has(id);
        const entries = tableOf(pipeline)?.segments.flatMap((segment) => segment.entries) ?? [];
        yield entries.map(({ id }) => id).filter(isSettled);
        yield [...(tableOf(pipeline)?.remembered.keys() ?? [])].filter(isSettled);
      },
      pendingIds: (pipeline) => done(() => [...(tableOf(pipeline)?.pending ?? [])]),
      expired: (pipeline) =>
        done(() => {
          const table = tableOf(pipeline);
          const first = table?.segments[0];
          if (table === undefined || first === undefined) return null;
          if (first.writtenAt >= table.cutoff(this.#now())) return null;
          const ids = first.entries.map(({ id }) => id);
          const remembered = ids.flatMap((id) => table.remembered.get(id) ?? []);
          return { ...first, ids, checksums: [...first.entries.map(rememberedOf), ...remembered] };
        }),
      expire: (fence, segment, remember, open) =>
        this.#change(fence, (table) => {
          table.expire(segment, remember, open, this.#now());
          if (!this.keepsStamps)
            for (const [id, { checksum }] of table.remembered) table.remembered.set(id, { id, checksum });
          return 'stored';
        }),
      hold: (pipeline, hold) => done(() => void tableOf(pipeline)?.holds.set(hold.holder, hold)),
      holders: (pipeline) =>
        done(() =>
          [...(tableOf(pipeline)?.holds.values() ?? [])].flatMap(({ holder, lapsesAt }) =>
            lapsesAt >= this.#now() ? holder : [],
          ),
        ),
      remembered: (pipeline, after, limit) =>
        done(() => {
          const ids = [...(tableOf(pipeline)?.remembered.keys() ?? [])].sort();
          return ids.filter((id) => after === null || id > after).slice(0, limit);
        }),
      forget: (fence, ids) =>
        this.#change(fence, (table) => {
          for (const id of ids) {
            table.remembered.delete(id);
            table.unmark(id);
          }
          return 'stored';
        }),
      async *rememberedChecksums(pipeline) {
        const remembered = await done(() => [...(tableOf(pipeline)?.remembered.values() ?? [])]);
        if (remembered.length > 0) yield remembered;
      },
      markDiscarded: (fence, events) =>
        this.#change(fence, (table) => {
          for (const { id, key } of events)
            table.discarded.set(id, [...(table.discarded.get(id) ?? []), key]);
          return 'stored';
        }),
      accept: (pipeline, rows) =>
        done(() => {
          for (const { id, checksum } of rows) tableOf(pipeline)?.accepted.set(id, checksum);
        }),
      accepted: (pipeline, ids) =>
        done(() => new Map([...(tableOf(pipeline)?.accepted ?? [])].filter(([id]) => ids.includes(id)))),
      discarded: (pipeline, events) =>
        done(() => events.filter(({ id, key }) => tableOf(pipeline)?.discarded.get(id)?.includes(key))),
    };
  }

  #stories(): Pick<HistoryStore, 'addStories' | 'outcomes'> {
    const outcomesOf = (pipeline: string, id: string) => ({
      entries: this.all(pipeline)
        .filter((entry) => entry.id === id)
        .map(({ position, handledAt = 0, ignored = false }) => ({ position, handledAt, ignored })),
      stories: this.stories(pipeline).get(id) ?? [],
    });
    return {
      addStories: (pipeline, notes) =>
        done(() => {
          this.#addStories(pipeline, notes);
        }),
      outcomes: (pipeline, ids) => done(() => new Map(ids.map((id) => [id, outcomesOf(pipeline, id)]))),
    };
  }

  #addStories(pipeline: string, notes: readonly EventStory[]): void {
    const erased = this.#erased.get(pipeline) ?? [];
    this.#tables.get(pipeline)?.addStories(notes.filter((note) => !erased.some(({ id }) => id === note.id)));
  }

  #erasure(): Pick<HistoryStore, 'markErased' | 'erased' | 'removeContent' | 'replaceKeys'> {
    const erasureMarksOf = (name: string): readonly ErasureMark[] => this.#erased.get(name) ?? [];
    return {
      markErased: (name, marks) =>
        done(() => {
          const others = erasureMarksOf(name).filter(({ id }) => !marks.some((mark) => mark.id === id));
          this.#erased.set(name, [...others, ...marks]);
          for (const { id } of marks) this.#tables.get(name)?.stories.delete(id);
        }),
      erased: (name, ids) => done(() => erasureMarksOf(name).filter(({ id }) => ids.includes(id))),
      removeContent: (pipeline, entries) => done(() => this.#tables.get(pipeline)?.removeContent(entries)),
      replaceKeys: (pipeline, entries) => done(() => this.#tables.get(pipeline)?.replaceKeys(entries)),
    };
  }

  /** A history that a restore has removed fences its owner. */
  #change<T extends string>(fence: HistoryFence, work: (table: HistoryTable) => T): Promise<T | 'fenced'> {
    return done(() => {
      const table = this.#tables.get(fence.pipeline);
      return table === undefined || table.epoch > fence.epoch ? 'fenced' : work(table);
    });
  }
}

function withoutContent(entry: HistoryEntry): HistoryEntry {
  return { ...entry, content: null };
}
