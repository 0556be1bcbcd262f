import type { DeadLetter } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';

/** Dead letters read at a time, and the most that a large batch size raises that to. */
const PAGE = 100;
const LONGEST_PAGE = 1_000;
/** Keys worked on at once. Most of them wait for the table, which serves them together. */
const KEYS = 128;
/** The size limit of a store's page, which is assumed until smaller pages have been seen. */
const PAGE_BYTES = 8 * 1024 * 1024;
/** Per page read. */
const DECAY = 0.9;

/** Decides how many released keys are worked on at once, so that their pages take about half of `window.bytes`. */
export class PageBudget {
  /** Dead letters to read at a time. */
  readonly letters: number;
  readonly #least: number;
  readonly #most: number;
  readonly #bytes: number;
  #largestPage = PAGE_BYTES;

  constructor({ batch, concurrency, parking, recovery, window }: PipelineConfig) {
    this.letters = Math.min(LONGEST_PAGE, Math.max(PAGE, batch?.max ?? 1));
    this.#least = parking.concurrency;
    this.#most = recovery.borrows ? Math.max(KEYS, concurrency) : parking.concurrency;
    this.#bytes = window.bytes / 2;
  }

  get keys(): number {
    return Math.max(this.#least, Math.min(this.#most, Math.floor(this.#bytes / this.#largestPage)));
  }

  read(page: readonly DeadLetter[]): void {
    const bytes = page.reduce((sum, { event }) => sum + event.bytes, 0);
    this.#largestPage = Math.max(bytes, this.#largestPage * DECAY);
  }
}
