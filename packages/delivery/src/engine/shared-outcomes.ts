import { deferralOf, isInboxWait, withoutEventText, type Batch, type Strand } from '@strandline/core';
import { errorFields } from '../support/error-fields.js';
import type { CallContext } from './handler-context.js';
import { NOT_CALLED } from './handlers.js';
import type { Outcomes } from './outcomes.js';
import type { SessionContext } from './session-context.js';
import { PUT_BACK, RUN_ALONE, SharedCallContext } from './shared-context.js';

/** Applies the outcomes of an inbox that shares transactions, by the rules of `SharedCall`. */
export class SharedOutcomes {
  readonly #context: SessionContext;
  readonly #outcomes: Outcomes;

  constructor(context: SessionContext, outcomes: Outcomes) {
    this.#context = context;
    this.#outcomes = outcomes;
  }

  /** @param batch null with groups, where a call has the events of one key */
  apply(first: Strand, batch: Batch | null, ctx: CallContext, value: unknown, threw: boolean): void {
    // The inbox chooses the sizes, and names the failed event, so there is no search.
    if (batch !== null) this.#context.executor.batches?.end(batch, 'neutral');
    if (!(ctx instanceof SharedCallContext)) {
      // An event that keeps deferring itself would roll back other events each time.
      if (threw && !waitsForDatabase(value)) first.isolate(0, 1);
      this.#outcomes.apply(first, ctx, value, threw);
      return;
    }
    const strands = batch?.strands ?? [first];
    if (threw || value === NOT_CALLED) this.#settleNone(strands, ctx, value, threw);
    else this.#settleApplied(strands, ctx);
    for (const own of ctx.events.flatMap((event) => ctx.contextOf(event) ?? [])) {
      own.hasEnded = true;
      own.watched?.end('put-back', null);
    }
  }

  #settleNone(strands: readonly Strand[], ctx: SharedCallContext, value: unknown, threw: boolean): void {
    const { executor, gate, log } = this.#context;
    gate.withdrawn(ctx);
    if (threw && deferralOf(value) !== null) {
      for (const strand of strands) this.#outcomes.failed(strand, ctx, value);
      return;
    }
    const error = withoutEventText(value, ctx.events);
    if (threw) gate.sharedFailed(ctx, error);
    if (threw) this.#context.stories?.failedTogether(ctx.events, error);
    for (const strand of strands) {
      if (threw) strand.isolate(0, strand.inFlight);
      executor.putBack(strand);
    }
    if (threw)
      log.warn(
        { events: ctx.events.length, err: errorFields(error) },
        'a shared transaction failed: running each of its events alone, without spending attempts',
      );
  }

  #settleApplied(strands: readonly Strand[], ctx: SharedCallContext): void {
    const { counters, gate } = this.#context;
    const applied = ctx.succeededEvents();
    if (applied[0] === undefined) gate.withdrawn(ctx);
    else gate.succeeded(applied[0], ctx);
    counters.ignored += ctx.ignoredCount;
    for (const strand of strands) this.#divide(strand, ctx);
    for (const event of applied) {
      // An event that was recorded before has had no effect.
      const own = ctx.contextOf(event) ?? ctx.begin(event);
      own.watched?.end('settled', null);
    }
  }

  /** Settles the strand's events up to the first that was not applied. */
  #divide(strand: Strand, ctx: SharedCallContext): void {
    const { executor } = this.#context;
    const failures = ctx.hasFailures ? ctx.failuresIn(strand.inFlightEvents()) : [];
    const [first] = failures;
    if (first === undefined) {
      executor.succeed(strand);
      return;
    }
    const suspect = failures.find(({ error }) => error !== PUT_BACK);
    if (suspect !== undefined) strand.isolate(suspect.index, suspect.index + 1);
    executor.strands.settleFirst(strand, first.index);
    if (first.error === PUT_BACK || first.error === RUN_ALONE) {
      executor.putBack(strand);
      return;
    }
    const own = ctx.contextOf(first.event) ?? ctx.begin(first.event);
    ctx.setRetryDelay(own);
    ctx.watched = own.watched;
    this.#outcomes.failed(strand, ctx, first.error);
  }
}

function waitsForDatabase(thrown: unknown): boolean {
  return deferralOf(thrown) !== null && isInboxWait(thrown);
}
