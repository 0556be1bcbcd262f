import type { DeadLetter } from '@strandline/core';
import type { DeadLetterTable } from './table.js';

/** The most dead letters that `DeadLetterStore.handled` is promised. A larger `window` can hold more. */
const MAX_LETTERS = 10_000;

/**
 * Marks dead letters as handled, many at a time, because a transaction for each would cost more than most handlers. As with
 * the offset, a crash redelivers those that were not yet marked.
 */
export class HandledBuffer {
  readonly #table: DeadLetterTable;
  #letters: DeadLetter[] = [];
  #lastWrite: Promise<boolean> = Promise.resolve(true);
  /** The last write has not begun, and takes whatever is added until then. */
  #isOpen = false;

  constructor(table: DeadLetterTable) {
    this.#table = table;
  }

  add(letter: DeadLetter): void {
    this.#letters.push(letter);
  }

  /** Resolves with whether everything added so far is marked. After a false the session is ending. */
  flush(): Promise<boolean> {
    if (this.#isOpen || this.#letters.length === 0) return this.#lastWrite;
    this.#isOpen = true;
    this.#lastWrite = this.#lastWrite.then(async (ok) => {
      const letters = this.#letters;
      this.#letters = [];
      this.#isOpen = false;
      for (let from = 0; ok && from < letters.length; from += MAX_LETTERS)
        if ((await this.#table.handled(letters.slice(from, from + MAX_LETTERS))) !== 'stored') return false;
      return ok;
    });
    return this.#lastWrite;
  }
}
