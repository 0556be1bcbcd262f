import type { RemainingRows, RowKey } from '@strandline/core';
import type { Scanner } from './candidates.js';

/** The most keys in memory, some 25 MB. Beyond that, each round gets one search further through the table. */
const MAX_KEYS = 250_000;

/** The rows that the server has not let go in one round. They are tried again in the next. */
export class Remaining {
  /** Why the first of them remains. */
  reason: string | null = null;
  readonly #keys = new Set<string>();

  get size(): number {
    return this.#keys.size;
  }

  add({ remaining, reason }: RemainingRows): void {
    this.reason ??= reason;
    for (const key of remaining) if (this.#keys.size < MAX_KEYS) this.#keys.add(JSON.stringify(key));
  }

  /** Leaves these rows out of a scan. They are the oldest, and would otherwise fill every search. */
  skippedBy(scanner: Scanner): Scanner {
    if (this.size === 0) return scanner;
    const isNew = (key: RowKey): boolean => !this.#keys.has(JSON.stringify(key));
    return {
      async look(after, limit) {
        const { old, looked, last } = await scanner.look(after, limit, true);
        return { old: old.filter(isNew), looked, last };
      },
    };
  }
}
