import { RateRefusals, type Blame, type OutboxEvent } from '@strandline/core';
import type { CallContext } from './handler-context.js';

/**
 * Decides who waits after a webhook's 429, which does not say whom its limit concerns. The webhook itself cannot: each thread has
 * its own, and sees the successes of only some keys. The partitions of a process share one of these.
 */
export class PresumedLimits {
  /** The number of the last call that has begun. */
  latestCall = 0;
  readonly #refusals = new RateRefusals();

  succeeded(event: OutboxEvent, ctx: CallContext): void {
    if (!this.#refusals.isEmpty) this.#refusals.succeeded(scopeOf(ctx), event, ctx.call);
  }

  /**
   * Makes a presumed limit definite, and narrows it to the key if an event is limited alone. Any other limit stays as it is.
   *
   * @param heads the first refused event of each key
   * @returns the blame of each; empty if the limit was not presumed
   */
  decide(heads: readonly OutboxEvent[], ctx: CallContext): readonly Blame[] {
    if (ctx.isPresumed !== true) return [];
    const blames = this.#refusals.refused(scopeOf(ctx), heads, this.latestCall);
    const rateLimited = blames.includes('alone') ? 'key' : ctx.rateLimited;
    ctx.setRetryDelay({ notBefore: ctx.notBefore, rateLimited });
    return blames;
  }
}

/** With groups, a 429 pauses only its group, so only the successes of that group tell against it. */
function scopeOf({ inGroup }: CallContext): string {
  return inGroup?.group.name ?? '';
}
