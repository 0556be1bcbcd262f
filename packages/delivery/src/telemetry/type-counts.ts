import { cut } from '@strandline/core';

/** A type can hold anything, such as an id, and a report must stay small. */
const MAX_TYPES = 32;
const MAX_TYPE_LENGTH = 100;
const OTHER = '(other)';

interface TypeCount {
  readonly type: string | null;
  handled: number;
  filtered: number;
  ignored: number;
}

/** How many events of each type were handled, filtered and ignored. */
export class TypeCounts {
  /** Not a map: each event has a new string, and hashing it costs more than a few comparisons. */
  readonly #counts: TypeCount[] = [];

  /** @param counts added up, as those of several partitions */
  constructor(counts: readonly TypeCount[] = []) {
    for (const one of counts)
      for (const outcome of ['handled', 'filtered', 'ignored'] as const)
        this.of(one.type)[outcome] += one[outcome];
  }

  of(given: string | null): TypeCount {
    const type = given && cut(given, MAX_TYPE_LENGTH);
    for (const count of this.#counts) if (count.type === type) return count;
    if (this.#counts.length >= MAX_TYPES && type !== OTHER) return this.of(OTHER);
    const count = { type, handled: 0, filtered: 0, ignored: 0 };
    this.#counts.push(count);
    return count;
  }

  /** The most frequent first. */
  list(): TypeCount[] {
    const total = ({ handled, filtered, ignored }: TypeCount): number => handled + filtered + ignored;
    return this.#counts.map((one) => ({ ...one })).sort((a, b) => total(b) - total(a));
  }
}
