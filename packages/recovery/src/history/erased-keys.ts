import { hash } from 'node:crypto';
import type { IdListStore } from '@strandline/core';
import { keyDigestOf } from '@strandline/delivery';
import { firstItems } from '../ledger/ledger.js';
import { ERASED_KEY, ERASED_KEYS, type ErasedKey } from '../ledger/records.js';
import { HistoryNotes } from './notes.js';

/**
 * A pipeline's records of the keys that have had events erased. Marks name only events, so once the rows are deleted and
 * the entries have expired, nothing else tells an erased key from a mistyped one.
 *
 * The notes show whether there are any records, so a pipeline that has erased nothing is spared all queries.
 */
export class ErasedKeys {
  readonly #lists: IdListStore | undefined;
  readonly #pipeline: string;
  readonly #notes: HistoryNotes;

  static async open(lists: IdListStore | undefined, pipeline: string): Promise<ErasedKeys> {
    return new ErasedKeys(lists, pipeline, await HistoryNotes.read(lists, pipeline));
  }

  constructor(lists: IdListStore | undefined, pipeline: string, notes: HistoryNotes) {
    [this.#lists, this.#pipeline, this.#notes] = [lists, pipeline, notes];
  }

  /** False if every key that has lost events has been rebuilt since. */
  get mayBeStale(): boolean {
    return this.#notes.all.get(ERASED_KEYS)?.mayBeStale === true;
  }

  /** By key, the records that exist. The digest in the entry of an erased event serves as well as the key. */
  async read(keys: Iterable<string>): Promise<Map<string, ErasedKey>> {
    const note = this.#notes.all.get(ERASED_KEYS);
    if (note === null || this.#lists === undefined) return new Map();
    const byId = new Map([...keys].map((key) => [this.#idOf(key), key]));
    const found = await firstItems(this.#lists, this.#pipeline, ERASED_KEY, [...byId.keys()]);
    return new Map(
      [...found].map(([id, record]) => [
        byId.get(id) ?? '',
        { ...record, isRebuilt: record.isRebuilt || record.rebuilds < note.rebuilds },
      ]),
    );
  }

  /** Call it before `write`, because records are not read without this note. */
  async setMayBeStale(mayBeStale: boolean): Promise<void> {
    await this.#notes.all.set(ERASED_KEYS, { rebuilds: this.#rebuilds, mayBeStale });
  }

  async write(key: string, record: Omit<ErasedKey, 'rebuilds'>): Promise<void> {
    const list = this.#notes.all.list(ERASED_KEY, this.#idOf(key));
    await list.write([[{ ...record, rebuilds: this.#rebuilds }]]);
  }

  /**
   * Notes that a rebuild has finished these keys for the live handler. It has begun after their erasure, because an
   * erasure is refused while a rebuild is unfinished.
   */
  async setRebuilt(keys: Iterable<string> | 'all'): Promise<void> {
    const { all } = this.#notes;
    if (keys !== 'all') {
      for (const [key, record] of await this.read(keys))
        if (!record.isRebuilt) await this.write(key, { ...record, isRebuilt: true });
    } else if (all.has(ERASED_KEYS))
      await all.set(ERASED_KEYS, { rebuilds: this.#rebuilds + 1, mayBeStale: false });
  }

  get #rebuilds(): number {
    return this.#notes.all.get(ERASED_KEYS)?.rebuilds ?? 0;
  }

  /** It depends on the last change of the mapping, because under another mapping the same text is another key. */
  #idOf(key: string): string {
    return hash('sha256', JSON.stringify([this.#notes.keysChangedAt, keyDigestOf(key)])).slice(0, 40);
  }
}

/**
 * The name under which the list of expired keys has an erased key once an event from after the erasure has expired.
 * The key itself shows nothing then, because it stays listed for the events that had expired before.
 */
export function sinceErasure(key: string, { at }: ErasedKey): string {
  return JSON.stringify(['erased', at, key]);
}
