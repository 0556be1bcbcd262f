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
  readonly #counts = new Map<string | null, TypeCount>();

  /** @param counts added up, as those of several partitions */
  constructor(counts: readonly TypeCount[] = []) {
    for (const one of counts)
      for (const outcome of ['handled', 'filtered', 'ignored'] as const)
        this.of(one.type)[outcome] += one[outcome];
  }

  of(given: string | null): TypeCount {
    const known = this.#counts.get(given);
    if (known !== undefined) return known;
    const short = given && cut(given, MAX_TYPE_LENGTH);
    const type = this.#counts.size < MAX_TYPES || this.#counts.has(short) ? short : OTHER;
    const count = this.#counts.get(type) ?? { type, handled: 0, filtered: 0, ignored: 0 };
    this.#counts.set(type, count);
    return count;
  }

  /** The most frequent first. */
  list(): TypeCount[] {
    const total = ({ handled, filtered, ignored }: TypeCount): number => handled + filtered + ignored;
    return Array.from(this.#counts.values(), (one) => ({ ...one })).sort((a, b) => total(b) - total(a));
  }
}
