import {
  deferralOf,
  isInboxWait,
  isKnownOutage,
  isUndeliverable,
  withoutEventText,
  type Strand,
} from '@strandline/core';
import type { HandlerCallOutcome } from '../telemetry/handler-call.js';
import type { GateCharge } from './call-gate.js';
import { failureFields } from './failures.js';
import type { CallContext } from './handler-context.js';
import { NOT_CALLED } from './handlers.js';
import type { SessionContext } from './session-context.js';

/** Applies the failure policy to a strand that is out of retries. */
export type OnExhausted = (strand: Strand, error: unknown) => void;

const RETRY_MESSAGES = {
  retry: 'handler failed; retrying',
  held: 'handler failed: its key is held, and will be retried when the hold is released',
  narrowed: 'a batch failed permanently; retrying its events one at a time',
};

/** Applies the outcome of a handler call to one strand, and wakes the strands that are in backoff. */
export class Outcomes {
  readonly #context: SessionContext;
  readonly #exhausted: OnExhausted;
  readonly #dispatch: () => void;
  #wakeTimer: NodeJS.Timeout | undefined;
  #wakeAt = Infinity;
  #stopped = false;

  constructor(context: SessionContext, exhausted: OnExhausted, dispatch: () => void) {
    this.#context = context;
    this.#exhausted = exhausted;
    this.#dispatch = dispatch;
  }

  /** Ends a call whose result or, if `threw`, whose error applies to all events that the strand has in flight. */
  apply(strand: Strand, ctx: CallContext, value: unknown, threw: boolean): void {
    const { executor, gate } = this.#context;
    if (threw) {
      this.failed(strand, ctx, value);
    } else if (value === NOT_CALLED) {
      gate.withdrawn(ctx);
      executor.putBack(strand);
      ctx.watched?.end('put-back', null);
    } else {
      gate.succeeded(strand.head.event, ctx);
      this.#context.counters.ignored += ctx.ignoredCount;
      executor.succeed(strand);
      ctx.watched?.end('settled', null);
    }
  }

  /** Defers, retries or gives up the events that the strand has in flight. */
  failed(strand: Strand, ctx: CallContext, thrown: unknown): void {
    const { executor, counters, gate, happenings, log } = this.#context;
    if (this.#context.cutShort.has(ctx)) {
      this.apply(strand, ctx, NOT_CALLED, false);
      return;
    }
    const delay = deferralOf(thrown);
    if (delay !== null) {
      if (isInboxWait(thrown)) gate.inboxRefused((thrown as Error).cause);
      gate.withdrawn(ctx);
      this.defer(strand, delay);
      ctx.watched?.end('put-back', null);
      return;
    }
    const error = withoutEventText(thrown, strand.inFlightEvents());
    const fields = failureFields(strand, error);
    happenings.addHead(strand, 'failed', error);
    this.#context.stories?.failed(strand.inFlightEvents(), strand.head.recordedAs, error);
    const charge = this.#charge(strand, ctx, error);
    const decision = executor.fail(strand, error, performance.now(), ctx.notBefore, charge);
    const outcome: HandlerCallOutcome | 'held' = executor.failures.narrow(strand)
      ? 'narrowed'
      : decision.outcome;
    counters[outcome === 'exhausted' ? 'exhausted' : 'retries'] += 1;
    ctx.watched?.end(outcome === 'held' ? 'retry' : outcome, error);
    if (decision.outcome === 'retry') this.#wakeNoLaterThan(decision.dueAt);
    if (outcome !== 'exhausted') log[charge.excused ? 'debug' : 'warn'](fields, RETRY_MESSAGES[outcome]);
    else this.#exhausted(strand, error);
  }

  /** Spends no attempt. */
  defer(strand: Strand, delay: number): void {
    const dueAt = performance.now() + delay;
    this.#context.executor.defer(strand, dueAt);
    this.#wakeNoLaterThan(dueAt);
  }

  /** Returns a strand that has left its backoff without a call. */
  backOff(strand: Strand, dueAt: number): void {
    strand.tryAgainAt(dueAt);
    this.#context.executor.strands.move(strand, 'backoff');
    this.#wakeNoLaterThan(dueAt);
  }

  /** Wakes no more strands. */
  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#wakeTimer);
  }

  #charge(strand: Strand, ctx: CallContext, error: unknown): GateCharge {
    const { executor, gate, expectsFailure, isLogPaused } = this.#context;
    const hasSuccessor =
      strand.length > 1 || (strand.origin === 'log' && (isLogPaused || executor.parked.has(strand.key)));
    const isExpected =
      isUndeliverable(strand.head.event) ||
      (expectsFailure !== undefined &&
        ctx.rateLimited === null &&
        // A message that a broker has not answered may still arrive, after the key's later ones.
        !isKnownOutage(error) &&
        strand.inFlightEvents().some(expectsFailure));
    if (!isExpected) return gate.failed(strand, ctx, error, hasSuccessor);
    gate.withdrawn(ctx);
    return { retryable: false, attempts: strand.attempt, excused: true };
  }

  /** One timer serves all strands in backoff. */
  #wakeNoLaterThan(dueAt: number): void {
    if (this.#stopped || dueAt >= this.#wakeAt) return;
    clearTimeout(this.#wakeTimer);
    this.#wakeAt = dueAt;
    const delay = Math.max(0, Math.ceil(dueAt - performance.now()));
    this.#wakeTimer = setTimeout(() => {
      this.#wakeAt = Infinity;
      const next = this.#context.executor.strands.wake(performance.now());
      if (next !== null) this.#wakeNoLaterThan(next);
      this.#dispatch();
    }, delay);
  }
}
