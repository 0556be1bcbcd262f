import type { Batch } from '@strandline/core';

/** Milliseconds. A source that reads a backlog delivers a batch of the default size within this time. */
const BUSY_LINGER = 25;
/** A batch of this many events suggests that more are on their way. */
const BURST = 32;

/**
 * Holds back a batch across keys that is not full. The wait is counted from the start of the previous batch, so an event
 * that finds the pipeline idle does not wait, and no event waits longer than the linger.
 */
export class Linger {
  readonly #configured: number | undefined;
  readonly #dispatch: () => void;
  #lastStart = -Infinity;
  #lastSize = 0;
  #timer: NodeJS.Timeout | undefined;

  /** @param configured milliseconds; undefined to wait only while the pipeline is busy */
  constructor(configured: number | undefined, dispatch: () => void) {
    this.#configured = configured;
    this.#dispatch = dispatch;
  }

  /** Milliseconds until a batch that is not full may start; 0 or less if it may start now. */
  remaining(hasRunningCalls: boolean): number {
    const linger = this.#configured ?? (hasRunningCalls || this.#lastSize >= BURST ? BUSY_LINGER : 0);
    return this.#lastStart + linger - performance.now();
  }

  /** Dispatches again after `delay`, unless a batch starts first. */
  wait(delay: number): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#dispatch();
    }, Math.ceil(delay));
  }

  started({ kind, size }: Batch): void {
    if (kind !== 'fresh') return;
    this.cancel();
    this.#lastStart = performance.now();
    this.#lastSize = size;
  }

  cancel(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }
}
