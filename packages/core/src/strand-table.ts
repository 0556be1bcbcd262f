import { BackoffHeap } from './backoff-heap.js';
import { invariant } from './errors.js';
import { LiveStrands } from './live-strands.js';
import { chooseProbe, type Probe } from './probe-choice.js';
import type { Progress } from './progress.js';
import { ReadyQueue } from './ready-queue.js';
import { Strand, type Entry, type StrandState } from './strand.js';

export interface StrandCounts {
  /** Keys that have live events. */
  readonly strands: number;
  /** Keys in a handler call. */
  readonly running: number;
  /** Keys in a timed-out call, which no longer counts against the concurrency. */
  readonly stuck: number;
  readonly backoff: number;
  /** Out of retries, with the failure policy still being applied. */
  readonly exhausted: number;
  readonly halted: number;
  /** Held keys that have live events. */
  readonly held: number;
}

/**
 * The live strands, by key and by state. Every change of state goes through this class, so a strand is in the ready queue
 * exactly when it is `ready`, and in the backoff heap exactly when it is in `backoff`. A held key is in neither.
 */
export class StrandTable {
  readonly #progress: Progress;
  readonly #heldKeys: ReadonlySet<string>;
  readonly #byKey = new LiveStrands();
  readonly #ready = new ReadyQueue();
  readonly #backoff = new BackoffHeap();
  readonly #counts = { running: 0, stuck: 0, backoff: 0, exhausted: 0, halted: 0, held: 0 };
  /** Ready strands whose head has failed before. */
  #retrying = 0;

  constructor(progress: Progress, heldKeys: ReadonlySet<string>) {
    this.#progress = progress;
    this.#heldKeys = heldKeys;
  }

  get(key: string): Strand | undefined {
    return this.#byKey.get(key);
  }

  has(key: string): boolean {
    return this.#byKey.has(key);
  }

  /** In order of creation, so slow, hot and failing keys come first. */
  values(): Iterable<Strand> {
    return this.#byKey.values();
  }

  /** The number of live events of a key. */
  depth(key: string): number {
    return this.#byKey.get(key)?.length ?? 0;
  }

  get hasReady(): boolean {
    return this.#ready.size > 0;
  }

  /**
   * Strands that wait for a first attempt. Retries are left out: they can fall due faster than they are handled, and
   * backpressure on them would never end.
   */
  get ready(): number {
    return this.#ready.size - this.#retrying;
  }

  get running(): number {
    return this.#counts.running;
  }

  get stuck(): number {
    return this.#counts.stuck;
  }

  counts(): StrandCounts {
    return { strands: this.#byKey.size, ...this.#counts };
  }

  append(entry: Entry): void {
    const { key } = entry.event;
    let strand = this.#byKey.get(key);
    if (strand === undefined) {
      strand = new Strand(key);
      this.#byKey.add(strand);
      if (this.#isHeld(key)) this.#enter(strand, 'held');
      else this.#ready.push(strand);
    }
    strand.push(entry);
  }

  /** Makes the first ready strand running. */
  startNext(): Strand {
    const strand = this.#ready.shift();
    invariant(strand !== null, 'no strand is ready');
    this.#enter(strand, 'running');
    return strand;
  }

  /** The front of the ready queue, from which `nextReady` leads to the others. There must be one. */
  get firstReady(): Strand {
    const strand = this.#ready.first;
    invariant(strand !== null, 'no strand is ready');
    return strand;
  }

  /** Makes the ready strands of a batch running. They are given in queue order. */
  startAll(parts: readonly { readonly strand: Strand }[]): void {
    this.#ready.remove(parts);
    for (const { strand } of parts) this.#enter(strand, 'running');
  }

  /** Makes the ready strand running that suits a probe of the circuit breaker. */
  startProbe(probe: Probe, random: number): Strand {
    const strand = chooseProbe(this.#ready.toArray(), probe, random);
    invariant(strand !== undefined, 'no strand is ready');
    this.move(strand, 'running');
    return strand;
  }

  /** Settles the events in flight, then requeues the strand, or deletes it if it is empty. */
  settleInFlight(strand: Strand): void {
    const count = strand.inFlight;
    for (let i = 0; i < count; i += 1) this.#progress.settle(strand.shift());
    strand.inFlight = 0;
    if (strand.length > 0) {
      this.requeue(strand);
    } else {
      this.#count(strand, -1);
      this.#byKey.delete(strand);
    }
  }

  /** Settles the first events of a running strand, which keeps running for the next one. */
  settleFirst(strand: Strand, count: number): void {
    for (let i = 0; i < count; i += 1) this.#progress.settle(strand.shift());
    strand.inFlight = 1;
    if (count > 0) strand.attempt = 1;
  }

  /** Requeues a running strand without counting its call as an attempt. */
  putBack(strand: Strand): void {
    strand.attempt -= 1;
    this.requeue(strand);
  }

  /** Makes a strand ready, or held if its key is. */
  requeue(strand: Strand): void {
    this.move(strand, this.#isHeld(strand.key) ? 'held' : 'ready');
  }

  /** Moving a ready strand scans the ready queue; only operator commands and probes do that. */
  move(strand: Strand, next: StrandState): void {
    if (strand.state === 'ready') this.#ready.withdraw((other) => other === strand);
    else if (strand.state === 'backoff') this.#backoff.remove(strand);
    this.#enter(strand, next);
  }

  /** Takes all held keys out of the ready queue in one scan. */
  withdrawHeld(): void {
    for (const strand of this.#ready.withdraw(({ key }) => this.#isHeld(key))) this.#enter(strand, 'held');
  }

  /** Makes ready every strand whose backoff is over. Returns when the next one is due, or null. */
  wake(now: number): number | null {
    for (let due = this.#backoff.popDue(now); due !== null; due = this.#backoff.popDue(now))
      this.#enter(due, 'ready');
    return this.#backoff.nextDueAt;
  }

  #isHeld(key: string): boolean {
    return this.#heldKeys.size > 0 && this.#heldKeys.has(key);
  }

  /** The strand must be in neither queue. */
  #enter(strand: Strand, next: StrandState): void {
    if (strand.state === 'backoff') strand.tryAgainAt(NaN);
    this.#count(strand, -1);
    strand.become(next);
    this.#count(strand, 1);
    if (next === 'ready') this.#ready.push(strand);
    else if (next === 'backoff') this.#backoff.push(strand);
  }

  #count({ state, attempt }: Strand, change: 1 | -1): void {
    // Every event is counted as running, so that case avoids the slower access by a computed name.
    if (state === 'running') this.#counts.running += change;
    else if (state !== 'ready') this.#counts[state] += change;
    else if (attempt > 0) this.#retrying += change;
  }
}
