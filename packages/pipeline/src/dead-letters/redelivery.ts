import { nextDelay, shortError, withAttempt, type DeadLetter, type Failure } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { reportTimeoutEnd, timeOut } from '../engine/failures.js';
import { TurnContext } from '../engine/handler-context.js';
import { NOT_CALLED, type AnyHandler } from '../engine/handlers.js';
import type { SessionContext } from '../engine/session-context.js';
import { errorFields } from '../support/error-fields.js';
import { TurnWatch } from '../telemetry/turn-watch.js';
import type { CrashDetector } from './crash-detector.js';
import { letterError } from './failure.js';

/** Calls the pipeline's handler for one dead letter at a time, with the usual retry policy and timeout. */
export class Redelivery {
  readonly #context: SessionContext;
  readonly #crashes: CrashDetector;
  readonly #stopping: AbortSignal;
  readonly #inFlight = new Set<TurnContext>();
  readonly #timedOut = new Set<TurnContext>();
  readonly #watch: TurnWatch;

  constructor(context: SessionContext, crashes: CrashDetector, stopping: AbortSignal) {
    this.#context = context;
    this.#crashes = crashes;
    this.#stopping = stopping;
    this.#watch = new TurnWatch(context.labels, 'letter');
  }

  abort(reason: unknown): void {
    for (const ctx of this.#inFlight) ctx.abort(reason);
  }

  /** Calls the handler until it succeeds (null), no retry can help, or the pipeline or its key is stopped. */
  async run(letter: DeadLetter): Promise<Failure | 'stopped' | null> {
    const { config, executor, guard, scope, counters, log } = this.#context;
    const { key, position } = letter.event;
    const before = letter.failure?.attempts ?? 0;
    let history = letter.failure?.history ?? [];
    let firstFailedAt = '';
    /** On the monotonic clock. */
    let failingSince = NaN;
    for (let attempt = 1; ; attempt += 1) {
      await guard.untilConfirmed(this.#stopping);
      if (this.#stopping.aborted || !executor.holds.mayRun(key)) return 'stopped';
      const ctx = new TurnContext(letter.event, attempt, scope);
      try {
        const called = (await this.#call(letter, ctx)) !== NOT_CALLED;
        ctx.watched?.end(called ? 'settled' : 'put-back', null);
        return called ? null : 'stopped';
      } catch (error) {
        const failedAt = new Date(Date.now()).toISOString();
        const now = performance.now();
        history = withAttempt(history, before + attempt, failedAt, shortError(error));
        if (Number.isNaN(failingSince)) [firstFailedAt, failingSince] = [failedAt, now];
        const delay = nextDelay(config.retry, attempt, now - failingSince, error, Math.random());
        if (delay === null) {
          counters.exhausted += 1;
          ctx.watched?.end('exhausted', error);
          return {
            error: letterError(error),
            attempts: before + attempt,
            firstFailedAt: letter.failure?.firstFailedAt ?? firstFailedAt,
            lastFailedAt: failedAt,
            history,
          };
        }
        counters.retries += 1;
        ctx.watched?.end('retry', error);
        log.warn({ key, position, attempt, err: errorFields(error) }, 'handler failed: trying again');
        await pause(Math.max(delay, ctx.notBefore), this.#stopping);
      }
    }
  }

  async #call({ event, reason }: DeadLetter, ctx: TurnContext): Promise<unknown> {
    const { config } = this.#context;
    const batch = config.batch === undefined ? null : [event];
    const expire = (): void => {
      this.#timedOut.add(ctx);
      timeOut(this.#context, event, ctx);
    };
    const timer = config.handlerTimeout === Infinity ? undefined : setTimeout(expire, config.handlerTimeout);
    this.#inFlight.add(ctx);
    const watched = this.#watch.begin(event, ctx.attempt, batch, Date.now());
    ctx.watched = watched;
    try {
      const handle = (): unknown => (config.handle as AnyHandler)(batch ?? event, ctx);
      const call = watched === null ? handle : () => watched.run(handle);
      return await (reason === 'crash' ? this.#crashes.recorded(event, call) : call());
    } finally {
      clearTimeout(timer);
      this.#inFlight.delete(ctx);
      if (this.#timedOut.delete(ctx)) reportTimeoutEnd(this.#context, event, ctx);
    }
  }
}
