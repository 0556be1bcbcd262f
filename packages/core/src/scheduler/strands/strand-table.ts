import { BackoffHeap } from './backoff-heap.js';
import { invariant } from '../../errors/errors.js';
import type { OutboxEvent } from '../../events/event.js';
import { LiveStrands } from './live-strands.js';
import type { Progress } from './progress.js';
import { ReadyQueue } from './ready-queue.js';
import {
  Entry,
  Strand,
  type HeadAttempts,
  type Lane,
  type StrandOrigin,
  type StrandQueue,
  type StrandState,
} from './strand.js';

export interface StrandCounts {
  /** Keys that have events in memory, from the log or the dead-letter table. */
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
 * The strands, by key and by state. Every change of state goes through this class, so a strand is in its lane's ready queue
 * exactly when it is `ready`, and in the backoff heap exactly when it is in `backoff`. A held key is in neither.
 */
export class StrandTable {
  /** Watched strands that have ended, or have begun a backoff or a hold. Whoever watches them empties the list. */
  readonly stopped: Strand[] = [];
  /** Called for each event whose handler has succeeded. It must not change the executor. */
  onHandled: ((event: OutboxEvent) => void) | null = null;
  /** The same for the history. */
  onOutcome: ((event: OutboxEvent, recordedAs: number) => void) | null = null;
  readonly #progress: Progress;
  readonly #heldKeys: ReadonlySet<string>;
  readonly #byKey = new LiveStrands();
  readonly #live: StrandQueue;
  readonly #stored: StrandQueue;
  readonly #backoff = new BackoffHeap();
  readonly #counts = { running: 0, stuck: 0, backoff: 0, exhausted: 0, halted: 0, held: 0 };
  /** Ready strands of the live lane whose head has failed before. */
  #retrying = 0;

