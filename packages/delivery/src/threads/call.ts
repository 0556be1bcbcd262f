import {
  eventFingerprint,
  invariant,
  type CallRecord,
  type HandlerContext,
  type OutboxEvent,
} from '@strandline/core';
import { delayRetry } from '@strandline/core/mistakes';
import { BatchCallContext } from '../engine/batch-context.js';
import { optionsOf, type RetryDelay } from '../engine/handler-context.js';
import { NOT_CALLED } from '../engine/handlers.js';
import type { ReportedResult } from './wire/results.js';

/** The members of a call's context that the pool needs in addition to those that handlers see. */
export interface ThreadCallContext extends HandlerContext, CallRecord {
  /** The pipeline that the events belong to. Idempotency keys begin with it. */
  readonly eventsOf: string;
  /** Registers a listener for the abort, without creating a signal. */
  onAbort(listener: (reason: unknown) => void): void;
}

/** The main thread's side of a handler call that runs in a worker thread. */
export class ThreadCall {
  /** Assigned when the call is sent to its thread. */
  id = 0;
  /** Settles when the call ends. Resolves with `NOT_CALLED` if the call does not count. */
  readonly ended: Promise<unknown>;
  #resolve: (result: unknown) => void = () => undefined;
  #reject: (error: unknown) => void = () => undefined;

  constructor(
    readonly handler: number,
    readonly events: readonly OutboxEvent[],
    readonly ctx: ThreadCallContext,
    readonly isSuspect: boolean,
  ) {
    this.ended = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  succeed(): void {
    this.#resolve(undefined);
  }

  /** The handler has handled an event, and continues. */
  progress(): void {
    if (this.ctx instanceof BatchCallContext) this.ctx.markProgress();
  }

  ignore(): void {
    for (const event of this.events) this.ctx.markIgnored(event);
    this.succeed();
  }

  /** Requeues the events without spending an attempt. */
  putBack(): void {
    this.#resolve(NOT_CALLED);
  }

  fail(error: unknown, delay: RetryDelay = { notBefore: 0, rateLimited: null }): void {
    delayRetry(this.ctx, delay.notBefore, optionsOf(delay));
    this.#reject(error);
  }

  /** Repeats on the main thread what the handler did in the worker: `ctx.fail`, then a return or a throw. */
  report({ failures, ignored, threw, ...delay }: ReportedResult): void {
    const { ctx } = this;
    invariant(ctx instanceof BatchCallContext, 'a thread reported on the events of a call that is no batch');
    for (const failure of failures) {
      const event = this.#eventAt(failure.index);
      ctx.retryEventAfter(event, failure.notBefore, optionsOf(failure));
      ctx.fail(event, failure.error);
    }
    for (const index of ignored) ctx.markIgnored(this.#eventAt(index));
    delayRetry(ctx, delay.notBefore, optionsOf(delay));
    if (threw) this.#reject(failures[0]?.error);
    else this.succeed();
  }

  get fingerprints(): string[] {
    return suspectFingerprints(this.events, this.ctx);
  }

  #eventAt(index: number): OutboxEvent {
    const event = this.events[index];
    invariant(event !== undefined, 'a thread reported an unknown event');
    return event;
  }
}

/** The events by which a suspect call is recognized. A per-key batch keeps its head; one across keys may be regrouped in any way. */
export function suspectFingerprints(events: readonly OutboxEvent[], ctx: HandlerContext): string[] {
  const suspects = ctx instanceof BatchCallContext && ctx.acrossKeys ? events : events.slice(0, 1);
  return suspects.map((event) => JSON.stringify(eventFingerprint(event)));
}
