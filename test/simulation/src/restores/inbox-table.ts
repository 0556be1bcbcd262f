import type { Row } from '../recovery/database.js';
import { nameOf } from '../recovery/oracle.js';

/** What a restore takes back. */
interface Contents {
  /** The rows whose effects the database has. */
  readonly effects: Set<Row>;
  /** The live records, each with its time. */
  readonly records: Map<Row, number>;
  /** The time of the newest record that was deleted. */
  mark: number | null;
  /** It changes when an operator accepts a loss. */
  id: number;
}

/** The database of an inbox, and the oracle of its effects. It imports nothing from the product. */
export class InboxTable {
  /** The rows that the live pipeline has ever applied. It alone sends their mails. */
  readonly mailed = new Set<Row>();
  /** How many rows replays have applied. */
  replayed = 0;
  isSuspended = false;
  /** A restore ends the open transactions. */
  restores = 0;
  readonly #broken: (rule: string, detail: string) => void;
  #contents: Contents = { effects: new Set(), records: new Map(), mark: null, id: 0 };

  constructor(broken: (rule: string, detail: string) => void) {
    this.#broken = broken;
  }

  get mark(): number | null {
    return this.#contents.mark;
  }

  get id(): number {
    return this.#contents.id;
  }

  acceptLoss(): void {
    this.#contents.id += 1;
  }

  isRecorded(row: Row): boolean {
    return this.#contents.records.has(row);
  }

  /** The rows whose effects a restore has taken back. */
  lost(): Row[] {
    return [...this.mailed].filter((row) => !this.#contents.effects.has(row));
  }

  isOvertaken({ key, n }: Row): boolean {
    return [...this.#contents.effects].some((other) => other.key === key && other.n > n);
  }

  apply(row: Row, isReplay: boolean, now: number): void {
    const { effects, records } = this.#contents;
    if (isReplay && effects.has(row)) this.#broken('a replay applies an effect twice', nameOf(row));
    if (isReplay && this.isOvertaken(row))
      this.#broken('a replay applies an event out of order', nameOf(row));
    if (isReplay && !this.mailed.has(row))
      this.#broken('a replay applies an event that the live pipeline has not', nameOf(row));
    if (isReplay) this.replayed += 1;
    else this.mailed.add(row);
    effects.add(row);
    records.set(row, now);
  }

  expire(before: number): void {
    const contents = this.#contents;
    for (const [row, at] of this.isSuspended ? [] : contents.records) {
      if (at >= before) continue;
      contents.records.delete(row);
      contents.mark = Math.max(at, contents.mark ?? at);
    }
  }

  /** Returns the function that restores it. */
  backUp(): () => void {
    const { effects, records } = this.#contents;
    const copy = { ...this.#contents, effects: new Set(effects), records: new Map(records) };
    return () => {
      this.#contents = copy;
      this.restores += 1;
    };
  }
}
