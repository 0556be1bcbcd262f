import type { Hazard, Offset, Position } from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import type { LettersRecord } from '../engine/committer.js';
import { isRetryable, PipelineError } from '../support/errors.js';
import { decodeProgress, recordsOf, type Records } from '../support/progress.js';

/*
 * An event in the dead-letter table is settled, so the offset moves past it. A process whose config has no such table cannot see that
 * the key waits. If events 2 and 3 are parked, it delivers 4, and the handler gets 1, 4, 2, 3 in the end. An owner that has the table
 * therefore saves with each offset whether any key has events there, parked or overflowed.
 *
 * A partition's offset cannot hold that record, because earlier releases refuse one with an unknown field, and they share the consumer
 * group during a deploy. The partition has a bookmark for as long as events wait. No command lists the bookmarks of a partition.
 */

const BOOKMARK = 'dead-letters';
const CHECK_LETTERS =
  'Run `strandline dead-letters list` with the config that has defaults or deadLetters. If any wait, go back to that config, and rebuild their keys.';

type Config = Pick<PipelineConfig, 'name' | 'partition' | 'offsets' | 'deadLetters'>;

/** Whether keys had events in the dead-letter table when this offset was saved. Undefined if its owner has not said. */
export async function lettersWait(config: Config, saved: Offset | null): Promise<boolean | undefined> {
  if (saved === null) return undefined;
  if (config.partition === undefined) return recordsOf(saved.identity).lettersWait;
  return (await config.offsets.bookmarks.get(storedAs(config), BOOKMARK)) !== null;
}

/** Throws `PIPELINE_CONFIG` if a process without a dead-letter table would pass events that wait in one. */
export async function refuseWithoutTable(config: Config, saved: Offset | null): Promise<void> {
  if (config.deadLetters !== undefined || (await lettersWait(config, saved)) !== true) return;
  throw new PipelineError(
    'PIPELINE_CONFIG',
    `Keys of the pipeline ${config.name} have events in its dead-letter table, and this config has no SQL store. Their later events would be delivered first.`,
    'Start the pipeline with the config that has defaults or deadLetters. To go without the SQL store, run `strandline retry-all` with that config, and stop it once `strandline dead-letters list` shows none that wait.',
  );
}

/** For a process without a dead-letter table, if events may wait in one that the offset does not show. */
export async function unknownLetters(config: Config, saved: Offset | null): Promise<Hazard | null> {
  if (config.deadLetters !== undefined) return null;
  // On MySQL, a first start needs an offset from `offsets set` unless the source has `firstStart`.
  const isFirstStart = saved === null || !decodeProgress(saved).isCommitted;
  const hazard = isFirstStart ? await lettersUnderDefaults(config) : null;
  if (saved === null || hazard !== null) return hazard;
  const { checkpoint, controls, lettersWait: known } = recordsOf(saved.identity);
  // Only an owner with a SQL store writes these records. The second outlasts `offsets set`.
  const hadStore = (checkpoint ?? controls) !== undefined;
  if (known !== undefined || !hadStore) return null;
  return {
    problem: `The pipeline ${config.name} last ran with a SQL store, and this config has none. If keys have events in its dead-letter table, their later events are delivered first.`,
    remedy: CHECK_LETTERS,
  };
}

/**
 * For a first start without a dead-letter table, after `defaults` was removed from the config. That option has saved the offset under
 * another name, so `refuseWithoutTable` does not see it. The offset may also be another environment's, so this is only a warning.
 * Never rejects.
 */
async function lettersUnderDefaults(config: Config): Promise<Hazard | null> {
  try {
    const scoped = (await config.offsets.list()).find(
      ({ pipeline, offset }) =>
        pipeline.startsWith(`${config.name}/`) && recordsOf(offset.identity).lettersWait === true,
    );
    if (scoped === undefined) return null;
    return {
      problem: `The pipeline ${config.name} has run with defaults, under the offset ${scoped.pipeline}, and keys have events in that dead-letter table. This config has no SQL store, so in the same database it delivers their later events first.`,
      remedy: CHECK_LETTERS,
    };
  } catch {
    // An offset store of an older release has no `list`, and the claim reports a store that is down.
    return null;
  }
}

/** Keeps the record of one session up to date. */
export class WaitingLetters implements LettersRecord {
  readonly #config: Config;
  readonly #areWaiting: () => boolean;
  /** The record in the offset store, and that of the latest commit. */
  #saved: boolean;
  #sent = false;

  /** @param saved what `lettersWait` found at the claim */
  constructor(config: Config, saved: boolean | undefined, areWaiting: () => boolean) {
    this.#config = config;
    this.#saved = saved ?? false;
    this.#areWaiting = areWaiting;
  }

  /** A discard empties the table without settling an event, so nothing else would cause a commit. */
  get needsCommit(): boolean {
    return this.#areWaiting() !== this.#saved;
  }

  async beforeCommit(watermark: Position): Promise<Records> {
    this.#sent = this.#areWaiting();
    if (this.#config.partition === undefined) return { lettersWait: this.#sent };
    if (this.#sent && !this.#saved) await this.#mark(watermark);
    return {};
  }

  /** A former owner is fenced before this, and so leaves its successor's bookmark alone. */
  async committed(): Promise<void> {
    if (this.#config.partition === undefined) this.#saved = this.#sent;
    else if (this.#saved && !this.#sent) await this.#mark(null);
  }

  /** A partition's commits continue while the offset store is down, and the next one tries again. */
  async #mark(position: Position | null): Promise<void> {
    const [{ bookmarks }, name] = [this.#config.offsets, storedAs(this.#config)];
    const bookmark = { name: BOOKMARK, identity: {}, committedAt: null, createdAt: new Date().toISOString() };
    try {
      await (position === null
        ? bookmarks.delete(name, BOOKMARK)
        : bookmarks.create(name, { ...bookmark, position }));
      this.#saved = position !== null;
    } catch (error) {
      if (!isRetryable(error)) throw error;
    }
  }
}
