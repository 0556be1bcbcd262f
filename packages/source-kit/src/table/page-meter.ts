import { PAGE_BYTES } from '@strandline/core';

/** The share of a page that a query aims for, so that rows of varying sizes rarely exceed it. */
const AIM = 3 / 4;

/**
 * Measures the rows of successive queries as they arrive. The caller drops those that do not fit, and reads them again later. Asking
 * the server for the sizes first would make it render every JSON value twice, also in the usual table where all rows are small.
 */
export class PageMeter {
  #limit: number;
  #asked = 0;
  #bytes = 0;

  constructor(firstLimit = Infinity) {
    this.#limit = firstLimit;
  }

  /** Begins a page, and returns how many rows to ask for. That guess only saves reading rows twice: the bound comes from `fits`. */
  begin(most: number): number {
    const fitting = Math.floor((AIM * PAGE_BYTES * this.#asked) / this.#bytes);
    if (this.#asked > 0) this.#limit = Math.max(1, Math.min(2 * this.#limit, fitting));
    [this.#asked, this.#bytes] = [Math.min(this.#limit, most), 0];
    return this.#asked;
  }

  /** Whether the page has room for the next row. Once a row does not fit, no later one does. */
  fits(bytes: number): boolean {
    const isFirst = this.#bytes === 0;
    this.#bytes += bytes;
    return isFirst || this.#bytes <= PAGE_BYTES;
  }
}