  constructor(
    progress: Progress,
    heldKeys: ReadonlySet<string>,
    queues: Readonly<Record<Lane, StrandQueue>> | null = null,
  ) {
    this.#live = queues?.live ?? new ReadyQueue<Strand>();
    this.#stored = queues?.stored ?? new ReadyQueue<Strand>();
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
  values(limit?: number): Iterable<Strand> {
    return this.#byKey.values(limit);
  }

  /** In the order of `values`. */
  filter(matches: (strand: Strand) => boolean): Strand[] {
    return this.#byKey.filter(matches);
  }

  /** The number of a key's events that are in the window. */
  depth(key: string): number {
    const strand = this.#byKey.get(key);
    return strand?.origin === 'log' ? strand.length : 0;
  }

  /** The strands of a group that waits do not count, here or in `queueOf`. */
  get hasReady(): boolean {
    return this.#live.size > 0 || this.#stored.size > 0;
  }

  queueOf(lane: Lane): Pick<StrandQueue, 'size' | 'first' | 'toArray'> {
    return this.#queueOf(lane);
  }

  /**
   * Live strands that wait for a first attempt. Retries are left out: they can fall due faster than they are handled, and
   * backpressure on them would never end.
   */
  get ready(): number {
    return this.#live.size - this.#retrying;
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
    const strand = this.#byKey.get(key) ?? new Strand(key);
    strand.push(entry);
    if (strand.length === 1) this.#add(strand);
  }

  /** Gives a key without a strand copies of its next events. The strand is watched. */
  load(key: string, events: readonly OutboxEvent[], origin: Exclude<StrandOrigin, 'log'>): Strand {
    invariant(events.length > 0 && !this.has(key), () => `the key ${JSON.stringify(key)} cannot be loaded`);
    const strand = new Strand(key, origin);
    strand.isWatched = true;
    for (const event of events) strand.push(new Entry(event));
    return this.#add(strand);
  }

  /** Removes a strand of copies. False if it is running, or is gone already. */
  unload(strand: Strand): boolean {
    const { origin, state, key } = strand;
    invariant(origin !== 'log', () => `the events of key ${JSON.stringify(key)} would be lost`);
    if (state === 'running' || state === 'stuck' || this.get(key) !== strand) return false;
    this.#leave(strand);
    this.#remove(strand);
    return true;
  }

  /** Lets a strand that has not run yet continue the attempts of an unloaded one. */
  resume(strand: Strand, attempts: HeadAttempts): void {
    this.#count(strand, -1);
    strand.attempts = attempts;
    this.#count(strand, 1);
  }

  /** Makes the first ready strand of a lane running. */
  startNext(lane: Lane): Strand {
    const strand = this.#queueOf(lane).shift();
    invariant(strand !== null, 'no strand is ready');
    this.#enter(strand, 'running');
    return strand;
  }

  /** Makes the ready strands of a batch running. They are given in queue order. */
  startAll(lane: Lane, parts: readonly { readonly strand: Strand }[]): void {
    this.#queueOf(lane).remove(parts);
    for (const { strand } of parts) this.#enter(strand, 'running');
  }

  /** Settles the events in flight, then requeues the strand, or deletes it if it is empty. */
  settleInFlight(strand: Strand): void {
    this.#settle(strand, strand.inFlight);
    strand.inFlight = 0;
    if (strand.length > 0) {
      this.requeue(strand);
    } else {
      this.#remove(strand);
      if (strand.isWatched) this.stopped.push(strand);
    }
  }

  /** Settles the first events of a running strand, which keeps running for the next one. */
  settleFirst(strand: Strand, count: number): void {
    this.#settle(strand, count);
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

  move(strand: Strand, next: StrandState): void {
    this.#leave(strand);
    this.#enter(strand, next);
  }

  /** Takes all held keys out of the ready queues in one scan. */
  withdrawHeld(): void {
    for (const queue of [this.#live, this.#stored])
      for (const strand of queue.withdraw(({ key }) => this.#isHeld(key))) this.#enter(strand, 'held');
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

  #queueOf(lane: Lane): StrandQueue {
    return lane === 'live' ? this.#live : this.#stored;
  }

  #add(strand: Strand): Strand {
    this.#byKey.add(strand);
    if (this.#isHeld(strand.key)) this.#enter(strand, 'held');
    else this.#queueOf(strand.lane).push(strand);
    return strand;
  }

  #remove(strand: Strand): void {
    this.#count(strand, -1);
    this.#byKey.delete(strand);
  }

  #settle(strand: Strand, count: number): void {
    const { origin } = strand;
    const isHandled = strand.state !== 'exhausted';
    for (let i = 0; i < count; i += 1) {
      const entry = strand.shift();
      if (isHandled) this.onHandled?.(entry.event);
      if (isHandled) this.onOutcome?.(entry.event, entry.recordedAs);
      if (origin === 'log') this.#progress.settle(entry);
    }
    if (origin === 'ahead') this.#progress.settled += count;
    else if (origin === 'table' && isHandled) this.#progress.redelivered += count;
  }

  /** Takes a strand out of its queue, which costs a scan. The path of a healthy event never does that. */
  #leave(strand: Strand): void {
    if (strand.state === 'ready') this.#queueOf(strand.lane).remove([{ strand }]);
    else if (strand.state === 'backoff') this.#backoff.remove(strand);
  }

  /** The strand must be in no queue. */
  #enter(strand: Strand, next: StrandState): void {
    if (strand.state === 'backoff') strand.tryAgainAt(NaN);
    this.#count(strand, -1);
    strand.become(next);
    this.#count(strand, 1);
    if (next === 'ready') this.#queueOf(strand.lane).push(strand);
    else if (next === 'backoff') this.#backoff.push(strand);
    if (strand.isWatched && (next === 'backoff' || next === 'held')) this.stopped.push(strand);
  }

  #count({ state, attempt, origin }: Strand, change: 1 | -1): void {
    // Every event is counted as running, so that case avoids the slower access by a computed name.
    if (state === 'running') this.#counts.running += change;
    else if (state !== 'ready') this.#counts[state] += change;
    else if (attempt > 0 && origin !== 'table') this.#retrying += change;
  }
}
