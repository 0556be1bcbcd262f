import { PAGE_BYTES } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';

/** Dead letters read at a time, and the most that a large batch size raises that to. */
const PAGE = 100;
const MAX_PAGE = 1_000;
/** Keys loaded at once. Most of them wait for the table, which serves them together. Batches across keys need more. */
const KEYS = 128;
const KEYS_IN_BATCHES = 2_000;
const MIN_KEYS = 4;
/** The factor by which the assumed page size shrinks with each page read. */
const DECAY = 0.9;

/**
 * Limits the dead letters in memory to about `window.events`, and aims for half of `window.bytes`. That rests on the size of earlier
 * pages, so each page must also reserve its bytes: thousands of keys may be loaded when their dead letters turn large.
 *
 * A _large_ page is one dead letter beyond the size of a page. Its call parses a second copy, and the window may be full of such
 * events too. So large pages keep strictly to half of `window.bytes`, or run one at a time. They leave the other pages their room.
 */
export class PageBudget {
  readonly #maxPage: number;
  readonly #maxKeys: number;
  readonly #window: PipelineConfig['window'];
  /** The bytes of each key's page, and their sum. */
  readonly #reserved = new Map<string, number>();
  #bytes = 0;
  /** The part of that sum that is of large pages. */
  #largeBytes = 0;
  /** The limit of a store's page is assumed until smaller pages have been seen. */
  #largestPage = PAGE_BYTES;

  constructor({ batch, concurrency, parking, window }: PipelineConfig) {
    const keys = batch?.across === undefined ? KEYS : KEYS_IN_BATCHES;
    this.#maxPage = Math.min(MAX_PAGE, Math.max(PAGE, batch?.max ?? 1));
    this.#maxKeys = Math.max(keys, 2 * (parking.concurrency ?? concurrency));
    this.#window = window;
  }

  /** How many keys may be loaded at once. */
  get keys(): number {
    if (this.#isFull) return 0;
    const fitting = Math.floor(this.#window.bytes / 2 / this.#largestPage);
    return Math.max(MIN_KEYS, Math.min(this.#maxKeys, this.#window.events, fitting));
  }

  /** The dead letters to read at a time, while this many keys have some to deliver. */
  letters(keys: number): number {
    const share = Math.ceil(this.#window.events / Math.min(keys, this.#maxKeys));
    return Math.min(this.#maxPage, share);
  }

  /** Replaces the key's reservation. False if there is no room for a new one. */
  reserve(key: string, bytes: number): boolean {
    const isCovered = bytes <= (this.#reserved.get(key) ?? 0);
    this.free(key);
    if (bytes === 0) return true;
    if (!isCovered && (this.#isFull || this.mustWait(bytes))) return false;
    if (!isCovered) this.#largestPage = Math.max(bytes, this.#largestPage * DECAY);
    this.#reserved.set(key, bytes);
    this.#bytes += bytes;
    if (bytes > PAGE_BYTES) this.#largeBytes += bytes;
    return true;
  }

  /** Whether a page of this size must wait for a large one to end. */
  mustWait(bytes: number): boolean {
    return bytes > PAGE_BYTES && this.#largeBytes > 0 && this.#largeBytes + bytes > this.#window.bytes / 2;
  }

  free(key: string): void {
    const bytes = this.#reserved.get(key) ?? 0;
    this.#bytes -= bytes;
    if (bytes > PAGE_BYTES) this.#largeBytes -= bytes;
    this.#reserved.delete(key);
  }

  get #isFull(): boolean {
    return this.#bytes >= this.#window.bytes && this.#reserved.size >= MIN_KEYS;
  }
}
