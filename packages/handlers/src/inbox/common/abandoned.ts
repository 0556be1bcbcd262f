import { inboxWait, warning, type HandlerContext, type OutboxEvent } from '@strandline/core';
import { pause, withDeadline, within } from '@strandline/core/timing';
import type { AbortWatch } from './abort-watch.js';
import { nameOf } from './allowances.js';
import { SIDE_TIMEOUT, sideTimedOut } from './database.js';

/*
 * An abandoned transaction keeps its records locked until the server has ended its statement. Its events are delivered again before
 * that: the other keys of a shared transaction, the halves of a batch, or a retry. If they inserted their records, each would wait
 * on a connection of the application's pool, and none would be left to end that statement. So they wait here instead.
 */

/** Milliseconds in which such a transaction usually ends. After that its events are deferred, which the status reports. */
const GRACE = 1_000;
/** Milliseconds between two looks at its records, before and after that. */
const SOON = 25;
const LATER = 500;
/** The events of earlier transactions to remember. One that is skipped or discarded never comes again. */
const MAX_EVENTS = 10_000;

const STILL_OPEN =
  'A transaction that the inbox has given up is still open on the server, and its events wait for it. They go on when its statement ends.';
const FREE_CONNECTION =
  'To end such a statement, the inbox needs a free connection: with an ORM, check the option connections.';

export interface Abandoned {
  /** As in `Abandonment`. */
  readonly ended: Promise<void>;
  /** Whether it has all its records. Otherwise a lock that outlasts `ended` is the one that it was waiting for. */
  readonly hasRecords: boolean;
  /** Asks the server about its records. */
  readonly isLocked: () => Promise<boolean>;
}

/** The transactions that an inbox has abandoned, and that may still be open on the server. */
export class AbandonedTransactions {
  readonly #byEvent = new Map<string, Watch>();

  /** @returns a promise that resolves once the transaction needs no other connection to end it */
  add(events: readonly OutboxEvent[], transaction: Abandoned): Promise<void> {
    for (const oldest of this.#byEvent.keys()) {
      if (this.#byEvent.size <= MAX_EVENTS) break;
      this.#byEvent.delete(oldest);
    }
    const names = events.map(nameOf);
    const watch = new Watch(transaction, () => {
      for (const name of names) if (this.#byEvent.get(name) === watch) this.#byEvent.delete(name);
    });
    for (const name of names) this.#byEvent.set(name, watch);
    return watch.untilEnded();
  }

  readonly has = (event: OutboxEvent): boolean => this.#byEvent.size > 0 && this.#byEvent.has(nameOf(event));

  /**
   * Waits until none of them has one of these events.
   * @throws DeferError if one outlasts its grace. A call that no pipeline has made goes on waiting.
   */
  async waitFor(events: readonly OutboxEvent[], ctx: HandlerContext, abort: AbortWatch): Promise<void> {
    for (const event of events) {
      const watch = this.#byEvent.get(nameOf(event));
      if (watch === undefined) continue;
      while (await abort.wait(() => watch.isOpen())) {
        if (watch.isLate && ctx.sessionId !== undefined) throw watch.deferral(ctx);
        await pause(SOON);
      }
    }
  }
}

/**
 * Follows one transaction. A closed connection does not show that the server has ended it: behind a pooler, a cancel can get lost.
 *
 *     ending ──the pool or ORM has ended it──► ended ──an event finds its records free──► over
 *     ending ──its records are free, as after a failover that leaves the connection silent──► over
 *
 * Once it is `ended`, only a waiting event asks the server. The application may be shutting down, and Prisma would connect again.
 */
class Watch {
  #state: 'ending' | 'ended' | 'over' = 'ending';
  readonly #transaction: Abandoned;
  readonly #onOver: () => void;
  readonly #since = performance.now();
  /** All its events share one look. */
  #look: Promise<void> = Promise.resolve();
  #nextLookAt = 0;
  #hasWarned = false;

  constructor(transaction: Abandoned, onOver: () => void) {
    this.#transaction = transaction;
    this.#onOver = onOver;
  }

  get isLate(): boolean {
    return performance.now() - this.#since > GRACE;
  }

  async untilEnded(): Promise<void> {
    const { ended, hasRecords } = this.#transaction;
    const known = ended.then(() => {
      this.#enter(hasRecords ? 'ended' : 'over');
    });
    while (this.#state === 'ending' && !(await within(GRACE, known)))
      await Promise.race([known, this.#lookAtRecords()]);
  }

  async isOpen(): Promise<boolean> {
    if (this.#state === 'ended') {
      if (performance.now() >= this.#nextLookAt) this.#look = this.#lookAtRecords();
      await this.#look;
    }
    return this.#state !== 'over';
  }

  deferral({ log }: HandlerContext): Error {
    if (!this.#hasWarned) log.warn(warning('INBOX_POOL_EXHAUSTED', FREE_CONNECTION), STILL_OPEN);
    this.#hasWarned = true;
    return inboxWait(LATER, new Error(`${STILL_OPEN} ${FREE_CONNECTION}`));
  }

  /** Without an answer, the word of the pool or ORM counts. An event then meets the failure itself. */
  async #lookAtRecords(): Promise<void> {
    const isEnding = this.#state === 'ending';
    if (!isEnding) this.#nextLookAt = Infinity;
    const answer = withDeadline(SIDE_TIMEOUT, this.#transaction.isLocked(), sideTimedOut);
    if (!(await answer.catch(() => isEnding))) this.#enter('over');
    if (!isEnding) this.#nextLookAt = performance.now() + (this.isLate ? LATER : SOON);
  }

  #enter(state: 'ended' | 'over'): void {
    if (this.#state === 'over') return;
    this.#state = state;
    if (state === 'over') this.#onOver();
  }
}
