import { Permits, type PermitWaiter } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';

/** The right to make one handler call. */
export interface CallPermit {
  /** The call has timed out: a borrowed permit goes back to the live keys at once. */
  readonly timedOut: () => void;
  readonly release: () => void;
}

/** Whether a call may run beside `concurrency`. */
type CallLimit = 'beside' | 'within';

/**
 * Limits the handler calls for dead letters. They have `parking.concurrency` permits of their own. Unless the user has set
 * that, they also borrow idle ones from the live keys, so that keys do not run slower because they have overflowed.
 * A call that must stay within `concurrency` only borrows, and the first few such calls do so even while live keys wait.
 */
export class CallPermits {
  readonly #context: SessionContext;
  readonly #own: Permits;
  /** Leaves the live keys some permits. */
  readonly #maxBorrowed: Readonly<Record<CallLimit, number>>;
  readonly #waiting: Record<CallLimit, ((permit: CallPermit | null) => void)[]> = { beside: [], within: [] };
  readonly #waiter: PermitWaiter = {
    wake: () => {
      this.serve();
    },
  };
  readonly #stopping: AbortSignal;
  #borrowed = 0;
  /** Calls in flight. */
  taken = 0;

  constructor(context: SessionContext, stopping: AbortSignal) {
    const { concurrency, parking, recovery } = context.config;
    this.#context = context;
    this.#stopping = stopping;
    this.#own = context.shared?.releases ?? new Permits(parking.concurrency);
    const spare = recovery.borrows ? concurrency - parking.concurrency : 0;
    this.#maxBorrowed = { beside: spare, within: Math.max(spare, Math.ceil(concurrency / 2)) };
    stopping.addEventListener('abort', () => {
      for (const grant of Object.values(this.#waiting).flatMap((queue) => queue.splice(0))) grant(null);
    });
  }

  /** Resolves in order of arrival, and with null when the session stops. */
  acquire(limit: CallLimit): Promise<CallPermit | null> {
    if (this.#stopping.aborted) return Promise.resolve(null);
    return new Promise((grant) => {
      this.#waiting[limit].push(grant);
      this.serve();
    });
  }

  /** Grants the permits that are free now. */
  serve(): void {
    this.#grant('beside');
    this.#grant('within');
  }

  #grant(limit: CallLimit): void {
    const queue = this.#waiting[limit];
    while (queue.length > 0) {
      const permit = (limit === 'beside' ? this.#takeOwn() : null) ?? this.#borrow(limit);
      if (permit === null) return;
      this.taken += 1;
      queue.shift()?.(permit);
    }
  }

  #takeOwn(): CallPermit | null {
    if (!this.#own.acquire(this.#waiter)) return null;
    const release = (): void => {
      this.taken -= 1;
      this.#own.release();
      this.#own.serve();
    };
    return { timedOut: () => undefined, release };
  }

  #borrow(limit: CallLimit): CallPermit | null {
    const { config, executor, signals } = this.#context;
    const goesFirst = limit === 'within' && this.#borrowed < config.parking.concurrency;
    if (executor.strands.hasReady && !goesFirst) return null;
    if (this.#borrowed >= this.#maxBorrowed[limit] || !executor.lend(this.#waiter)) return null;
    this.#borrowed += 1;
    let isLent = true;
    const giveBack = (): void => {
      if (!isLent) return;
      isLent = false;
      executor.reclaim();
      signals.dispatch();
    };
    const release = (): void => {
      this.taken -= 1;
      this.#borrowed -= 1;
      giveBack();
      this.serve();
    };
    return { timedOut: giveBack, release };
  }
}
