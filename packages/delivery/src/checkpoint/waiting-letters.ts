import type { Offset, Position } from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import type { LettersRecord } from '../engine/committer.js';
import { isRetryable } from '../support/errors.js';
import { recordsOf, type Records } from '../support/progress.js';

/*
 * An event in the dead-letter table is settled, so the offset moves past it. A process of 0.7.0 without a SQL store cannot see
 * that the key waits. If events 2 and 3 are parked, it delivers 4, and the handler gets 1, 4, 2, 3 in the end. An owner therefore saves
 * with each offset whether any key has events there, parked or overflowed, and such a process then refuses to start.
 *
 * A partition's offset cannot hold that record, because its format allows no further field.
 * The partition has a bookmark for as long as events wait. No command lists the bookmarks of a partition.
 */

const BOOKMARK = 'dead-letters';

type Config = Pick<PipelineConfig, 'name' | 'partition' | 'offsets'>;

/** Whether keys had events in the dead-letter table when this offset was saved. Undefined if its owner has not said. */
export async function lettersWait(config: Config, saved: Offset | null): Promise<boolean | undefined> {
  if (saved === null) return undefined;
  if (config.partition === undefined) return recordsOf(saved.identity).lettersWait;
  return (await config.offsets.bookmarks.get(storedAs(config), BOOKMARK)) !== null;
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
