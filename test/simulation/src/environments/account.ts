import type { Row } from '../recovery/database.js';

/** The handler fails for the first of these keys until the end, and an operator may hold the second. */
export const WAITING: readonly string[] = ['parked', 'held'];

/** The oracle of one pipeline's handler calls in one database. It knows only the rows, and what the schedule has done. */
export class Account {
  /** Row numbers. A row that commits during the set-up is between the two, and may be delivered or not. */
  barredBelow = Infinity;
  owedFrom = Infinity;
  /** The rows that a truncation has removed, or that an operator has given up. */
  forgiven = new Set<number>();
  handled = new Set<number>();
  /** The rows that were handled before an orderly stop. No crash excuses their repetition. */
  #saved = new Set<number>();
  /** The other rows below this number may be repeated. */
  #unsureBelow = 0;
  #last = new Map<string, number>();

  /** For a backup of the database, in which the handler has its effects. */
  copy(): Account {
    const copy = Object.assign(new Account(), structuredClone({ ...(this as object) }));
    [copy.#saved, copy.#unsureBelow, copy.#last] = [
      new Set(this.#saved),
      this.#unsureBelow,
      new Map(this.#last),
    ];
    return copy;
  }

  /** Returns the rule that the call breaks, or null. */
  handle(rows: readonly Row[], { n, key }: Row): string | null {
    const last = this.#last.get(key) ?? -1;
    const skipped = rows.slice(last + 1, n).find((row) => row.key === key && this.#owes(row));
    const isRepeated = this.handled.has(n) && (n >= this.#unsureBelow || this.#saved.has(n));
    const isLate = n < last && !this.handled.has(n) && !this.forgiven.has(n);
    this.handled.add(n);
    this.#last.set(key, n);
    if (n < this.barredBelow) return 'a row from before the set-up is handled';
    if (skipped !== undefined || isLate) return 'a key is out of order';
    return isRepeated ? 'a row is repeated' : null;
  }

  lacking(rows: readonly Row[], except: readonly string[]): Row | undefined {
    return rows.find((row) => this.#owes(row) && !this.handled.has(row.n) && !except.includes(row.key));
  }

  /** A process or a connection has ended abruptly. With `losesProgress`, a store has gone back too. */
  shaken(losesProgress = false): this {
    this.#unsureBelow = Infinity;
    if (losesProgress) this.#saved.clear();
    return this;
  }

  /** The pipeline has got over all faults so far. */
  recovered(rows: readonly Row[]): void {
    this.#unsureBelow = Math.min(this.#unsureBelow, rows.length);
  }

  stopped(): void {
    if (this.#unsureBelow < Infinity) this.#saved = new Set(this.handled);
  }

  #owes({ n }: Row): boolean {
    return n >= this.owedFrom && !this.forgiven.has(n);
  }
}
