import {
  deferralOf,
  isUndeliverable,
  suspectDelay,
  withoutEventText,
  type Batch,
  type Blame,
  type CrossKeyBatches,
  type Strand,
} from '@strandline/core';
import { errorFields } from '../support/error-fields.js';
import type { BatchCallContext, ReportedFailure } from './batch-context.js';
import { NOT_CALLED } from './handlers.js';
import type { Outcomes } from './outcomes.js';
import type { SessionContext } from './session-context.js';

interface StrandResult {
  readonly strand: Strand;
  /** The strand's first failure. Its later events are not settled, even if they succeeded. */
  readonly failure: ReportedFailure | undefined;
}

/** Divides the outcome of a batch handler's call among its strands. */
export class BatchOutcomes {
  readonly #context: SessionContext;
  readonly #outcomes: Outcomes;

  constructor(context: SessionContext, outcomes: Outcomes) {
    this.#context = context;
    this.#outcomes = outcomes;
  }

  /**
   * @param first the only strand of a per-key batch
   * @param batch null for a per-key batch
   */
  apply(first: Strand, batch: Batch | null, ctx: BatchCallContext, value: unknown, threw: boolean): void {
    const { counters, executor, gate } = this.#context;
    const { batches } = executor;
    const wasCalled = threw || value !== NOT_CALLED;
    if (wasCalled && ctx.hasFailures) {
      this.#reported(batch?.strands ?? [first], batch, ctx, threw);
    } else if (batch === null && threw && isTooLong(first, ctx, value)) {
      // The same batch would time out again, also as a probe of the circuit breaker.
      gate.withdrawn(ctx);
      first.isolate(0, first.inFlight);
      first.inFlight = 1;
      executor.putBack(first);
      this.#logNarrowed(ctx, value, 1, false);
    } else if (batch === null || batches === null) {
      this.#outcomes.apply(first, ctx, value, threw);
    } else if (threw) {
      this.#threw(batches, batch, ctx, value);
    } else if (wasCalled) {
      gate.succeeded(first.head.event, ctx);
      counters.ignored += ctx.ignoredCount;
      batches.succeed(batch, ctx.didWork);
      ctx.watched?.end('settled', null);
    } else {
      this.#putBack(batches, batch, ctx);
      ctx.watched?.end('put-back', null);
    }
  }

