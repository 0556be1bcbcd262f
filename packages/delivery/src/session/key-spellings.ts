import type { Executor, KeyCollation, OutboxEvent } from '@strandline/core';

/** The spellings that are remembered before those without unsettled events are forgotten. */
const MIN_REMEMBERED = 10_000;

/**
 * Finds an event that could overtake those of another spelling of its key. If the database treats `A1` and `a1` as equal, they may be one
 * order or two, and only the user knows. That matters only while the other spelling has an unsettled or parked event.
 */
export class KeySpellings {
  readonly #collation: KeyCollation;
  readonly #executor: Pick<Executor, 'strands' | 'parked'>;
  /** The latest spelling by folded key. A folded key needs no entry of its own. */
  #latest: Map<string, string> | null = null;
  #limit = MIN_REMEMBERED;

  constructor(collation: KeyCollation, executor: Pick<Executor, 'strands' | 'parked'>) {
    this.#collation = collation;
    this.#executor = executor;
  }

  /** Call it for each event just before its admission. */
  conflictOf(event: OutboxEvent): Error | null {
    return this.#overtakes(event.key) ? this.#collation.conflict(event) : null;
  }

  #overtakes(key: string): boolean {
    const latest = (this.#latest ??= this.#parked());
    const folded = this.#collation.fold(key);
    const other = latest.size === 0 ? undefined : latest.get(folded);
    if (other !== undefined && other !== key && this.#isWaiting(other)) return true;
    if (folded === key) return false;
    if (this.#isWaiting(folded)) return true;
    if (latest.size >= this.#limit) this.#forget(latest);
    latest.set(folded, key);
    return false;
  }

  #isWaiting(key: string): boolean {
    return this.#executor.strands.has(key) || this.#executor.parked.has(key);
  }

  /** An earlier owner has parked these. */
  #parked(): Map<string, string> {
    const entries = [...this.#executor.parked.keys()].map((key) => [this.#collation.fold(key), key] as const);
    return new Map(entries.filter(([folded, key]) => folded !== key));
  }

  #forget(latest: Map<string, string>): void {
    for (const [folded, key] of latest) if (!this.#isWaiting(key)) latest.delete(folded);
    this.#limit = Math.max(MIN_REMEMBERED, latest.size * 2);
  }
}
