import { isFresh, selectBatch, type BatchLimits } from './batch-selection.js';
import { Batch, sizeOf, splitParts, type BatchPart } from './batch.js';
import type { CallSlots } from './call-slots.js';
import type { Holds } from './holds.js';
import type { Probe } from './probe-choice.js';
import type { Progress } from './progress.js';
import type { StrandTable } from './strand-table.js';

/**
 * After this many calls have thrown with no success in between, each call carries one event. Such calls tell an outage
 * from a poison event at once, where bisection would first take every batch apart. About half of a search's calls throw,
 * so a much smaller number would often be reached by chance.
 */
const SUSPECTED_OUTAGE = 12;

interface ExecutorParts {
  readonly strands: StrandTable;
  readonly progress: Progress;
  readonly holds: Holds;
  readonly slots: CallSlots;
}

/**
 * Forms batches across keys, and finds the poison event of a batch that throws.
 *
 * The search is a bisection that tests only first halves. If a half succeeds, the search continues in the other half. If
 * it throws, the search continues in it, and the other half returns to the ready queue. A batch of n events thus costs
 * about log2(n) calls, and a key's events still run in order. No attempt is spent until an event fails alone.
 *
 * Each fresh batch that throws halves the size of the next ones, and each that succeeds doubles it. The size so settles
 * where half of the batches succeed, and frequent poison events do not waste a full batch each.
 */
export class CrossKeyBatches {
  /** The most events in a batch. */
  max: number;
  readonly #limits: BatchLimits;
  readonly #executor: ExecutorParts;
  readonly #random: () => number;
  /** The remaining suspects of each search that has no call in flight. Their strands stay `running`. */
  readonly #searches: (readonly BatchPart[])[] = [];
  /** Calls of searches that are in flight and not overdue. */
  readonly #searchCalls = new Set<Batch>();
  #halvings = 0;
  #consecutiveThrows = 0;

  constructor(executor: ExecutorParts, max: number, limits: BatchLimits, random: () => number) {
    this.max = max;
    this.#limits = limits;
    this.#executor = executor;
    this.#random = random;
  }

  get canTake(): boolean {
    const { slots, holds, strands } = this.#executor;
    return slots.hasFree && !holds.paused && (this.hasWaitingSearch || strands.hasReady);
  }

  /** Whether a search waits for its next call. */
  get hasWaitingSearch(): boolean {
    return this.#searches.length > 0;
  }

  /** Whether keys are waiting for a search, through no fault of their own. */
  get isSearching(): boolean {
    return this.hasWaitingSearch || this.#searchCalls.size > 0;
  }

