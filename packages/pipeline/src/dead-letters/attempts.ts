import { deferralOf, retryDelay, shortError, withAttempt, type Failure } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import type { TurnContext } from '../engine/handler-context.js';
import type { SessionContext } from '../engine/session-context.js';
import { errorFields } from '../support/error-fields.js';
import { letterError } from './failure.js';
import type { FailedCall, LetterCaller, Letters } from './letter-caller.js';
import type { Round } from './retry-rounds.js';
import type { Schedule } from './schedule.js';

/** A backoff of this many milliseconds, or of `parking.poll` if that is more, is spent in the table. */
const LONG_BACKOFF = 1_000;

/** No retries are left. */
export interface Exhausted {
  readonly error: unknown;
  readonly failure: Failure;
}

/** `backoff`: the round must be resumed at its `dueAt`. A `FailedCall` ends the round of a batch at the dead letter that it names. */
export type RoundOutcome = 'handled' | 'stopped' | 'backoff' | Exhausted | Required<FailedCall>;

interface AttemptsParts {
  readonly caller: LetterCaller;
  readonly schedule: Schedule;
  readonly stopping: AbortSignal;
}

/** Applies the pipeline's retry policy to dead letters. */
export class Attempts {
  readonly #context: SessionContext;
  readonly #parts: AttemptsParts;

  constructor(context: SessionContext, parts: AttemptsParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /**
   * @param isCrowded whether other released keys wait, so that even a short backoff should make way
   * @param firstCall given if the round's first call was already made, as part of a batch
   */
  async run(
    letters: Letters,
    round: Round,
    isCrowded: () => boolean,
    firstCall?: FailedCall,
  ): Promise<RoundOutcome> {
    const { caller, stopping } = this.#parts;
    const { config, gate } = this.#context;
    // The gate counts the attempts of an event object, and a resumed round has read its event again.
    const spentBefore = config.countsEveryCall ? 0 : round.spent;
    if (round.spent > 0) gate.failedBefore(letters[0].event);
    for (let made = firstCall; ; made = undefined) {
      const outcome = made ?? (await caller.call(letters, round.calls + 1));
      if (typeof outcome === 'string') return outcome;
      const { error, ctx, index } = outcome;
      if (index !== undefined && made === undefined) return { error, ctx, index };
      const delay = this.#deferred(error, ctx) ?? this.#failed(letters, round, spentBefore, error, ctx);
      // The outcome may have changed what the gate allows.
      this.#context.advance();
      if (typeof delay !== 'number') return delay;
      round.dueAt = performance.now() + delay;
      if (delay >= Math.max(LONG_BACKOFF, config.parking.poll) || isCrowded()) return 'backoff';
      await pause(delay, stopping);
    }
  }

  #deferred(thrown: unknown, ctx: TurnContext): number | null {
    const delay = deferralOf(thrown);
    if (delay === null) return null;
    this.#context.gate.withdrawn(ctx);
    ctx.watched?.end('put-back', null);
    return delay;
  }

  /** Returns the delay of the next attempt, if there is one. */
  #failed(
    letters: Letters,
    round: Round,
    spentBefore: number,
    error: unknown,
    ctx: TurnContext,
  ): number | Exhausted {
    const { config, counters, gate, log } = this.#context;
    const [{ event }] = letters;
    const now = performance.now();
    const failure = withFailure(round.failure, error);
    const isRepeated = round.calls === 0 && failure.error.message === round.failure?.error.message;
    // Any other failure may be an outage, and must be able to open the circuit breaker.
    if (isRepeated && this.#parts.schedule.isPoison(event.key)) gate.failedBefore(event);
    const { retryable, attempts, excused } = gate.failed(event, ctx, error, round.calls + 1);
    round.calls += 1;
    round.spent = spentBefore + attempts;
    round.failure = failure;
    if (Number.isNaN(round.failingSince)) round.failingSince = now;
    const delay = retryable
      ? retryDelay(config.retry, round.spent, now - round.failingSince, Math.random())
      : null;
    if (delay === null) {
      counters[letters.length > 1 ? 'retries' : 'exhausted'] += 1;
      ctx.watched?.end(letters.length > 1 ? 'narrowed' : 'exhausted', error);
      return { error, failure };
    }
    counters.retries += 1;
    ctx.watched?.end('retry', error);
    const fields = {
      key: event.key,
      position: event.position,
      attempt: round.calls,
      err: errorFields(error),
    };
    log[excused ? 'debug' : 'warn'](fields, 'handler failed; retrying');
    return Math.max(delay, ctx.notBefore);
  }
}

function withFailure(before: Failure | null, error: unknown): Failure {
  const failedAt = new Date(Date.now()).toISOString();
  const attempts = (before?.attempts ?? 0) + 1;
  return {
    error: letterError(error),
    attempts,
    firstFailedAt: before?.firstFailedAt ?? failedAt,
    lastFailedAt: failedAt,
    history: withAttempt(before?.history ?? [], attempts, failedAt, shortError(error)),
  };
}
