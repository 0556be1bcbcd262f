import { identityOf, type HandlerContext, type OutboxEvent } from '@strandline/core';
import type { RateLimited } from '../engine/handler-context.js';
import { NOT_CALLED } from '../engine/handlers.js';

/** What a turn's context tells beside what it tells handlers. */
export interface CallContext extends HandlerContext {
  /** The pipeline whose events these are: idempotency keys begin with it. */
  readonly eventsOf: string;
  /** Has a listener told of the abort, without a signal being made for it. */
  onAbort(listener: (reason: unknown) => void): void;
}

/** One turn that a thread handles. */
export class Call {
  /** Given when it is handed over. */
  id = 0;
  /** Settles when the turn has ended: with `NOT_CALLED` where it shall not count. */
  readonly ended: Promise<unknown>;
  #resolve: (result: unknown) => void = () => undefined;
  #reject: (error: unknown) => void = () => undefined;

  constructor(
    readonly handler: number,
    readonly events: readonly OutboxEvent[],
    readonly ctx: CallContext,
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

  /** Its events wait for their turn as before. */
  putBack(): void {
    this.#resolve(NOT_CALLED);
  }

  fail(error: unknown, notBefore = 0, rateLimited: RateLimited = null): void {
    this.ctx.retryAfter(notBefore, { rateLimited: rateLimited ?? undefined });
    this.#reject(error);
  }

  get identity(): string {
    return identityOfAll(this.events);
  }
}

/** By the head alone: a batch may come with other followers the next time. */
export function identityOfAll([head]: readonly OutboxEvent[]): string {
  return head === undefined ? '' : JSON.stringify(identityOf(head));
}