  /** Whether the next batch is a fresh one that more events would make larger. */
  get canGrow(): boolean {
    const { strands, progress } = this.#executor;
    if (this.hasWaitingSearch || !strands.hasReady || !isFresh(strands.firstReady)) return false;
    if (progress.unsettled < this.#size && progress.bytes < this.#limits.maxBytes) return true;
    return !selectBatch(strands.firstReady, this.#size, this.#limits).isFull;
  }

  /**
   * Returns the next batch, with its strands running, or null when none may run.
   *
   * @param probe given while the circuit breaker is open; a probe carries one event
   */
  take(probe: Probe | null = null): Batch | null {
    const { strands, slots } = this.#executor;
    if (probe !== null) this.cancelSearches();
    const suspects = this.#nextSuspects();
    if (!this.canTake || !slots.acquire()) return null;
    if (suspects !== undefined) {
      this.#searches.shift();
      const size = this.#suspectsOutage ? 1 : Math.ceil(sizeOf(suspects) / 2);
      const batch = new Batch('search', ...splitParts(suspects, size));
      this.#searchCalls.add(batch);
      return batch;
    }
    const first = probe === null ? strands.firstReady : strands.startProbe(probe, this.#random());
    const kind = isFresh(first) ? 'fresh' : 'retry';
    let parts: readonly BatchPart[] = [{ strand: first, count: 1 }];
    if (probe === null) {
      ({ parts } = selectBatch(first, this.#size, this.#limits));
      strands.startAll(parts);
    }
    for (const { strand } of parts) strand.attempt += 1;
    return new Batch(kind, parts);
  }

  /**
   * Settles the events of a successful call.
   *
   * @param didWork false if all were ignored, which says nothing about the size that works
   */
  succeed(batch: Batch, didWork = true): void {
    const { strands } = this.#executor;
    const [next, ...others] = batch.untested;
    this.#endCall(batch, didWork ? 'succeeded' : 'neutral');
    for (const strand of batch.strands) {
      if (strand === next?.strand && strand.length > strand.inFlight)
        strands.settleFirst(strand, strand.inFlight);
      else strands.settleInFlight(strand);
    }
    // The later events of a key may have overflowed to the dead-letter table during the call.
    const suspects = next?.strand.length === 0 ? others : batch.untested;
    if (suspects.length > 0) this.#searches.push(suspects);
  }

  /** A call with several events has thrown: the search continues in them. */
  split(batch: Batch): void {
    this.end(batch, 'threw');
    this.#searches.push(batch.parts);
  }

  /**
   * Ends a call and its search. The caller must then report each strand's outcome to the executor.
   *
   * @param result `succeeded` if any event did; `neutral` if the call says nothing about the size that works
   */
  end(batch: Batch, result: 'succeeded' | 'threw' | 'neutral'): void {
    this.#endCall(batch, result);
    this.#releaseUntested(batch);
  }

  /** The call takes too long. Its own keys wait for it, but no others do. If it has timed out, it gives up its slot. */
  overdue(batch: Batch, hasTimedOut: boolean): void {
    const { slots, strands } = this.#executor;
    this.#searchCalls.delete(batch);
    this.#releaseUntested(batch);
    if (!hasTimedOut || !slots.markStuck()) return;
    batch.isStuck = true;
    for (const strand of batch.strands) strands.move(strand, 'stuck');
  }

  /** Requeues the keys of all waiting searches, so that none looks running while no call can start. */
  cancelSearches(): void {
    for (const suspects of this.#searches.splice(0)) this.#putBack(suspects);
  }

  get #suspectsOutage(): boolean {
    return this.#consecutiveThrows >= SUSPECTED_OUTAGE;
  }

  get #size(): number {
    return this.#suspectsOutage ? 1 : Math.max(1, this.max >> this.#halvings);
  }

  /** Brings the first search up to date with the keys that were held, and the events that overflowed, meanwhile. */
  #nextSuspects(): readonly BatchPart[] | undefined {
    const { holds } = this.#executor;
    for (let suspects = this.#searches.shift(); suspects !== undefined; suspects = this.#searches.shift()) {
      this.#putBack(suspects.filter(({ strand }) => holds.has(strand.key)));
      const current = suspects
        .filter(({ strand }) => strand.state === 'running')
        .map(({ strand, count }) => ({ strand, count: Math.min(count, strand.length) }));
      if (current.length === 0) continue;
      this.#searches.unshift(current);
      return current;
    }
    return undefined;
  }

  #endCall(batch: Batch, result: 'succeeded' | 'threw' | 'neutral'): void {
    const { slots, strands } = this.#executor;
    slots.release(batch.isStuck);
    this.#searchCalls.delete(batch);
    if (batch.isStuck) for (const strand of batch.strands) strands.move(strand, 'running');
    if (result === 'succeeded') {
      this.#consecutiveThrows = 0;
      if (batch.kind === 'fresh' && this.#halvings > 0) this.#halvings -= 1;
    } else if (result === 'threw' && batch.kind !== 'retry') {
      this.#consecutiveThrows += 1;
      if (batch.kind === 'fresh' && this.max >> this.#halvings > 1) this.#halvings += 1;
    }
  }

  /** Requeues the keys that wait for the result of a call but are not in it. */
  #releaseUntested(batch: Batch): void {
    const last = batch.strands.at(-1);
    this.#putBack(batch.untested.filter(({ strand }) => strand !== last));
    batch.untested = [];
  }

  #putBack(parts: readonly BatchPart[]): void {
    for (const { strand } of parts) this.#executor.strands.putBack(strand);
  }
}
