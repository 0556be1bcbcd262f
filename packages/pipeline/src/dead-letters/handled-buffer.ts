import type { DeadLetter } from '@strandline/core';
import type { DeadLetterTable } from './table.js';

/**
 * Marks one key's dead letters as handled, several at a time, because a transaction for each would cost more than most
 * handlers. As with the offset, a crash redelivers those that were not yet marked.
 */
export class HandledBuffer {
  readonly #table: DeadLetterTable;
  readonly #interval: number;
  #letters: DeadLetter[] = [];
  #timer: NodeJS.Timeout | undefined;
  #writing: Promise<boolean> = Promise.resolve(true);

  /** @param interval the longest wait before a write, in milliseconds */
  constructor(table: DeadLetterTable, interval: number) {
    this.#table = table;
    this.#interval = interval;
  }

  add(letter: DeadLetter): void {
    this.#letters.push(letter);
    this.#timer ??= setTimeout(() => void this.flush(), this.#interval);
  }

  /** Whether everything added so far is marked. After a false, no more of the key may be handled. */
  flush(): Promise<boolean> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const letters = this.#letters;
    if (letters.length === 0) return this.#writing;
    this.#letters = [];
    this.#writing = this.#writing.then(
      async (ok) =>
        ok && (await this.#table.write((store, fence) => store.handled(fence, letters))) === 'stored',
    );
    return this.#writing;
  }
}
