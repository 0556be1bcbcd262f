import { createHash } from 'node:crypto';
import { StrandlineError, type IdListStore } from '@strandline/core';
import type { ProgressConfig } from '../checkpoint/progress.js';

/** What the process was refused: production's offset, or a copy of it under this database's own name. Each ends in its own way. */
export type Refused = 'offset' | 'former offset';

/**
 * The note in a copy's SQL store that a process at its address was refused. It is named after that address, so it does not apply to
 * production if both use one SQL store, or if production is later restored from the copy.
 */
export class StoredRefusal {
  readonly #lists: IdListStore | undefined;
  readonly #pipeline: string;
  readonly #name: string;

  constructor(config: ProgressConfig, address: string, refused: Refused) {
    this.#lists = config.deadLetters?.idLists?.();
    this.#pipeline = config.name;
    const hash = createHash('sha256').update(address).digest('hex').slice(0, 32);
    this.#name = `${refused === 'offset' ? 'refused' : 'refused-former'}:${hash}`;
  }

  async exists(): Promise<boolean> {
    try {
      return (await this.#lists?.notes(this.#pipeline))?.has(this.#name) === true;
    } catch (error) {
      // The table does not exist yet.
      if (error instanceof StrandlineError && error.code === 'LETTERS_SCHEMA') return false;
      throw error;
    }
  }

  async store(): Promise<void> {
    if (await this.exists()) return;
    await this.#lists?.prepare();
    await this.#lists?.setNote(this.#pipeline, this.#name, new Date().toISOString());
  }

  async lift(): Promise<void> {
    if (await this.exists()) await this.#lists?.remove(this.#pipeline, this.#name);
  }
}