  #reported(strands: readonly Strand[], batch: Batch | null, ctx: BatchCallContext, threw: boolean): void {
    const { counters, executor, gate } = this.#context;
    const results = strands.map((strand) => ({
      strand,
      failure: ctx.failuresIn(strand.inFlightEvents())[0],
    }));
    // An ignored event cannot fail, so it is no evidence that the destination works.
    const unblamed = ctx.didWork ? results.find(({ failure }) => failure?.index !== 0) : undefined;
    const success = threw ? undefined : unblamed;
    if (!threw) counters.ignored += ctx.ignoredCount;
    // Before the failures, so that the circuit breaker takes them for poison events.
    if (success === undefined) gate.withdrawn(ctx);
    else gate.succeeded(success.strand.head.event, ctx);
    if (batch !== null) executor.batches?.end(batch, success ? 'succeeded' : threw ? 'threw' : 'neutral');
    const failures = results.flatMap(({ failure }) => failure ?? []);
    const culprit = failures.find(({ error }) => deferralOf(error) === null) ?? failures[0];
    if (ctx.events.length > 1) ctx.watched?.end('narrowed', withoutEventText(culprit?.error, ctx.events));
    // A limit of the whole call names no event that could wait alone.
    if (threw) gate.limits.decide([], ctx);
    gate.obeyRateLimit(ctx);
    // The event at which a batch was aborted may be one that hangs. It is blamed only if it does so alone.
    const interrupted = ctx.signal.aborted ? results.find(isDeferred) : undefined;
    interrupted?.strand.isolate(interrupted.failure.index, interrupted.failure.index + 1);
    for (const result of results) {
      if (result.failure !== undefined) {
        const { event, index } = result.failure;
        ctx.setRetryDelay(result.failure);
        // Each further refusal would otherwise keep the rest of its batch waiting.
        if (gate.limits.decide([event], ctx).includes('alone')) result.strand.isolate(index, index + 1);
        gate.obeyRateLimit(ctx);
      }
      if (threw) this.#afterThrow(result, ctx, unblamed !== undefined);
      else this.#afterReturn(result, ctx);
    }
  }

  #afterReturn({ strand, failure }: StrandResult, ctx: BatchCallContext): void {
    const { executor } = this.#context;
    if (failure === undefined) {
      executor.succeed(strand);
      return;
    }
    executor.strands.settleFirst(strand, failure.index);
    this.#outcomes.failed(strand, ctx, failure.error);
  }

  /**
   * Nothing has succeeded, so only a head can be charged. A culprit runs alone from now on, and fails no other batch.
   *
   * @param isSingledOut the handler has not blamed every key, so the failure is no sign of an outage
   */
  #afterThrow({ strand, failure }: StrandResult, ctx: BatchCallContext, isSingledOut: boolean): void {
    const { executor, gate } = this.#context;
    if (failure !== undefined) {
      const { index, event, error } = failure;
      if (isSingledOut && deferralOf(error) === null && (index > 0 || strand.attempt === 1))
        gate.failedBefore(event);
      strand.isolate(index, index + 1);
      strand.inFlight = Math.max(1, index);
    }
    if (failure?.index === 0) this.#outcomes.failed(strand, ctx, failure.error);
    else executor.putBack(strand);
  }

  #threw(batches: CrossKeyBatches, batch: Batch, ctx: BatchCallContext, thrown: unknown): void {
    const { gate } = this.#context;
    const [first] = batch.strands;
    const blames = gate.limits.decide(
      batch.strands.map(({ head }) => head.event),
      ctx,
    );
    if (batch.size === 1 && first !== undefined) {
      batches.end(batch, blames.length > 0 || isUndeliverable(first.head.event) ? 'neutral' : 'threw');
      if (ctx.rateLimited !== 'pipeline') first.isolate(0, 1);
      this.#outcomes.failed(first, ctx, thrown);
      return;
    }
    // Only events that fail alone are reported to the circuit breaker: one poison event fails many batches.
    gate.withdrawn(ctx);
    if (blames.some((blame) => blame !== 'none')) this.#separate(batches, batch, ctx, blames);
    else if (ctx.rateLimited !== null || ctx.notBefore > 0) this.#postpone(batches, batch, ctx);
    else batches.split(batch);
    if (deferralOf(thrown) !== null) ctx.watched?.end('put-back', null);
    else this.#logNarrowed(ctx, thrown, batch.strands.length, batch.kind === 'search');
  }

  #logNarrowed(ctx: BatchCallContext, thrown: unknown, keys: number, isSearch: boolean): void {
    const { counters, gate, log } = this.#context;
    const error = withoutEventText(thrown, ctx.events);
    counters.retries += 1;
    this.#context.stories?.failedTogether(ctx.events, error);
    ctx.watched?.end('narrowed', error);
    log[isSearch || gate.isPaused ? 'debug' : 'warn'](
      { events: ctx.events.length, keys, err: errorFields(error) },
      'a batch failed: retrying its events in smaller batches, without spending attempts',
    );
  }

  /** A search would call the destination sooner than it has asked, or keep healthy keys waiting once for each step. */
  #postpone(batches: CrossKeyBatches, batch: Batch, ctx: BatchCallContext): void {
    if (ctx.rateLimited === 'pipeline') {
      this.#context.gate.obeyRateLimit(ctx);
      this.#putBack(batches, batch, ctx);
      return;
    }
    batches.end(batch, 'threw');
    for (const strand of batch.strands) {
      strand.isolate(0, strand.inFlight);
      this.#outcomes.defer(strand, ctx.notBefore);
    }
  }

  /**
   * A batch that is refused again may have a key that is limited alone, and would come together again after each pause. So its
   * suspects return at different times, until one is left. Sending each alone would multiply the calls that the limit counts. With
   * several such keys the next pause may bring the suspects together again, so the batches also get smaller while nothing succeeds.
   */
  #separate(batches: CrossKeyBatches, batch: Batch, ctx: BatchCallContext, blames: readonly Blame[]): void {
    const { config, executor, gate } = this.#context;
    const hasOthers = batch.strands.length > 1;
    const isFound = blames.filter((blame) => blame === 'suspect').length === 1;
    const linger = config.batch?.across && config.batch.linger;
    let suspects = 0;
    gate.obeyRateLimit(ctx);
    batches.end(batch, hasOthers && blames.includes('untested') ? 'threw' : 'neutral');
    batch.strands.forEach((strand, index) => {
      const isAlone = blames[index] === 'alone';
      const isSuspect = hasOthers && !isAlone && blames[index] !== 'none';
      if (isAlone || (isSuspect && isFound)) strand.isolate(0, 1);
      const extra = isSuspect ? suspectDelay(suspects++, ctx.notBefore, linger) : 0;
      if (isAlone || isSuspect) this.#outcomes.defer(strand, ctx.notBefore + extra);
      else executor.putBack(strand);
    });
  }

  #putBack(batches: CrossKeyBatches, batch: Batch, ctx: BatchCallContext): void {
    this.#context.gate.withdrawn(ctx);
    batches.end(batch, 'neutral');
    for (const strand of batch.strands) this.#context.executor.putBack(strand);
  }
}

function isDeferred(result: StrandResult): result is StrandResult & { readonly failure: ReportedFailure } {
  return deferralOf(result.failure?.error) !== null;
}

/** Whether a batch of one key threw because it was aborted. A handler that asks for a delay has another reason. */
function isTooLong(strand: Strand, ctx: BatchCallContext, thrown: unknown): boolean {
  const asksForDelay = ctx.notBefore > 0 || ctx.rateLimited !== null || deferralOf(thrown) !== null;
  return strand.inFlight > 1 && ctx.signal.aborted && !asksForDelay;
}
