import { isDeepStrictEqual } from 'node:util';
import {
  StrandlineError,
  type ControlRecord,
  type Controls,
  type ControlStore,
  type OffsetStore,
  type Order,
  type StateStore,
} from '@strandline/core';
import { isRetryable } from '../support/errors.js';
import { loadAnyOffset } from './any-offset.js';
import { anonymous, merge, mergePoint, minimalCopyOf } from './control-merge.js';
import { controlsMoved, type ControlState } from './change-controls.js';
import { hasOlderProcess } from './sql-instances.js';
import type { StateTables } from './state-tables.js';

/** Rounds of `sync`. It takes two to write the copy, and more when others write at the same time. */
const ROUNDS = 20;

/** The controls as both stores had them at one moment. */
interface View {
  readonly store: StateStore;
  readonly record: ControlRecord;
  /** Null if the offset store is unreachable. */
  readonly copy: Controls | null;
  readonly controls: Controls;
}

/**
 * Pause and holds in the SQL store. A pipeline moves there when a process of this release first owns it; until then,
 * and while the tables are missing, every call goes to the offset store.
 *
 * Older releases know only the offset store. Their commands are merged from it, and it holds a copy of the controls for
 * as long as one of their processes runs.
 */
export class SqlControls implements ControlStore {
  readonly #tables: StateTables;
  readonly #offsets: OffsetStore;
  /** The last view of each pipeline, which keeps the answers to a poll short. */
  readonly #last = new Map<string, View>();

  constructor(tables: StateTables, offsets: OffsetStore) {
    this.#tables = tables;
    this.#offsets = offsets;
  }

