import { FaultError } from '../readers/check.js';
import { now } from '../readers/reading.js';

export interface Effect {
  readonly key: number;
  /** Within the key, from 1 on. */
  readonly ordinal: number;
}

/**
 * Checks each key's order as transactions commit. The calls of an effect would not show it: a shared transaction that runs
 * events 1 and 2 and rolls back is rightly followed by 1 again.
 */
export class Ledger {
  readonly #open = new WeakMap<object, Effect[]>();
  /** By key, the moment at which each of its effects committed. */
  readonly #commits = new Map<number, number[]>();
  #fault: string | null = null;
  /** These count from the last `mark()`. `runs` includes the effects that were rolled back. */
  counts = { runs: 0, committed: 0, transactions: 0, firstRunAt: NaN, lastCommitAt: NaN };

  /** The moment of each effect's commit, from the last `mark()`. */
  moments: number[] = [];

  mark(): void {
    this.moments = [];
    this.counts = { runs: 0, committed: 0, transactions: 0, firstRunAt: NaN, lastCommitAt: NaN };
  }

  /** Every key starts again with its first event, as in a rebuild. */
  clear(): void {
    this.#commits.clear();
  }

  run(transaction: object, effect: Effect): void {
    if (this.counts.runs === 0) this.counts.firstRunAt = now();
    this.counts.runs += 1;
    const effects = this.#open.get(transaction) ?? [];
    effects.push(effect);
    this.#open.set(transaction, effects);
  }

  commit(transaction: object): void {
    const effects = this.#open.get(transaction);
    if (effects === undefined) return;
    const moment = now();
    for (const { key, ordinal } of effects) {
      const moments = this.#commits.get(key) ?? [];
      const due = moments.push(moment);
      this.#commits.set(key, moments);
      this.moments.push(moment);
      if (ordinal !== due)
        this.#fault ??= `Key ${String(key)} committed event ${String(ordinal)} where ${String(due)} was due.`;
    }
    this.counts.committed += effects.length;
    this.counts.transactions += 1;
    this.counts.lastCommitAt = moment;
  }

  committedAt({ key, ordinal }: Effect): number {
    return this.#commits.get(key)?.[ordinal - 1] ?? NaN;
  }

  /** @throws FaultError unless exactly `events` effects have committed since the mark, each in its turn. */
  check(events: number): void {
    if (this.#fault !== null) throw new FaultError(this.#fault);
    if (this.counts.committed !== events)
      throw new FaultError(
        `${String(this.counts.committed)} effects have committed, for ${String(events)} events.`,
      );
  }
}
