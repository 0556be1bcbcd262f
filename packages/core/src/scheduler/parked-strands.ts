import { invariant } from '../errors/errors.js';
import { ParkedStrand } from './parked-strand.js';
import type { Progress } from './strands/progress.js';
import type { StrandTable } from './strands/strand-table.js';
import type { Entry, Strand } from './strands/strand.js';

/**
 * The keys whose events are stored instead of handled. An event waits here, holding back the watermark but using no
 * concurrency, until the dead-letter table has it.
 */
export class ParkedStrands {
  readonly #live: StrandTable;
  readonly #progress: Progress;
  readonly #strands = new Map<string, ParkedStrand>();
  #toStore: ParkedStrand[] = [];

  constructor(live: StrandTable, progress: Progress) {
    this.#live = live;
    this.#progress = progress;
  }

  get size(): number {
    return this.#strands.size;
  }

  has(key: string): boolean {
    return this.#strands.has(key);
  }

  get(key: string): ParkedStrand | undefined {
    return this.#strands.get(key);
  }

  keys(): Iterable<string> {
    return this.#strands.keys();
  }

  isStoring(key: string): boolean {
    return (this.get(key)?.storing ?? 0) > 0;
  }

  /** Parks the key's future events. Its live events stay live, and come first. */
  divert(key: string): void {
    if (!this.has(key)) this.#strands.set(key, new ParkedStrand(key));
  }

  /** Parks the events behind an exhausted head. Storing is suspended, because the head must be stored first. */
  divertFollowers(strand: Strand): void {
    const { key } = strand;
    invariant(
      strand.state === 'exhausted' && !this.has(key),
      () => `the strand of key ${JSON.stringify(key)} can't be parked`,
    );
    this.divert(key);
    this.suspend(key);
    for (const entry of strand.cut(strand.inFlight)) this.append(entry);
  }

  /** Parks the events behind the head, or behind the batch that is in flight. Those stay live, and come first. */
  divertQueued(strand: Strand): void {
    const { key } = strand;
    invariant(!this.has(key), () => `the key ${JSON.stringify(key)} is parked already`);
    this.divert(key);
    for (const entry of strand.cut(Math.max(1, strand.inFlight))) this.append(entry);
  }

  /** Undoes `divertFollowers` when the head could not be stored. */
  restoreFollowers({ key }: Strand): void {
    this.#makeLive(key);
  }

  /** Makes a key live again, with the events that were not stored. */
  unpark(key: string): void {
    invariant(
      (this.get(key)?.length ?? 0) === 0 || !this.#live.has(key),
      () => `the key ${JSON.stringify(key)} has events before its parked ones`,
    );
    this.#makeLive(key);
  }

  /** False when the event's key is not parked. */
  append(entry: Entry): boolean {
    const strand = this.get(entry.event.key);
    if (strand === undefined) return false;
    strand.push(entry);
    this.#enqueue(strand);
    return true;
  }

  /** Starts no further write for the key until `resume`. */
  suspend(key: string): void {
    const strand = this.get(key);
    if (strand === undefined) return;
    strand.suspended = true;
    if (!strand.queued || strand.storing > 0) return;
    strand.queued = false;
    this.#toStore = this.#toStore.filter((other) => other !== strand);
  }

  resume(key: string): void {
    const strand = this.get(key);
    if (strand === undefined) return;
    strand.suspended = false;
    this.#enqueue(strand);
  }

  /** Lets a strand that was `collecting` be stored again. */
  collected(strand: ParkedStrand): void {
    strand.collecting = false;
    this.#enqueue(strand);
  }

  /** Begins a write of at most `max` events of the next key. Null when there is nothing to store. */
  take(max: number): ParkedStrand | null {
    const strand = this.#toStore.shift();
    if (strand === undefined) return null;
    strand.storing = Math.min(max, strand.most, strand.length);
    return strand;
  }

  /** The write succeeded: its events are settled. */
  stored(strand: ParkedStrand): void {
    for (let i = 0; i < strand.storing; i += 1) this.#progress.settle(strand.shift());
    strand.most = Infinity;
    this.endWrite(strand);
  }

  /** The table is full: the next write has half as many events. After a single one, suspends the key and returns false. */
  retrySmaller(strand: ParkedStrand): boolean {
    const { storing } = strand;
    if (storing === 1) this.suspend(strand.key);
    strand.most = Math.max(1, Math.floor(storing / 2));
    this.endWrite(strand);
    return storing > 1;
  }

  /** Queues the remaining events for another write. */
  endWrite(strand: ParkedStrand): void {
    strand.storing = 0;
    strand.queued = false;
    this.#enqueue(strand);
  }

  #enqueue(strand: ParkedStrand): void {
    if (strand.queued || strand.suspended || strand.collecting || strand.length === 0) return;
    strand.queued = true;
    this.#toStore.push(strand);
  }

  #makeLive(key: string): void {
    const strand = this.get(key);
    if (strand === undefined) return;
    invariant(strand.storing === 0, () => `the parked key ${JSON.stringify(key)} is being stored`);
    this.suspend(key);
    this.#strands.delete(key);
    while (strand.length > 0) this.#live.append(strand.shift());
  }
}
