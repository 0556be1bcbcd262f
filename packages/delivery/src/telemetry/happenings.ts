import { shortError, type ShortError, type Strand } from '@strandline/core';

/** Entries kept per key. */
const MAX_PER_KEY = 50;
/** The limits on entries and characters over all keys. The least recently changed key loses its entries first. */
const MAX_ENTRIES = 5_000;
const MAX_TOTAL_LENGTH = 1024 * 1024;
/** The characters counted for an entry in addition to its strings. */
const OVERHEAD = 100;

export type KeyHistoryKind =
  /** An attempt has failed. */
  | 'failed'
  /** A handler takes longer than `handlerTimeout`. */
  | 'stuck'
  | 'halted'
  | 'parked'
  /** Its first event was moved to the dead-letter table, and the key continued. */
  | 'skipped'
  /** All dead letters of the key were handled, and it is live again. */
  | 'live again'
  /** An operator held the key. */
  | 'held'
  | 'released'
  | 'retried';

/** A recent failure of a key, or a command for it. It contains no payload. */
export interface KeyHistoryEntry {
  /** ISO 8601 UTC. */
  readonly at: string;
  readonly what: KeyHistoryKind;
  /** The position of the event concerned. */
  readonly position?: string;
  readonly attempt?: number;
  readonly error?: ShortError;
  readonly by?: string;
  readonly note?: string;
}

/** An entry as it is passed to `add`, with the error as it was thrown. */
type NewEntry = Omit<KeyHistoryEntry, 'at' | 'error'> & { readonly thrown?: unknown };

/** Recent failures and operator commands by key, in bounded memory. Successful events are not recorded. */
export class Happenings {
  /** Least recently changed first. */
  readonly #keys = new Map<string, KeyHistoryEntry[]>();
  #count = 0;
  #length = 0;

  add(key: string, { thrown, ...rest }: NewEntry): void {
    const entry: KeyHistoryEntry = {
      at: new Date().toISOString(),
      ...rest,
      ...(thrown === undefined ? {} : { error: shortError(thrown) }),
    };
    const kept = this.#keys.get(key) ?? [];
    this.#keys.delete(key);
    this.#keys.set(key, kept);
    kept.push(entry);
    this.#count += 1;
    this.#length += lengthOf(key, entry);
    if (kept.length > MAX_PER_KEY) this.#dropOldest(key, kept);
    while (this.#count > MAX_ENTRIES || this.#length > MAX_TOTAL_LENGTH) this.#evictOne();
  }

  addHead({ key, attempt, head }: Strand, what: KeyHistoryKind, thrown?: unknown): void {
    this.add(key, { what, position: head.event.position, attempt, thrown });
  }

  /** Oldest first. */
  of(key: string): readonly KeyHistoryEntry[] {
    return [...(this.#keys.get(key) ?? [])];
  }

  keys(): Iterable<string> {
    return this.#keys.keys();
  }

  /** The number of entries over all keys. */
  get size(): number {
    return this.#count;
  }

  #evictOne(): void {
    for (const [key, kept] of this.#keys) {
      this.#dropOldest(key, kept);
      if (kept.length === 0) this.#keys.delete(key);
      return;
    }
  }

  #dropOldest(key: string, kept: KeyHistoryEntry[]): void {
    const oldest = kept.shift();
    if (oldest === undefined) return;
    this.#count -= 1;
    this.#length -= lengthOf(key, oldest);
  }
}

function lengthOf(key: string, { position = '', error, by = '', note = '' }: KeyHistoryEntry): number {
  const texts = [key, position, error?.name ?? '', error?.code ?? '', error?.message ?? '', by, note];
  return texts.reduce((sum, text) => sum + text.length, OVERHEAD);
}
