import type { Strand } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';

/** Milliseconds. Time is counted in checks, so that a stall of the whole process makes no key look slow. */
export const CHECK_INTERVAL = 250;
const SHORTEST_OBSERVATION = 1_000;
/** A key is slow if each event takes this many milliseconds, or if its queue would take `SLOW_QUEUE`. */
export const SLOW_EVENT = 25;
const SLOW_QUEUE = 10_000;
/**
 * While all handlers are busy, every key waits. A key is then slow only if its share of the window is this many times its
 * share of the throughput. Random keys in a plain backlog seldom differ that much.
 */
const DISPROPORTION = 4;
const FEW_EVENTS = 16;
const BLOCKED: ReadonlySet<Strand['state']> = new Set(['backoff', 'halted', 'held']);

export interface SlowKey {
  readonly strand: Strand;
  readonly bytes: number;
  /** Events per millisecond during the observation: of this key, and of all keys. */
  readonly rate: number;
  readonly rateOfAll: number;
}

interface Observation {
  readonly check: number;
  readonly ofKey: number;
  readonly ofAll: number;
}

/** Whether the strand is ready, but its group is at a limit or is failing. */
export function waitsForGroup({ state, group }: Strand): boolean {
  return state === 'ready' && group?.isLimited === true;
}

/** Measures the pace of each live key. Failing, held and stuck keys need no special case: they make no progress. */
export class SlowKeys {
  readonly #context: SessionContext;
  #observations = new WeakMap<Strand, Observation>();
  #checks = 0;

  constructor(context: SessionContext) {
    this.#context = context;
  }

  reset(): void {
    if (this.#checks > 0) this.#observations = new WeakMap();
    this.#checks = 0;
  }

  /** To be called every `CHECK_INTERVAL`. */
  check(isSaturated: boolean): SlowKey[] {
    const { executor } = this.#context;
    const ofAll = executor.progress.settled + executor.progress.redelivered;
    const slow: SlowKey[] = [];
    this.#checks += 1;
    const observed = executor.strands.filter(
      (strand) => strand.origin === 'log' && !(isSaturated && this.#onlyQueues(strand)),
    );
    for (const strand of observed) {
      const since = this.#observations.get(strand);
      if (since !== undefined) {
        const elapsed = (this.#checks - since.check) * CHECK_INTERVAL;
        if (elapsed < SHORTEST_OBSERVATION) continue;
        const handled = strand.settled - since.ofKey;
        const key = this.#ifSlow(strand, elapsed, handled, ofAll - since.ofAll, isSaturated);
        if (key !== null) slow.push(key);
        // Restart the observation only if the key has proved healthy.
        if (key !== null || handled === 0) continue;
      }
      this.#observations.set(strand, { check: this.#checks, ofKey: strand.settled, ofAll });
    }
    return slow;
  }

  /**
   * Whether the key only waits for its call like any other: in a group that may run, with a few events; or across keys, with
   * as many as fit in one batch. The window may be full of such keys, and measuring them all would slow every call.
   */
  #onlyQueues({ state, length, inFlight, attempt, group }: Strand): boolean {
    if (group !== undefined)
      return state === 'ready' && attempt === 0 && length <= FEW_EVENTS && !group.isLimited;
    const { batches } = this.#context.executor;
    if (batches === null) return false;
    return state === 'ready'
      ? attempt === 0 && length <= batches.max
      : state === 'running' && length === inFlight;
  }

  #ifSlow(
    strand: Strand,
    elapsed: number,
    handled: number,
    handledByAll: number,
    isSaturated: boolean,
  ): SlowKey | null {
    const { progress, batches } = this.#context.executor;
    const perEvent = elapsed / (handled + 1);
    if (strand.state === 'exhausted') return null;
    if (perEvent < SLOW_EVENT && perEvent * strand.length < SLOW_QUEUE) return null;
    const bytes = strand.events().reduce((sum, event) => sum + event.bytes, 0);
    const key = { strand, bytes, rate: handled / elapsed, rateOfAll: handledByAll / elapsed };
    // A key that waits for something other than a handler gains nothing from a free one.
    const isBlocked =
      BLOCKED.has(strand.state) || !Number.isNaN(strand.firstFailedAt) || waitsForGroup(strand);
    if (!isSaturated || (handled === 0 && isBlocked)) return key;
    const share = Math.max(strand.length / progress.unsettled, bytes / progress.bytes);
    // Credit the key with one more call, which may be about to finish.
    const nextCall = batches?.max ?? 1;
    return share * (handledByAll + 1) >= DISPROPORTION * (handled + nextCall) ? key : null;
  }
}
