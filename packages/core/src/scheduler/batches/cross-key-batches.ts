import { isBatchFull, isFresh, selectBatch, type BatchLimits } from './batch-selection.js';
import { Batch, sizeOf, splitParts, type BatchPart } from './batch.js';
import type { CallSlots } from '../strands/call-slots.js';
import type { Probe } from '../../pacing/circuit-breaker.js';
import { invariant } from '../../errors/errors.js';
import type { Holds } from '../strands/holds.js';
import type { Progress } from '../strands/progress.js';
import type { StrandTable } from '../strands/strand-table.js';
import type { Lane, Strand } from '../strands/strand.js';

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
  startProbe(probe: Probe): Strand | null;
}

/** Kept for each lane, so that failing dead letters do not shrink the batches of live events. */
class LaneState {
  /** The remaining suspects of each search that has no call in flight. Their strands stay `running`. */
  readonly searches: (readonly BatchPart[])[] = [];
  halvings = 0;
  consecutiveThrows = 0;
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
  readonly max: number;
  readonly #limits: BatchLimits;
  readonly #sizeNow: (() => number) | undefined;
  readonly #executor: ExecutorParts;
  readonly #lanes: Readonly<Record<Lane, LaneState>> = { live: new LaneState(), stored: new LaneState() };
  /** Calls of searches that are in flight and not overdue. */
  readonly #searchCalls = new Set<Batch>();

  /** @param sizeNow as `ExecutorOptions.batchNow` */
  constructor(executor: ExecutorParts, max: number, limits: BatchLimits, sizeNow?: () => number) {
    this.#sizeNow = sizeNow;
    this.max = max;
    this.#limits = limits;
    this.#executor = executor;
  }

  canTake(lane: Lane): boolean {
    const { slots, holds, strands } = this.#executor;
    const hasWork = this.#lanes[lane].searches.length > 0 || strands.queueOf(lane).size > 0;
    return hasWork && !holds.paused && slots.hasFree(lane);
  }

  /** Whether a search waits for its next call. */
  get hasWaitingSearch(): boolean {
    return this.#lanes.live.searches.length + this.#lanes.stored.searches.length > 0;
  }

  /** Whether keys are waiting for a search, through no fault of their own. */
  get isSearching(): boolean {
    return this.hasWaitingSearch || this.#searchCalls.size > 0;
  }

