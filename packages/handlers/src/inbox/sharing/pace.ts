import { MAX_SHARED, type Sharing } from '@strandline/core';
import { Contention } from './contention.js';

/** Milliseconds from the first effect of a shared transaction. */
export interface TimeLimits {
  /** Its size is chosen for this duration. */
  readonly aim: number;
  /** No further effect begins. */
  readonly lastStart: number;
  /** It is rolled back, so that a slow effect keeps only its own key waiting. */
  readonly longest: number;
}

/** `handlerTimeout` applies to the whole call, which must end well before it. */
export function timeLimits(handlerTimeout: number): TimeLimits {
  const lastStart = Math.min(500, handlerTimeout / 4);
  return { aim: lastStart / 2, lastStart, longest: Math.min(5_000, handlerTimeout / 2) };
}

/** The utilization of the event loop beyond which further transactions would only make each of them slower. */
const BUSY = 0.9;
/** Milliseconds over which that is measured. */
const SAMPLE = 100;
const STEP = 4 / 3;
/** Enough to keep the process working while some wait for the server. */
const FEWEST_CALLS = 4;

/**
 * Chooses the size and the number of an inbox's transactions.
 *
 * The size follows the duration of the latest effects, so slow effects run in parallel transactions as they do without sharing. It
 * is halved by a failure and doubled by a commit, so that frequent failures repeat few effects.
 *
 * The number is that of the pool's connections, and falls while the process is busy. If an ORM needs 2 ms of the processor for an
 * effect, each of 32 transactions would get through only four events in its time, and each of 4 gets through thirty.
 */
export class Pace implements Sharing {
  readonly contention = new Contention();
  readonly #connections: number;
  #calls: number;
  #size = MAX_SHARED;
  #mostEvents = MAX_SHARED;
  /** Milliseconds for one effect. */
  #effectTime = 0;
  #sampledAt = performance.now();
  #sample = performance.eventLoopUtilization();

  /** @param connections Infinity if the size of the pool is unknown */
  constructor(connections: number) {
    this.#connections = Math.min(connections, 1_000);
    this.#calls = this.#connections;
  }

  calls(): number {
    const { mode } = this.contention;
    if (mode === 'serial') return 1;
    if (mode === 'single') return Infinity;
    this.#followLoad();
    return Math.min(Math.round(this.#calls), this.#connections);
  }

  size(handlerTimeout: number): number {
    if (this.contention.mode === 'single') return 1;
    const inTime = Math.floor(timeLimits(handlerTimeout).aim / this.#effectTime);
    return Math.max(1, Math.min(this.#size, inTime, this.#mostEvents));
  }

  /** So many effects have run in this time, whatever their outcome. */
  ran(effects: number, milliseconds: number): void {
    this.#effectTime = (this.#effectTime + milliseconds / effects) / 2;
  }

  committed(events: number): void {
    this.#size = Math.max(this.#size, 2 * events);
  }

  failed(events: number): void {
    this.#size = Math.ceil(Math.min(this.#size, events) / 2);
  }

  stopSharing(): void {
    this.#mostEvents = 1;
  }

  #followLoad(): void {
    const samples = (performance.now() - this.#sampledAt) / SAMPLE;
    if (samples < 1) return;
    const sample = performance.eventLoopUtilization();
    const isBusy = performance.eventLoopUtilization(sample, this.#sample).utilization > BUSY;
    const calls = this.#calls * STEP ** (isBusy ? -samples : samples);
    this.#calls = Math.max(FEWEST_CALLS, Math.min(calls, this.#connections));
    this.#sample = sample;
    this.#sampledAt = performance.now();
  }
}
