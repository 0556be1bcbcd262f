import type { OutboxPruner, RowKey } from '@strandline/core';

export type Scanner = Pick<OutboxPruner, 'look'>;

/** The most row keys in memory while the pruner waits for them to be settled. That is a few megabytes. */
export const MAX_CANDIDATES = 50_000;
/** After this many consecutive rows that are not old, the rest of the table is left to the next round. */
const MAX_FRUITLESS_ROWS = 100_000;

/**
 * Finds old rows. Each search starts at the beginning of the table, because a transaction that commits late can have
 * the smallest key. If no index covers the age of rows and the beginning has no old ones, successive searches scan the
 * rest in ranges.
 */
export class Candidates {
  readonly #maxFruitless: number;
  /** Where the next range begins. */
  #resumeAt: RowKey | null = null;

  /** @param thorough each search scans the whole table */
  constructor(thorough = false) {
    this.#maxFruitless = thorough ? Infinity : MAX_FRUITLESS_ROWS;
  }

  async find(pruner: Scanner): Promise<readonly RowKey[]> {
    const front = await this.#search(pruner, null);
    if (front.found.length > 0 || front.last === null) return front.found;
    const rest = await this.#search(pruner, this.#resumeAt ?? front.last);
    this.#resumeAt = rest.last;
    return rest.found;
  }

  async #search(
    pruner: Scanner,
    from: RowKey | null,
  ): Promise<{ found: readonly RowKey[]; last: RowKey | null }> {
    const found: RowKey[] = [];
    let last = from;
    for (let fruitless = 0; found.length < MAX_CANDIDATES && fruitless < this.#maxFruitless;) {
      const page = await pruner.look(last, MAX_CANDIDATES - found.length);
      for (const key of page.old) found.push(key);
      fruitless = page.old.length > 0 ? 0 : fruitless + page.looked;
      last = page.last;
      if (last === null) break;
    }
    return { found, last };
  }
}
