import { deferralOf, withoutEventText, type Strand } from '@strandline/core';
import type { BatchHandler, Handler } from '../config/options.js';
import { Condition } from '../support/promises.js';
import { TurnWatch } from '../telemetry/turn-watch.js';
import type { CallGate } from './call-gate.js';
import { failureFields } from './failures.js';
import { TurnContext } from './handler-context.js';
import { NOT_CALLED, type AnyHandler } from './handlers.js';
import { InFlight } from './in-flight.js';
import type { SessionContext } from './session-context.js';

/** Applies the failure policy to a strand that is out of retries. */
export type OnExhausted = (strand: Strand, error: unknown) => void;

/** Calls the handler for each strand that the executor hands out, and reports the outcome back to it. */
export class Dispatcher {
  readonly inFlight: InFlight;
  readonly gate: CallGate;
  /** True while a handler is on the stack, that is, until its first await. */
  calling = false;
  readonly #context: SessionContext;
  readonly #handle: AnyHandler;
  readonly #exhausted: OnExhausted;
  readonly #watch: TurnWatch;
  #taking = true;
  /** Unix milliseconds; 0 while no slice is open. */
  #sliceStart = 0;
  #yielded = false;
  #wakeTimer: NodeJS.Timeout | undefined;
  #wakeAt = Infinity;
  /** Created on demand, so that `pump` checks for idleness only during a drain. */
  #idle: Condition | null = null;

  constructor(context: SessionContext, handle: Handler | BatchHandler, exhausted: OnExhausted) {
    this.#context = context;
    this.gate = context.gate;
    this.#handle = handle as AnyHandler;
    this.#exhausted = exhausted;
    this.#watch = new TurnWatch(context.labels, context.labels.replay === null ? 'live' : 'replay');
    this.inFlight = new InFlight(context, (strand, ctx, value, threw) => {
      this.#settle(strand, ctx, value, threw);
      this.pump();
    });
  }

  /** Starts every call that may start now, then offers unused permits to other partitions. */
  pump(): void {
    if (!this.#yielded) this.#startCalls();
    this.#context.shared?.permits.serve();
    this.gate.serve();
  }

  /** Starts no more calls. Those in flight continue. */
  stopTaking(): void {
    this.#taking = false;
    this.gate.leave();
    clearTimeout(this.#wakeTimer);
  }

  /** Resolves when no call is in flight and none can start. */
  idle(): Promise<void> {
    return this.#isIdle() ? Promise.resolve() : (this.#idle ??= new Condition()).wait();
  }

  #startCalls(): void {
    const { config, executor, guard } = this.#context;
    if (this.#sliceStart === 0) this.#openSlice();
    while (this.#taking) {
      // The only clock read of a call: the guard, the slice and telemetry share it.
      const wall = Date.now();
      if (guard.unconfirmedAt(wall)) break;
      // A clock that was set back ends the slice too.
      if (Math.abs(wall - this.#sliceStart) > config.dispatchSlice) {
        this.#yielded = true;
        break;
      }
      if (!executor.canTake || !this.gate.allows()) break;
      const strand = executor.take(this.gate.nextProbe());
      if (strand === null) break;
      this.#call(strand, wall);
    }
    if (this.#idle !== null && this.#isIdle()) this.#idle.notify();
  }

  #call(strand: Strand, wall: number): void {
    const { scope } = this.#context;
    const { event } = strand.head;
    const ctx = new TurnContext(event, strand.attempt, scope);
    ctx.call = this.gate.begin();
    const batch = scope.isBatched ? strand.inFlightEvents() : null;
    const input = batch ?? event;
    const watched = this.#watch.begin(event, strand.attempt, batch, wall);
    ctx.watched = watched;
    let value: unknown;
    let threw = false;
    this.calling = true;
    try {
      value = watched === null ? this.#handle(input, ctx) : watched.run(() => this.#handle(input, ctx));
    } catch (error) {
      value = error;
      threw = true;
    }
    this.calling = false;
    if (!threw && isThenable(value)) this.inFlight.add(strand, ctx, value, wall);
    else this.#settle(strand, ctx, value, threw);
  }

  /** Every call ends here, whether it was synchronous or not. */
  #settle(strand: Strand, ctx: TurnContext, value: unknown, threw: boolean): void {
    const { executor, signals } = this.#context;
    if (threw) {
      const delay = deferralOf(value);
      if (delay === null) this.#fail(strand, ctx, withoutEventText(value, strand.inFlightEvents()));
      else this.#defer(strand, ctx, delay);
    } else if (value === NOT_CALLED) {
      this.gate.withdrawn(ctx);
      executor.putBack(strand);
      ctx.watched?.end('put-back', null);
    } else {
      this.gate.succeeded(strand.head.event, ctx);
      executor.succeed(strand);
      ctx.watched?.end('settled', null);
    }
    signals.settled();
  }

  #defer(strand: Strand, ctx: TurnContext, delay: number): void {
    const dueAt = performance.now() + delay;
    this.gate.withdrawn(ctx);
    this.#context.executor.defer(strand, dueAt);
    ctx.watched?.end('put-back', null);
    this.#wakeNoLaterThan(dueAt);
  }

  #fail(strand: Strand, ctx: TurnContext, error: unknown): void {
    const { executor, counters, history, log } = this.#context;
    const fields = failureFields(strand, error);
    history.addHead(strand, 'failed', error);
    const charge = this.gate.failed(strand.head.event, ctx, error);
    const decision = executor.fail(strand, error, performance.now(), ctx.notBefore, charge);
    const outcome = executor.failures.narrow(strand) ? 'narrowed' : decision.outcome;
    counters[outcome === 'exhausted' ? 'exhausted' : 'retries'] += 1;
    ctx.watched?.end(outcome === 'held' ? 'retry' : outcome, error);
    if (decision.outcome === 'retry') this.#wakeNoLaterThan(decision.dueAt);
    if (outcome !== 'exhausted') log[charge.excused ? 'debug' : 'warn'](fields, RETRY_MESSAGES[outcome]);
    else this.#exhausted(strand, error);
  }

  /** One timer serves all strands in backoff. */
  #wakeNoLaterThan(dueAt: number): void {
    if (!this.#taking || dueAt >= this.#wakeAt) return;
    clearTimeout(this.#wakeTimer);
    this.#wakeAt = dueAt;
    const delay = Math.max(0, Math.ceil(dueAt - performance.now()));
    this.#wakeTimer = setTimeout(() => {
      this.#wakeAt = Infinity;
      const next = this.#context.executor.strands.wake(performance.now());
      if (next !== null) this.#wakeNoLaterThan(next);
      this.pump();
    }, delay);
  }

  /** Without slices, handlers that never wait would work through the whole window without yielding. */
  #openSlice(): void {
    this.#sliceStart = Date.now();
    setImmediate(() => {
      this.#sliceStart = 0;
      if (!this.#yielded) return;
      this.#yielded = false;
      this.pump();
    });
  }

  #isIdle(): boolean {
    const { strands, holds } = this.#context.executor;
    if (strands.running + strands.stuck > 0) return false;
    return !this.#taking || holds.paused || !strands.hasReady || this.gate.isPaused;
  }
}

const RETRY_MESSAGES = {
  retry: 'handler failed: trying again',
  held: 'handler failed: its key is held, and it is tried again when it is released',
  narrowed: 'a batch failed for good: its events are tried one by one',
};

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return (
    typeof value === 'object' && value !== null && typeof (value as { then?: unknown }).then === 'function'
  );
}
