import type { CallContext } from '../engine/handler-context.js';
import type { InFlight } from '../engine/in-flight.js';
import type { SessionContext } from '../engine/session-context.js';

/**
 * The handler calls that a drain need not await for all of `drainTimeout`. No key is served meanwhile. In any drain, these are the calls
 * of a group that hangs. After a stop there are also:
 *
 * - a call that has exceeded `handlerTimeout`, and so was told to give up;
 * - a call that began while the destination's calls were timing out, once that has opened the circuit breaker;
 * - without a `handlerTimeout`, a call that was reported as hung before the stop, unless calls of such an age have succeeded.
 *   It must also have run for `drainTimeout` by then: a user who allows five minutes expects healthy calls of that length.
 *   One that is reported only during the drain may be merely slow, and keeps its time.
 */
export class HangingCalls {
  readonly #context: SessionContext;
  readonly #inFlight: InFlight;
  /** The calls that were reported as hung at the stop. Null before that. */
  #hungAtStop: ReadonlySet<CallContext> | null = null;
  /** The hanging calls whose signal had aborted by the last check. */
  readonly #aborted = new WeakSet<CallContext>();

  constructor(context: SessionContext, inFlight: InFlight) {
    this.#context = context;
    this.#inFlight = inFlight;
  }

  stopped(): void {
    if (this.#hungAtStop !== null) return;
    const calls = [...this.#inFlight.calls()];
    const longAgo =
      Date.now() - Math.max(this.#context.config.drainTimeout, 2 * this.#inFlight.slowestSuccess);
    const hung = calls.filter(({ isOverdue, startedAt }) => isOverdue === true && startedAt < longAgo);
    this.#hungAtStop = new Set(hung.map(({ context }) => context));
    for (const { context, stuck } of calls) if (stuck) this.#aborted.add(context);
  }

  /**
   * Aborts the calls that hang. They spend no attempt.
   *
   * @returns whether a stop is left only with calls that have ignored an earlier abort
   */
  check(): boolean {
    const calls = [...this.#inFlight.calls()];
    const areAllIgnoring = calls.length > 0 && calls.every(({ context }) => this.#aborted.has(context));
    for (const { context: ctx, stuck } of calls) {
      const why = stuck ? 'this call has timed out' : this.#whyHanging(ctx);
      if (why === null) continue;
      this.#aborted.add(ctx);
      if (ctx.signal.aborted) continue;
      this.#context.cutShort.add(ctx);
      ctx.abort(new Error(`The pipeline is stopping, and ${why}`));
    }
    return areAllIgnoring && this.#hungAtStop !== null;
  }

  #whyHanging(ctx: CallContext): string | null {
    if (ctx.inGroup?.group.trouble === 'hanging') return "this group's last calls have timed out";
    if (this.#hungAtStop === null) return null;
    if (this.#hungAtStop.has(ctx)) return 'this call appears to be hung';
    return this.#context.gate.awaitsSilentDestination(ctx) ? 'the last calls have timed out' : null;
  }
}
