import type { Logger } from '@strandline/core';
import { Condition, raceWithAbort } from '../support/promises.js';

/** Milliseconds between clock checks. */
const HEARTBEAT = 250;
/** A longer gap between checks, in milliseconds, is a stall. No server gives a silent owner's log away that soon. */
const STALL = 1_000;

interface OwnershipGuardOptions {
  readonly log: Logger;
  /** Resolves once the server has confirmed that this process owns the log. Null when it cannot be asked. */
  readonly prove: (() => Promise<void>) | null;
  /** Called when handlers may start again. */
  readonly confirmed: () => void;
}

/**
 * Keeps handlers from starting while another process may own the log. That is so while the source has lost its lock, and
 * after a stall of this process (SIGSTOP, a frozen container, a blocked event loop): timers then fire before closed
 * connections are noticed, so the server must be asked.
 *
 * A takeover during a stall of under a second goes unnoticed. Only a fence in the handler's effects (`inbox`) covers it.
 */
export class OwnershipGuard {
  readonly #options: OwnershipGuardOptions;
  readonly #confirmation = new Condition();
  readonly #heartbeat: NodeJS.Timeout | undefined;
  #disconnected = false;
  #proving = false;
  /**
   * Every check reads both clocks. The monotonic one may stop while the machine is suspended, and the wall clock may be set
   * back during a stall.
   */
  #seen = performance.now();
  #seenWall = Date.now();
  #stalls = 0;

  constructor(options: OwnershipGuardOptions) {
    this.#options = options;
    if (options.prove !== null) this.#heartbeat = setInterval(this.#check, HEARTBEAT).unref();
  }

  get unconfirmed(): boolean {
    return this.unconfirmedAt(Date.now());
  }

  /** `unconfirmed` for a caller that has just read `Date.now()`. */
  unconfirmedAt(wall: number): boolean {
    this.#check(wall);
    return this.#disconnected || this.#proving;
  }

  /** The source has lost or regained the connection that holds its lock. */
  setDisconnected(disconnected: boolean): void {
    this.#disconnected = disconnected;
    this.#notify();
  }

  /** Also resolves when the signal aborts. */
  async untilConfirmed(signal: AbortSignal): Promise<void> {
    while (this.unconfirmed && !signal.aborted) await raceWithAbort(signal, this.#confirmation.wait());
  }

  close(): void {
    clearInterval(this.#heartbeat);
  }

  readonly #check = (wall = Date.now()): void => {
    const { prove, log } = this.#options;
    if (prove === null) return;
    const now = performance.now();
    const gap = Math.max(now - this.#seen, wall - this.#seenWall);
    this.#seen = now;
    this.#seenWall = wall;
    if (gap <= STALL) return;
    this.#stalls += 1;
    if (this.#proving) return;
    this.#proving = true;
    log.warn(
      { stoodStill: Math.round(gap) },
      'the process stalled or the clock jumped; no handler starts until ownership is confirmed',
    );
    void this.#prove(prove);
  };

  /** An answer counts only if there was no stall since the question. */
  async #prove(prove: () => Promise<void>): Promise<void> {
    let before: number;
    do {
      before = this.#stalls;
      await prove();
      this.#check();
    } while (this.#stalls !== before);
    this.#proving = false;
    this.#notify();
  }

  #notify(): void {
    if (this.unconfirmed) return;
    this.#confirmation.notify();
    this.#options.confirmed();
  }
}
