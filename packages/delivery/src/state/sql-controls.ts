import { isDeepStrictEqual } from 'node:util';
import {
  NO_CONTROLS,
  type ControlRecord,
  type Controls,
  type ControlStore,
  type OffsetStore,
  type StateStore,
} from '@strandline/core';
import { isRetryable, PipelineError } from '../support/errors.js';
import { controlsMoved, MAX_ATTEMPTS, type ControlState } from './change-controls.js';
import {
  beforeRemoval,
  isLeft,
  loadFormer,
  readsFormer,
  removeFormer,
  withFormer,
} from './former-controls.js';
import { NAMED_HANDLERS } from './replay-holds.js';

interface Parts {
  readonly pipeline: string;
  readonly store: StateStore;
  /** Creates the tables, or throws the reason why they cannot be written. */
  readonly open: () => Promise<void>;
  readonly offsets: OffsetStore;
  /** Whether a process holds the source's lock. False if the source cannot tell. */
  readonly isOwned: () => Promise<boolean>;
}

interface View {
  readonly stored: ControlRecord | null;
  /** What the offset store still has. */
  readonly former: Controls;
  /** Both together. */
  readonly record: ControlRecord;
}

/**
 * Pause and holds in the SQL store. Until an owner has moved the former controls out of the offset store, a read includes them, and a
 * change stores them too. Only the owner deletes them, because a process of 0.7.0 without a SQL store reads nothing else.
 */
export class SqlControls implements ControlStore {
  readonly #parts: Parts;
  /** The last record of each name, which keeps the answers to a poll short. */
  readonly #last = new Map<string, ControlRecord | null>();
  /** The names for which this process no longer asks the offset store. */
  readonly #moved = new Set<string>();
  /** The names whose former controls are stored, but not deleted yet. */
  readonly #undeleted = new Set<string>();
  #hasOwned = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async load(name: string): Promise<Controls> {
    return controlsOf((await this.#read(name)).record);
  }

  async newer(name: string, revision: number): Promise<Controls | null> {
    const { record } = await this.#read(name, this.#last.get(name));
    return record.revision === revision ? null : controlsOf(record);
  }

  async change(name: string, read: Controls, { paused, held }: ControlState): Promise<Controls | null> {
    const { stored, former, record } = await this.#read(name);
    if (!isDeepStrictEqual(controlsOf(record), controlsOf(read))) return null;
    if (!this.#hasOwned && (stored === null || former.revision > 0)) await this.#refuseDeafOwner();
    const next = { ...record, revision: record.revision + 1, paused, held };
    await this.#parts.open();
    if (stored === null) await this.#parts.store.createControls(name, record);
    return (await this.#parts.store.replaceControls(name, next)) ? controlsOf(next) : null;
  }

  /** Throws if the tables are missing and cannot be created, or cannot be written. */
  prepare(): Promise<void> {
    return this.#parts.open();
  }

  /** Moves the former controls. Call it with the source's lock, before any handler. */
  async takeOver(): Promise<void> {
    const { pipeline, open } = this.#parts;
    await open();
    for (const name of [pipeline, pipeline + NAMED_HANDLERS]) await this.#move(name);
    this.#hasOwned = true;
  }

  /** For the owner: finishes the move, and moves what has appeared since, from a command of 0.7.0 or a restored snapshot. */
  async moveAgain(): Promise<void> {
    const { pipeline, offsets } = this.#parts;
    if (isLeft(offsets, await loadFormer(offsets, pipeline))) this.#undeleted.add(pipeline);
    for (const name of [...this.#undeleted]) await this.#move(name);
  }

  async #move(name: string): Promise<void> {
    const { pipeline, store, offsets } = this.#parts;
    for (let tries = 0; tries < MAX_ATTEMPTS; tries += 1) {
      const stored = await store.loadControls(name, null);
      const view = viewOf(stored, await loadFormer(offsets, name));
      const mustWait =
        isLeft(offsets, view.former) && (await store.instances.list(pipeline)).some(readsFormer);
      const record = mustWait ? view.record : beforeRemoval(view.record);
      // The pipeline gets a record even if it is empty. Without one, a command of 0.7.0 would write to the offset store.
      const isNeeded = name === pipeline || view.former.revision > 0;
      // After a write, the next round shows whether it has won.
      if (stored === null && isNeeded) await store.createControls(name, record);
      else if (stored !== null && record !== stored)
        await store.replaceControls(name, { ...record, revision: record.revision + 1 });
      else {
        this.#moved.add(name);
        this.#undeleted.add(name);
        if (mustWait) return;
        await removeFormer(offsets, name, view.former);
        this.#undeleted.delete(name);
        return;
      }
    }
    throw controlsMoved(name);
  }

  async #read(name: string, known: ControlRecord | null = null): Promise<View> {
    const { store, offsets } = this.#parts;
    if (this.#moved.has(name)) return viewOf(await this.#stored(name, known), NO_CONTROLS);
    // In this order, a move in between cannot hide an entry from both reads.
    const [former] = await Promise.allSettled([loadFormer(offsets, name)]);
    const stored = await this.#stored(name, known);
    if (former.status === 'fulfilled') {
      if (stored !== null && former.value.revision === 0) this.#moved.add(name);
      return viewOf(stored, former.value);
    }
    // Once the pipeline has a record, its commands work while the offset store is down. The owner moves what that may still have.
    if (
      !isRetryable(former.reason) ||
      (stored ?? (await store.loadControls(this.#parts.pipeline, null))) === null
    )
      throw former.reason;
    this.#moved.add(name);
    return viewOf(stored, NO_CONTROLS);
  }

  async #stored(name: string, known: ControlRecord | null): Promise<ControlRecord | null> {
    const stored = await this.#parts.store.loadControls(name, known);
    this.#last.set(name, stored);
    return stored;
  }

  /** An owner that does not report to the SQL store would not obey what is written there. */
  async #refuseDeafOwner(): Promise<void> {
    const { pipeline, store, isOwned } = this.#parts;
    const isReported = async (): Promise<boolean> =>
      (await store.instances.list(pipeline)).some(({ state }) => state !== 'standby' && state !== 'failed');
    if ((await isReported()) || !(await isOwned()) || (await isReported())) return;
    throw new PipelineError(
      'PIPELINE_RUNNING',
      `The process that owns the pipeline ${pipeline} does not report to this SQL store, so it would ignore a pause or hold there. It may run an earlier release without one.`,
      'Run the command with the release and the config of that process, or stop the process first.',
    );
  }
}

function viewOf(stored: ControlRecord | null, former: Controls): View {
  const base = stored ?? { ...NO_CONTROLS, revision: former.revision, merged: null };
  return { stored, former, record: withFormer(base, former) };
}

function controlsOf({ revision, paused, held }: Controls): Controls {
  return { revision, paused, held };
}
