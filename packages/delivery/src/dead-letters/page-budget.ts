import type { DeadLetter } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';

/** Dead letters read at a time, and the most that a large batch size raises that to. */
const PAGE = 100;
const MAX_PAGE = 1_000;
/** Keys loaded at once. Most of them wait for the table, which serves them together. Batches across keys need more. */
const KEYS = 128;
const KEYS_IN_BATCHES = 2_000;
const MIN_KEYS = 4;
/** The size limit of a store's page, which is assumed until smaller pages have been seen. */
const PAGE_BYTES = 8 * 1024 * 1024;
/** The factor by which the assumed page size shrinks with each page read. */
const DECAY = 0.9;

/** Limits the dead letters in memory to about `window.events`, and half of `window.bytes`. */
export class PageBudget {
  readonly #maxPage: number;
  readonly #maxKeys: number;
  readonly #window: PipelineConfig['window'];
  #largestPage = PAGE_BYTES;

  constructor({ batch, concurrency, recovery, window }: PipelineConfig) {
    const keys = batch?.across === undefined ? KEYS : KEYS_IN_BATCHES;
    this.#maxPage = Math.min(MAX_PAGE, Math.max(PAGE, batch?.max ?? 1));
    this.#maxKeys = Math.max(keys, 2 * (recovery.storedConcurrency ?? concurrency));
    this.#window = window;
  }

  /** How many keys may be loaded at once. */
  get keys(): number {
    const fitting = Math.floor(this.#window.bytes / 2 / this.#largestPage);
    return Math.max(MIN_KEYS, Math.min(this.#maxKeys, this.#window.events, fitting));
  }

  /** The dead letters to read at a time, while this many keys have some to deliver. */
  letters(keys: number): number {
    const share = Math.ceil(this.#window.events / Math.min(keys, this.#maxKeys));
    return Math.min(this.#maxPage, share);
  }

  read(page: readonly DeadLetter[]): void {
    const bytes = page.reduce((sum, { event }) => sum + event.bytes, 0);
    this.#largestPage = Math.max(bytes, this.#largestPage * DECAY);
  }
}
