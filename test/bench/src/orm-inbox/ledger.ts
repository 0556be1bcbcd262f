import { FaultError } from '../readers/check.js';
import { now } from '../readers/reading.js';

export interface Effect {
  readonly key: number;
  /** Within the key, from 1 on. */
  readonly ordinal: number;
}

interface Run {
  /** The object that the effect was given. Each event of a chain has its own. */
  readonly transaction: object;
  /** The key's previous event was still uncommitted in another transaction. */
  readonly overlaps: boolean;
}

interface KeyRecord {
  /** The moment at which each of the key's effects committed. */
  readonly commits: number[];
  /** The runs of the events that follow those, in order. */
  readonly uncommitted: Run[];
}

/**
 * Checks each key's order as its effects run and commit. The runs alone would not show it: a shared transaction that runs
 * events 1 and 2 and rolls back is rightly followed by 1 again. Commits are reported for each event, because the end of the
 * ORM's transaction does not say when its events committed, or which of them did.
 */
export class Ledger {
  readonly #keys = new Map<number, KeyRecord>();
  readonly #counted = new WeakSet<object>();
  /** The transaction of the latest commit, unless an effect has run since. */
  #committing: object | null = null;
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
    this.#keys.clear();
  }

  run(transaction: object, effect: Effect): void {
    if (this.counts.runs === 0) this.counts.firstRunAt = now();
    this.counts.runs += 1;
    this.#committing = null;
    const { commits, uncommitted } = this.#recordOf(effect);
    const earlier = effect.ordinal - 1 - commits.length;
    if (earlier < 0 || earlier > uncommitted.length) {
      this.#fail(effect, 'ran', `where ${String(commits.length + uncommitted.length + 1)} was due`);
      return;
    }
    // An event that runs again was rolled back, and so were the later ones.
    uncommitted.length = earlier;
    const overlaps = earlier > 0 && uncommitted.at(-1)?.transaction !== transaction;
    uncommitted.push({ transaction, overlaps });
  }

  /** The ORM has reported the commit of the effect's latest run. */
  commit(effect: Effect): void {
    const { commits, uncommitted } = this.#recordOf(effect);
    const run = uncommitted.shift();
    if (effect.ordinal !== commits.length + 1)
      this.#fail(effect, 'committed', `where ${String(commits.length + 1)} was due`);
    if (run === undefined) this.#fail(effect, 'committed', 'without running it');
    const transaction = run?.transaction ?? {};
    // A steady rate needs one moment for the events that commit together.
    const moment = transaction === this.#committing ? this.counts.lastCommitAt : now();
    this.#committing = transaction;
    commits.push(moment);
    this.moments.push(moment);
    this.counts.committed += 1;
    this.counts.lastCommitAt = moment;
    if (!this.#counted.has(transaction)) this.counts.transactions += 1;
    this.#counted.add(transaction);
  }

  /** A pipeline has reported the commit. It might report in order what two connections committed out of order, so they must not overlap. */
  settle(effect: Effect): void {
    if (this.#recordOf(effect).uncommitted[0]?.overlaps === true)
      this.#fail(effect, 'ran', 'while another transaction had the event before it');
    this.commit(effect);
  }

  committedAt({ key, ordinal }: Effect): number {
    return this.#keys.get(key)?.commits[ordinal - 1] ?? NaN;
  }

  /** @throws FaultError unless exactly `events` effects have committed since the mark, each in its turn. */
  check(events: number): void {
    if (this.#fault !== null) throw new FaultError(this.#fault);
    if (this.counts.committed !== events)
      throw new FaultError(
        `${String(this.counts.committed)} effects have committed, for ${String(events)} events.`,
      );
  }

  #recordOf({ key }: Effect): KeyRecord {
    let record = this.#keys.get(key);
    if (record === undefined) this.#keys.set(key, (record = { commits: [], uncommitted: [] }));
    return record;
  }

  #fail({ key, ordinal }: Effect, verb: string, how: string): void {
    this.#fault ??= `Key ${String(key)} ${verb} event ${String(ordinal)} ${how}.`;
  }
}
