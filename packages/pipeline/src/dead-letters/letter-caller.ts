import { invariant, withoutEventText, type DeadLetter, type OutboxEvent } from '@strandline/core';
import { BatchCallContext } from '../engine/batch-context.js';
import { reportTimeoutEnd, timeOut } from '../engine/failures.js';
import { TurnContext } from '../engine/handler-context.js';
import { NOT_CALLED, type AnyHandler } from '../engine/handlers.js';
import { endsSession } from '../engine/lost-effects.js';
import type { SessionContext } from '../engine/session-context.js';
import { hungAfter } from '../telemetry/hung-calls.js';
import { TurnWatch } from '../telemetry/turn-watch.js';
import { CallPermits, type CallPermit } from './call-permits.js';
import type { CrashDetector } from './crash-detector.js';

/** Consecutive dead letters of one key, for one handler call. */
export type Letters = readonly [DeadLetter, ...DeadLetter[]];

/** The caller reports it to the gate. */
export interface FailedCall {
  readonly error: unknown;
  readonly ctx: TurnContext;
  /** Set if the handler has reported which dead letter of a batch failed: its index. Those before it were handled. */
  readonly index?: number;
}

/** `stopped`: the session is ending, or the key is held. */
export type CallOutcome = 'handled' | 'stopped' | FailedCall;

/** Makes one handler call for dead letters, once concurrency, circuit breaker, rate limit and ownership allow it. */
export class LetterCaller {
  readonly permits: CallPermits;
  readonly #context: SessionContext;
  readonly #crashes: CrashDetector;
  readonly #stopping: AbortSignal;
  readonly #inFlight = new Set<TurnContext>();
  readonly #timedOut = new Set<TurnContext>();
  readonly #watch: TurnWatch;

  constructor(context: SessionContext, crashes: CrashDetector, stopping: AbortSignal) {
    this.permits = new CallPermits(context, stopping);
    this.#context = context;
    this.#crashes = crashes;
    this.#stopping = stopping;
    this.#watch = new TurnWatch(context.labels, 'letter', context.scope.acrossKeys);
  }

  abort(reason: unknown): void {
    for (const ctx of this.#inFlight) ctx.abort(reason);
  }

  async call(letters: Letters, attempt: number): Promise<CallOutcome> {
    const shares =
      this.#context.config.recovery.overflowSharesConcurrency && letters[0].reason === 'overflow';
    const permit = await this.permits.acquire(shares ? 'within' : 'beside');
    if (permit === null) return 'stopped';
    try {
      return await this.#callPermitted(letters, attempt, permit);
    } finally {
      permit.release();
    }
  }

  async #callPermitted(letters: Letters, attempt: number, permit: CallPermit): Promise<CallOutcome> {
    const { executor, gate, guard, scope } = this.#context;
    const [{ event }] = letters;
    const call = await gate.permit(this.#stopping);
    if (call === null) return 'stopped';
    const events = letters.map((letter) => letter.event);
    const ctx = scope.isBatched
      ? new BatchCallContext(event, events, attempt, scope)
      : new TurnContext(event, attempt, scope);
    ctx.call = call;
    await guard.untilConfirmed(this.#stopping);
    try {
      const mayRun = !this.#stopping.aborted && executor.holds.mayRun(event.key);
      const called = mayRun && (await this.#invoke(letters, ctx, permit)) !== NOT_CALLED;
      if (called && ctx instanceof BatchCallContext && ctx.hasFailures) return this.#reported(ctx, false);
      if (called) gate.succeeded(event, ctx);
      else gate.withdrawn(ctx);
      ctx.watched?.end(called ? 'settled' : 'put-back', null);
      return called ? 'handled' : 'stopped';
    } catch (error) {
      if (ctx instanceof BatchCallContext && ctx.hasFailures) return this.#reported(ctx, true);
      return { error: withoutEventText(error, events), ctx };
    } finally {
      if (ctx instanceof BatchCallContext) ctx.end();
    }
  }

  /** After a throw nothing was handled, so a failure behind the first dead letter is a failure of the whole batch. */
  #reported(ctx: BatchCallContext, threw: boolean): FailedCall {
    const { events } = ctx;
    const [head] = events;
    const [failure] = ctx.failuresIn(events);
    invariant(head !== undefined && failure !== undefined, 'no failure was reported');
    const { index } = failure;
    const error = withoutEventText(failure.error, events);
    if (events.length === 1 || (threw && index > 0)) return { error, ctx };
    if (index > 0) this.#context.gate.succeeded(head, ctx);
    ctx.watched?.end('narrowed', error);
    return { error, ctx, index };
  }

  async #invoke(letters: Letters, ctx: TurnContext, permit: CallPermit): Promise<unknown> {
    const { config } = this.#context;
    const [{ event, reason }] = letters;
    const batch: OutboxEvent[] | null = config.batch === undefined ? null : letters.map((one) => one.event);
    const expire = (): void => {
      this.#timedOut.add(ctx);
      timeOut(this.#context, event, ctx);
      if (config.handlerTimeout < Infinity) permit.timedOut();
    };
    const timer = setTimeout(expire, hungAfter(config));
    this.#inFlight.add(ctx);
    const watched = this.#watch.begin(event, ctx.attempt, batch, Date.now());
    ctx.watched = watched;
    try {
      const handle = (): unknown => (config.handle as AnyHandler)(batch ?? event, ctx);
      const call = watched === null ? handle : () => watched.run(handle);
      const result = await (reason === 'crash' ? this.#crashes.recorded(event, call) : call());
      return endsSession(this.#context, ctx, undefined) ? NOT_CALLED : result;
    } catch (error) {
      if (endsSession(this.#context, ctx, error)) return NOT_CALLED;
      throw error;
    } finally {
      clearTimeout(timer);
      this.#inFlight.delete(ctx);
      if (this.#timedOut.delete(ctx)) reportTimeoutEnd(this.#context, event, ctx);
    }
  }
}
