import type { OutboxEvent } from '@strandline/core';
import type { PipelineConfig } from '@strandline/delivery';
import { LateEvents } from '../../history/late-keys.js';
import { listsOf } from '../../history/notes.js';
import type { ReplayRequest } from '../request/options.js';

/** Milliseconds between writes. */
const INTERVAL = 1_000;

/**
 * Notes the keys that a replay or rebuild gives the live handler, as `history/late-keys.ts` does for the owner. If that handler
 * turns out to be faulty, `--keys-changed-since` must find these keys too. One event of each key is enough.
 */
export class HandledKeys {
  readonly #late: LateEvents;
  /** By key, the id of its last event. */
  #unsaved = new Map<string, string>();
  #savedAt = performance.now();

  /** Null if the run changes no live projection, or the pipeline cannot select keys by time. */
  static of(config: PipelineConfig, { isLive, dryRun }: ReplayRequest): HandledKeys | null {
    const lists = isLive && !dryRun && config.partitioned === undefined ? listsOf(config) : undefined;
    return lists === undefined ? null : new HandledKeys(new LateEvents(lists, config.name));
  }

  private constructor(late: LateEvents) {
    this.#late = late;
  }

  /** Never waits. A write that fails is repeated with the next one. */
  add({ key, id }: OutboxEvent): void {
    this.#unsaved.set(key, id);
    if (performance.now() - this.#savedAt >= INTERVAL) void this.save().catch(() => undefined);
  }

  /** Call it before the keys are released. */
  async save(): Promise<void> {
    const saving = this.#unsaved;
    [this.#unsaved, this.#savedAt] = [new Map<string, string>(), performance.now()];
    try {
      await this.#late.add([...saving.values()]);
    } catch (error) {
      this.#unsaved = new Map([...saving, ...this.#unsaved]);
      throw error;
    }
  }
}
