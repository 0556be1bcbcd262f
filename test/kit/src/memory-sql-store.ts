import type {
  ControlRecord,
  DeadLetterStore,
  IdListStore,
  InstanceReport,
  NotesOnce,
  StateStore,
} from '@strandline/core';
import { done } from './done.js';
import { MemoryDeadLetters } from './memory-dead-letters.js';
import { MemoryHistory } from './memory-history.js';

/** The tables beside the dead letters and the history. Plain data, so that it can be cloned. */
interface SmallTables {
  /** By pipeline and list name. */
  readonly lists: Map<string, Map<string, { note?: string; readonly pages: Map<number, readonly string[]> }>>;
  readonly controls: Map<string, ControlRecord>;
  readonly reports: Map<string, Map<string, { readonly report: InstanceReport; readonly until: number }>>;
}

/** A pipeline's whole SQL store in memory, which can be restored to an earlier state. */
export class MemorySqlStore {
  readonly letters: MemoryDeadLetters;
  readonly history: MemoryHistory;
  readonly #now: () => number;
  #tables: SmallTables = { lists: new Map(), controls: new Map(), reports: new Map() };

  /** @param now Unix milliseconds */
  constructor(now: () => number = Date.now) {
    this.#now = now;
    this.letters = new MemoryDeadLetters(now, { checkpoints: true });
    this.history = new MemoryHistory(now);
  }

  /** Returns a function that restores the present contents, once, on another server: in place of this store, or `into` a copy. */
  backUp(into: MemorySqlStore = this): () => void {
    const restores = [this.letters.backUp(into.letters), this.history.backUp(into.history)];
    const tables = structuredClone(this.#tables);
    return () => {
      for (const restore of restores) restore();
      into.#tables = tables;
    };
  }

  /** Deletes a pipeline's rows from all tables. */
  remove(pipeline: string): void {
    for (const part of [this.letters, this.history]) part.remove(pipeline);
    const { lists, controls, reports } = this.#tables;
    for (const table of [lists, controls, reports]) table.delete(pipeline);
  }

  /** @param options.state whether it keeps pause, holds and reports, which are otherwise in the offset store */
  store({ state }: { readonly state: boolean }): DeadLetterStore {
    return {
      ...this.letters.store(),
      history: () => this.history.store(),
      idLists: () => this.#idLists(),
      ...(state && { state: () => this.state() }),
    };
  }

  #idLists(): IdListStore & NotesOnce {
    const listsOf = (pipeline: string) => entryOf(this.#tables.lists, pipeline, new Map());
    const listOf = (pipeline: string, list: string) => entryOf(listsOf(pipeline), list, { pages: new Map() });
    return {
      prepare: () => Promise.resolve(),
      notes: (pipeline) =>
        done(() => {
          const notes = new Map<string, string>();
          for (const [list, { note }] of listsOf(pipeline)) if (note !== undefined) notes.set(list, note);
          return notes;
        }),
      setNote: (pipeline, list, note) =>
        done(() => {
          listOf(pipeline, list).note = note;
        }),
      addNote: (pipeline, list, note) => done(() => void (listOf(pipeline, list).note ??= note)),
      setPage: (pipeline, list, page, ids) =>
        done(() => void listOf(pipeline, list).pages.set(page, [...ids])),
      page: (pipeline, list, page) => done(() => listsOf(pipeline).get(list)?.pages.get(page) ?? null),
      remove: (pipeline, list) => done(() => void listsOf(pipeline).delete(list)),
    };
  }

  state(): StateStore {
    const reportsOf = (pipeline: string) => entryOf(this.#tables.reports, pipeline, new Map());
    return {
      open: () => Promise.resolve(null),
      loadControls: (pipeline, known) =>
        done(() => {
          const stored = this.#tables.controls.get(pipeline) ?? null;
          return stored !== null && stored.revision === known?.revision ? known : stored;
        }),
      createControls: (pipeline, record) => done(() => void entryOf(this.#tables.controls, pipeline, record)),
      replaceControls: (pipeline, record) =>
        done(() => {
          if (this.#tables.controls.get(pipeline)?.revision !== record.revision - 1) return false;
          this.#tables.controls.set(pipeline, record);
          return true;
        }),
      instances: {
        report: (pipeline, report, ttl) =>
          done(() => void reportsOf(pipeline).set(report.id, { report, until: this.#now() + ttl })),
        leave: (pipeline, id) => done(() => void reportsOf(pipeline).delete(id)),
        list: (pipeline) =>
          done(() =>
            [...reportsOf(pipeline).values()].flatMap(({ report, until }) =>
              until > this.#now() ? [report] : [],
            ),
          ),
      },
    };
  }
}

function entryOf<Value>(map: Map<string, Value>, key: string, initial: NoInfer<Value>): Value {
  const value = map.get(key) ?? initial;
  map.set(key, value);
  return value;
}
