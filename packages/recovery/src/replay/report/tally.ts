import type { OutboxEvent } from '@strandline/core';
import { TopN } from '@strandline/delivery';

/** The most distinct names that are counted. Events with further names count only towards the total. */
const MAX_NAMES = 100_000;
/** The length of a list of the most frequent names. */
const LISTED = 10;

export interface NamedCount {
  readonly name: string;
  readonly events: number;
}

/** Counts events by name, for a bounded number of names. */
class Counts {
  readonly #counts = new Map<string, number>();

  add(name: string): void {
    const before = this.#counts.get(name);
    if (before !== undefined || this.#counts.size < MAX_NAMES) this.#counts.set(name, (before ?? 0) + 1);
  }

  get size(): number {
    return this.#counts.size;
  }

  top(): NamedCount[] {
    const top = new TopN<NamedCount>(LISTED);
    for (const [name, events] of this.#counts) top.offer({ name, events }, events);
    return top.items;
  }
}

/** The counts of a replay in this process, over all its units and partitions. `ReplayStatus` describes them. */
export class Tally {
  events = 0;
  skipped = 0;
  passedOver = 0;
  retries = 0;
  committed: { first: string; last: string } | undefined;
  readonly keys = new Counts();
  readonly types = new Counts();
  /** The warnings about the handler, one of each kind. */
  readonly warnings = new Map<'wrote events' | 'order', string>();

  add({ key, type, transaction: { commitTime } }: OutboxEvent): void {
    this.events += 1;
    // Keys run in parallel, so events end in any order.
    const committed = (this.committed ??= { first: commitTime, last: commitTime });
    if (commitTime < committed.first) committed.first = commitTime;
    if (commitTime > committed.last) committed.last = commitTime;
    this.keys.add(key);
    if (type !== null) this.types.add(type);
  }
}
