import { hash } from 'node:crypto';
import type { IdListStore } from '@strandline/core';
import { firstItems, PagedList } from '../ledger/ledger.js';
import { ERASED_KEY, type ErasedKey } from '../ledger/records.js';

/**
 * A pipeline's records of the keys that have had events erased. Marks name only events, so once the rows are deleted and
 * the entries have expired, nothing else tells an erased key from a mistyped one.
 */
export class ErasedKeys {
  readonly #lists: IdListStore;
  readonly #pipeline: string;
  readonly #keysChangedAt: string;

  /** @param keysChangedAt is part of each digest, because under another mapping the same text is another key */
  constructor(lists: IdListStore, pipeline: string, keysChangedAt: string) {
    [this.#lists, this.#pipeline, this.#keysChangedAt] = [lists, pipeline, keysChangedAt];
  }

  /** By key, the records that exist. */
  async read(keys: Iterable<string>): Promise<Map<string, ErasedKey>> {
    const byDigest = new Map([...keys].map((key) => [this.#digestOf(key), key]));
    const found = await firstItems(this.#lists, this.#pipeline, ERASED_KEY, [...byDigest.keys()]);
    return new Map([...found].map(([digest, record]) => [byDigest.get(digest) ?? '', record]));
  }

  async write(key: string, record: ErasedKey): Promise<void> {
    await new PagedList(this.#lists, this.#pipeline, ERASED_KEY, this.#digestOf(key)).write([[record]]);
  }

  #digestOf(key: string): string {
    return hash('sha256', JSON.stringify([this.#keysChangedAt, key])).slice(0, 40);
  }
}
