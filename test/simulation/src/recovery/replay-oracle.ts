import { exempt } from '../exemptions.js';
import type { Row } from './database.js';
import { isOrdered, nameOf, type Oracle } from './oracle.js';
import { KEYS } from './scenario.js';

/** The rows that a replay must have, by the live handler's effects before it began. */
export class ReplayOracle {
  readonly #broken: Oracle['broken'];
  readonly #expected: readonly Row[];

  constructor(oracle: Oracle, isInRange: (row: Row) => boolean, broken: Oracle['broken']) {
    this.#broken = broken;
    this.#expected = KEYS.flatMap((key) => oracle.effectsOf(key).map(({ row }) => row)).filter(isInRange);
  }

  /**
   * @param replayed the rows that the replay has handled, in order
   * @param isDue whether the replay must have this row of its range
   * @param mayLack whether an exemption covers a due row that is absent
   * @param mayBeLate whether the replay has reported that this row may follow newer ones
   */
  completed(
    replayed: readonly Row[],
    isDue: (row: Row) => boolean,
    mayLack: (row: Row) => boolean,
    isDiscarded: (row: Row) => boolean,
    mayBeLate: (row: Row) => boolean,
  ): void {
    const discarded = replayed.find(isDiscarded);
    if (discarded !== undefined) this.#broken('a replay has a commit that was lost', nameOf(discarded));
    const due = this.#expected.filter(isDue);
    const absent = due.find((row) => !replayed.includes(row) && !mayLack(row));
    if (absent !== undefined) this.#broken('a complete replay lacks an event', nameOf(absent));
    for (const key of KEYS)
      this.#checkOrder(
        key,
        replayed.filter((row) => row.key === key && due.includes(row) && !mayBeLate(row)),
      );
  }

  /** A replay has the order of the commits, even where the live handler got another. */
  #checkOrder(key: string, replayed: readonly Row[]): void {
    if (!isInOrder(replayed) && !exempt('keylessRow', isInOrder(replayed.filter(isOrdered))))
      this.#broken(
        'a complete replay is out of order',
        `key ${key}: rows ${replayed.map(({ n }) => n).join(' ')}`,
      );
  }
}

/** A suffix may repeat, but no row comes first after a later one, and the last one is the newest. */
function isInOrder(rows: readonly Row[]): boolean {
  const firsts = [...new Set(rows)];
  return firsts.every((row, index) => row.n > (firsts[index - 1]?.n ?? -1)) && firsts.at(-1) === rows.at(-1);
}