  /** Whether the next batch of live events is a fresh one that more events would make larger. */
  get canGrow(): boolean {
    const { strands, progress } = this.#executor;
    const { first } = strands.queueOf('live');
    if (this.#lanes.live.searches.length > 0 || first === null || !isFresh(first)) return false;
    const size = this.#sizeIn('live');
    if (progress.unsettled < size && progress.bytes < this.#limits.maxBytes) return true;
    return !isBatchFull(first, size, this.#limits);
  }

  /** How many events the ready live strands lack for a fresh batch of `max` events. */
  missingEvents(): number {
    let missing = this.max;
    let strand = this.#executor.strands.queueOf('live').first;
    for (; strand !== null && missing > 0; strand = strand.nextReady)
      if (isFresh(strand)) missing -= strand.length;
    return Math.max(0, missing);
  }

  /**
   * Returns the next batch, with its strands running, or null when none may run.
   *
   * @param probe given while the circuit breaker is open; a probe carries one event
   * @param lingers the live events wait for their batch to fill
   */
  take(probe: Probe | null = null, lingers = false): Batch | null {
    if (probe !== null) return this.#takeProbe(probe);
    const { strands, slots } = this.#executor;
    this.#updateSuspects('live');
    this.#updateSuspects('stored');
    const lane = slots.acquireNext(!lingers && this.canTake('live'), this.canTake('stored'));
    if (lane === null) return null;
    const suspects = this.#lanes[lane].searches.shift();
    if (suspects !== undefined) {
      const size = this.#takesOne(lane) ? 1 : Math.ceil(sizeOf(suspects) / 2);
      const batch = new Batch(lane, 'search', ...splitParts(suspects, size));
      this.#searchCalls.add(batch);
      return batch;
    }
    const { first } = strands.queueOf(lane);
    invariant(first !== null, 'no strand is ready');
    const size = this.#sizeNow === undefined || isFresh(first) ? this.#sizeIn(lane) : 1;
    const parts = selectBatch(first, size, this.#limits);
    strands.startAll(lane, parts);
    return begin(first, parts);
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
    if (suspects.length > 0) this.#lanes[batch.lane].searches.push(suspects);
  }

  /** A call with several events has thrown: the search continues in them. */
  split(batch: Batch): void {
    this.end(batch, 'threw');
    this.#lanes[batch.lane].searches.push(batch.parts);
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
    if (!hasTimedOut || !slots.markStuck(batch.lane)) return;
    batch.isStuck = true;
    for (const strand of batch.strands) strands.move(strand, 'stuck');
  }

  /** Requeues all keys of a running call but one. The handler has undone their events, and will not touch them again. */
  keepOnly(batch: Batch, key: string): void {
    this.#putBack(batch.parts.filter(({ strand }) => strand.key !== key));
    batch.parts = batch.parts.filter(({ strand }) => strand.key === key);
    batch.strands = batch.parts.map(({ strand }) => strand);
  }

  /** Requeues the keys of all waiting searches, so that none looks running while no call can start. */
  cancelSearches(): void {
    for (const { searches } of Object.values(this.#lanes))
      for (const suspects of searches.splice(0)) this.#putBack(suspects);
  }

  #takeProbe(probe: Probe): Batch | null {
    this.cancelSearches();
    const strand = this.#executor.holds.paused ? null : this.#executor.startProbe(probe);
    return strand && begin(strand, [{ strand, count: 1 }]);
  }

  #takesOne(lane: Lane): boolean {
    return this.#executor.slots.isExclusive || this.#lanes[lane].consecutiveThrows >= SUSPECTED_OUTAGE;
  }

  #sizeIn(lane: Lane): number {
    if (this.#takesOne(lane)) return 1;
    return this.#sizeNow?.() ?? Math.max(1, this.max >> this.#lanes[lane].halvings);
  }

  /** Brings the first search up to date with the keys that were held, and the events that overflowed, meanwhile. */
  #updateSuspects(lane: Lane): void {
    const { holds } = this.#executor;
    const { searches } = this.#lanes[lane];
    for (let suspects = searches.shift(); suspects !== undefined; suspects = searches.shift()) {
      this.#putBack(suspects.filter(({ strand }) => holds.has(strand.key)));
      const current = suspects
        .filter(({ strand }) => strand.state === 'running')
        .map(({ strand, count }) => ({ strand, count: Math.min(count, strand.length) }));
      if (current.length === 0) continue;
      searches.unshift(current);
      return;
    }
  }

  #endCall(batch: Batch, result: 'succeeded' | 'threw' | 'neutral'): void {
    const { slots, strands } = this.#executor;
    const lane = this.#lanes[batch.lane];
    slots.release(batch.lane, batch.isStuck);
    this.#searchCalls.delete(batch);
    if (batch.isStuck) for (const strand of batch.strands) strands.move(strand, 'running');
    if (result === 'succeeded') {
      lane.consecutiveThrows = 0;
      if (batch.kind === 'fresh' && lane.halvings > 0) lane.halvings -= 1;
    } else if (result === 'threw' && batch.kind !== 'retry') {
      lane.consecutiveThrows += 1;
      if (batch.kind === 'fresh' && this.max >> lane.halvings > 1) lane.halvings += 1;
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

function begin(first: Strand, parts: readonly BatchPart[]): Batch {
  const kind = isFresh(first) ? 'fresh' : 'retry';
  for (const { strand } of parts) strand.attempt += 1;
  return new Batch(first.lane, kind, parts);
}
