import { exempt } from '../exemptions.js';
import type { Row } from './database.js';
import { nameOf, type Oracle } from './oracle.js';
import { KEYS } from './scenario.js';

/** The rows that a replay must have, by the live handler's effects before it began. */
export class ReplayOracle {
  readonly #oracle: Oracle;
  readonly #broken: Oracle['broken'];
  readonly #expected: readonly Row[];

  constructor(oracle: Oracle, isInRange: (row: Row) => boolean, broken: Oracle['broken']) {
    this.#broken = broken;
    this.#oracle = oracle;
    this.#expected = KEYS.flatMap((key) => oracle.effectsOf(key).map(({ row }) => row)).filter(isInRange);
  }

  /**
   * @param replayed the rows that the replay has handled, in order
   * @param isDue whether the replay must have this row of its range
   * @param mayLack whether an exemption covers a due row that is absent
   * @param mayBeLate whether the replay has warned that the log may omit this row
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
        replayed.filter((row) => row.key === key && due.includes(row)),
        mayBeLate,
      );
  }

  /** Where a repair has changed the live order, either order will do. */
  #checkOrder(key: string, replayed: readonly Row[], mayBeLate: (row: Row) => boolean): void {
    const live = this.#oracle.effectsOf(key);
    if (isInOrder(replayed) || !isInOrder(live.map(({ row }) => row))) return;
    // The rows of which no repair has warned must still be in order.
    const unreviewed = replayed.filter(
      (row) => !live.some((effect) => effect.row === row && effect.isReviewed),
    );
    const timely = unreviewed.filter((row) => !this.#oracle.late.has(row));
    if (
      !exempt('confirmedRepair', isInOrder(unreviewed)) &&
      !exempt('lateInReplay', isInOrder(timely)) &&
      !exempt('omittedInReplay', isInOrder(unreviewed.filter((row) => !mayBeLate(row))))
    )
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
