import {
  millisecondsOf,
  type Duration,
  type HandlerContext,
  type Logger,
  type OutboxEvent,
  type ReplayRun,
  type RetryAfterOptions,
} from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { LONGEST_TIMEOUT } from '../config/validation.js';
import { pipelineError } from '../support/errors.js';
import type { WatchedTurn } from '../telemetry/turn-watch.js';
import { idempotencyKey } from './idempotency-key.js';

/** Who waits after a call that a rate limit has refused. Null for any other call. */
export type RateLimited = 'key' | 'pipeline' | null;

export const RATE_LIMITED: readonly RateLimited[] = [null, 'key', 'pipeline'];

/** The values that all handler calls of a session share. */
export interface HandlerScope {
  readonly pipeline: string;
  /** The pipeline whose events these are. It differs from `pipeline` in a replay. */
  readonly eventsOf: string;
  readonly replayRun?: ReplayRun | null | undefined;
  readonly isBatched: boolean;
  readonly log: Logger;
  /** Everything that committed before this time is settled and saved. Null when unknown. */
  settledBefore: string | null;
}

export function handlerScope(
  { name, batch, replayRun }: Pick<PipelineConfig, 'name' | 'batch' | 'replayRun'>,
  log: Logger,
  eventsOf: string = name,
): HandlerScope {
  return { pipeline: name, eventsOf, replayRun, isBatched: batch !== undefined, log, settledBefore: null };
}

/**
 * The context of one turn. Signal and logger are made when asked for: most handlers ask for neither, and an
 * AbortController per event would cost more than the rest of the dispatch.
 */
export class TurnContext implements HandlerContext {
  readonly attempt: number;
  readonly #head: OutboxEvent;
  readonly #scope: HandlerScope;
  #controller: AbortController | null = null;
  #aborted: ((reason: unknown) => void) | null = null;
  /** Milliseconds that a failure of this turn waits at least. */
  notBefore = 0;
  rateLimited: RateLimited = null;
  /** The number that the `CallGate` has given this call. */
  call = 0;
  /** Set where somebody listens to this turn. */
  watched: WatchedTurn | null = null;

  /** @param head the event, or the first one of a batch */
  constructor(head: OutboxEvent, attempt: number, scope: HandlerScope) {
    this.attempt = attempt;
    this.#head = head;
    this.#scope = scope;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  get pipeline(): string {
    return this.#scope.pipeline;
  }

  /** The pipeline whose event it is. */
  get eventsOf(): string {
    return this.#scope.eventsOf;
  }

  get replay(): boolean {
    return this.#scope.eventsOf !== this.#scope.pipeline;
  }

  get replayRun(): ReplayRun | null {
    return this.#scope.replayRun ?? null;
  }

  get settledBefore(): string | null {
    return this.#scope.settledBefore;
  }

  get idempotencyKey(): string {
    if (!this.#scope.isBatched) return this.idempotencyKeyOf(this.#head);
    throw pipelineError(
      'PIPELINE_BATCH',
      'A batch has no idempotency key: its events may come in other batches the next time.',
      'Use ctx.idempotencyKeyOf(event) for each of its events.',
    );
  }

  idempotencyKeyOf(event: OutboxEvent): string {
    return idempotencyKey(this.#scope.eventsOf, event);
  }

  get log(): Logger {
    const { key, position } = this.#head;
    return this.#scope.log.child({ key, position, attempt: this.attempt });
  }

  retryAfter(delay: Duration, options?: RetryAfterOptions): void {
    const milliseconds = millisecondsOf(delay);
    if (!(milliseconds >= 0 && milliseconds <= LONGEST_TIMEOUT)) {
      throw new RangeError(
        `ctx.retryAfter(${String(delay)}): it takes 0 to ${String(LONGEST_TIMEOUT)} milliseconds.`,
      );
    }
    const rateLimited = options?.rateLimited ?? null;
    if (!RATE_LIMITED.includes(rateLimited))
      throw new RangeError("ctx.retryAfter: rateLimited must be 'key' or 'pipeline'.");
    this.rateLimited = rateLimited;
    this.notBefore = milliseconds;
  }

  abort(reason: unknown): void {
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
    this.#aborted?.(reason);
  }

  /** Has one listener told of the abort, without a signal being made for it. */
  onAbort(listener: (reason: unknown) => void): void {
    this.#aborted = listener;
    if (this.#controller?.signal.aborted === true) listener(this.#controller.signal.reason);
  }
}