  async load(pipeline: string): Promise<Controls> {
    return (await this.#read(pipeline))?.controls ?? this.#offsets.controls.load(pipeline);
  }

  async newer(pipeline: string, revision: number): Promise<Controls | null> {
    let controls: Controls | null;
    try {
      controls = await this.sync(pipeline, this.#last.get(pipeline));
    } catch (error) {
      // Tables that can be read but not written still give the controls, merged with commands in the offset store.
      const isRefused = error instanceof StrandlineError && error.code === 'LETTERS_SCHEMA';
      const view = isRefused ? await this.#read(pipeline) : null;
      if (view !== null) return view.controls;
      const paused = isRetryable(error) ? await this.#pausedMeanwhile(pipeline) : null;
      if (paused === null) throw error;
      return paused;
    }
    if (controls === null) return this.#offsets.controls.newer(pipeline, revision);
    return controls.revision === revision ? null : controls;
  }

  async change(pipeline: string, read: Controls, by: ControlState): Promise<Controls | null> {
    let view = await this.#read(pipeline);
    // No older process can be waiting for the controls of a pipeline that never ran.
    if (view === null && (await loadAnyOffset(this.#offsets, pipeline)) === null)
      view = await this.#read(pipeline, true);
    if (view === null) return this.#offsets.controls.change(pipeline, read, by);
    if (view.controls.revision !== read.revision || !isSame(view.controls, read)) return null;
    const saved = await this.#save(pipeline, view, by, true);
    if (saved === null) return null;
    return saved.isSettled ? saved.controls : ((await this.sync(pipeline)) ?? saved.controls);
  }

  /** Stores the commands of older releases and updates their copy. Null if the pipeline has not moved. */
  async sync(pipeline: string, last?: View): Promise<Controls | null> {
    for (let round = 0; round < ROUNDS; round += 1) {
      const view = await this.#read(pipeline, undefined, round === 0 ? last : undefined);
      if (view === null) return null;
      const saved = await this.#save(pipeline, view, view.controls, false);
      if (saved?.isSettled === true) return saved.controls;
    }
    throw controlsMoved(pipeline);
  }

  /** For an outage of the SQL store: leaves a pause without name and note in the offset store, to be merged later. */
  async pauseInOffsetStore(pipeline: string, command: Order): Promise<Order | null> {
    const { controls } = this.#offsets;
    for (let round = 0; round < ROUNDS; round += 1) {
      const copy = await controls.load(pipeline);
      if (copy.paused !== null) return copy.paused;
      if ((await controls.change(pipeline, copy, { paused: anonymous(command), held: copy.held })) !== null)
        return null;
    }
    throw controlsMoved(pipeline);
  }

  /** Changes nothing, unless it moves the pipeline. */
  async #read(pipeline: string, move: boolean = this.#tables.isStarted, last?: View): Promise<View | null> {
    const store = await this.#tables.open(move);
    if (store === null) return null;
    const record = await store.loadControls(pipeline, last?.record ?? null);
    if (record === null) {
      if (!move) return null;
      const first = await this.#offsets.controls.load(pipeline);
      await store.createControls(pipeline, { ...first, merged: mergePoint(null, first, first) });
      return this.#read(pipeline, false);
    }
    const copy = await this.#unlessUnneeded(pipeline, store, this.#loadCopy(pipeline, last));
    const { paused, held } = copy === null ? record : merge(record, copy);
    const view = { store, record, copy, controls: { revision: record.revision, paused, held } };
    this.#last.set(pipeline, view);
    return view;
  }

  async #loadCopy(pipeline: string, last: View | undefined): Promise<Controls | null> {
    const { controls } = this.#offsets;
    if (last?.copy) return (await controls.newer(pipeline, last.copy.revision)) ?? last.copy;
    // Unlike `load`, `newer` does not wait for a store that was just unreachable. No revision is negative.
    return this.#last.get(pipeline)?.copy === null ? controls.newer(pipeline, -1) : controls.load(pipeline);
  }

  /** Null if another process wrote first. After a write to the copy, another round must confirm it. */
  async #save(
    pipeline: string,
    { store, record, copy }: View,
    { paused, held }: ControlState,
    isCommand: boolean,
  ): Promise<{ readonly controls: Controls; readonly isSettled: boolean } | null> {
    const wanted =
      copy &&
      (await this.#unlessUnneeded(pipeline, store, this.#wantedCopy(pipeline, { paused, held }, copy)));
    // Without a copy to compare with, the merge point stays; a later merge then finds the same commands again.
    const merged = copy === null ? record.merged : mergePoint(record.merged, copy, wanted ?? copy);
    let { revision } = record;
    if (isCommand || !isDeepStrictEqual(record, { revision, paused, held, merged })) {
      revision += 1;
      if (!(await store.replaceControls(pipeline, { revision, paused, held, merged }))) return null;
    }
    const controls = { revision, paused, held };
    if (copy === null || wanted === null || isSame(wanted, copy)) return { controls, isSettled: true };
    const written = this.#offsets.controls.change(pipeline, copy, wanted).then(() => true);
    return { controls, isSettled: (await this.#unlessUnneeded(pipeline, store, written)) === null };
  }

  async #wantedCopy(pipeline: string, state: ControlState, copy: Controls): Promise<ControlState> {
    const isEmpty = state.paused === null && state.held.length === 0;
    if (isEmpty || hasOlderProcess(await this.#offsets.instances.list(pipeline))) return state;
    return minimalCopyOf(state, copy);
  }

  /** An outage of the offset store gives null while the owner is known to read the SQL store. */
  async #unlessUnneeded<T>(pipeline: string, store: StateStore, call: Promise<T>): Promise<T | null> {
    try {
      return await call;
    } catch (error) {
      const reports = isRetryable(error) ? await store.instances.list(pipeline) : [];
      if (reports.some(({ state }) => state === 'running')) return null;
      throw error;
    }
  }

  /** The last known controls with a pause that has reached the offset store since. */
  async #pausedMeanwhile(pipeline: string): Promise<Controls | null> {
    const last = this.#last.get(pipeline);
    if (last?.record.paused !== null) return null;
    const copy = await this.#loadCopy(pipeline, last).catch(() => null);
    const paused = copy && merge(last.record, copy).paused;
    return paused && { ...last.controls, paused };
  }
}

function isSame(a: ControlState, b: ControlState): boolean {
  return isDeepStrictEqual([a.paused, a.held], [b.paused, b.held]);
}
