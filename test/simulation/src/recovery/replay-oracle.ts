import { exempt } from '../exemptions.js';
import type { Row } from './database.js';
import { nameOf, type Oracle } from './oracle.js';
import { KEYS } from './scenario.js';

/** The rows that a replay must have, by the live handler's effects before it began. */
export class ReplayOracle {
  readonly #oracle: Oracle;
  readonly #expected: readonly Row[];

  constructor(oracle: Oracle, isInRange: (row: Row) => boolean) {
    this.#oracle = oracle;
    this.#expected = KEYS.flatMap((key) => oracle.effectsOf(key).map(({ row }) => row)).filter(isInRange);
  }

  /**
   * @param replayed the rows that the replay has handled, in order
   * @param isDue whether the replay must have this row of its range
   */
  completed(
    replayed: readonly Row[],
    isDue: (row: Row) => boolean,
    isDiscarded: (row: Row) => boolean,
  ): void {
    const oracle = this.#oracle;
    const discarded = replayed.find(isDiscarded);
    if (discarded !== undefined) oracle.broken('a replay has a commit that was lost', nameOf(discarded));
    const due = this.#expected.filter(isDue);
    const absent = due.find((row) => !replayed.includes(row));
    if (absent !== undefined) oracle.broken('a complete replay lacks an event', nameOf(absent));
    for (const key of KEYS)
      this.#checkOrder(
        key,
        replayed.filter((row) => row.key === key && due.includes(row)),
      );
  }

  /** Where a repair has changed the live order, either order will do. */
  #checkOrder(key: string, replayed: readonly Row[]): void {
    const live = this.#oracle.effectsOf(key);
    if (
      exempt(
        'confirmedRepair',
        live.some(({ isReviewed }) => isReviewed),
      ) ||
      !isInOrder(live.map(({ row }) => row))
    )
      return;
    if (
      exempt(
        'lateInReplay',
        replayed.some((row) => this.#oracle.late.has(row)),
      )
    )
      return;
    if (!isInOrder(replayed))
      this.#oracle.broken(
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
