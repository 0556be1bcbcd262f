import type { HandlerContext, OutboxEvent } from '@strandline/core';

export type ReplayContext = Partial<Pick<HandlerContext, 'replay' | 'replayRun'>>;

/**
 * The run id that tells a destination to apply an event again. A pending event has none, even if a rebuild delivers it: the
 * live pipeline can repeat that event after a crash, and the destination must take both messages for the same one.
 */
export function rebuildRunOf({ replay, replayRun }: ReplayContext): string | undefined {
  return replay === true && replayRun?.isRebuild === true ? replayRun.id : undefined;
}

/** Bounds memory, because a handler is not told when a rebuild ends. */
const MAX_PENDING_KEYS = 100_000;

/** A destination acknowledges the messages that it drops as duplicates, so a rebuild cannot tell whether it had any effect. */
export class RebuildWarnings {
  readonly #problem: string;
  readonly #remedy: string;
  readonly #logged = new Set<string>();
  /** The run of each key whose latest event in a rebuild was a pending one, oldest entry first. */
  readonly #pending = new Map<string, string>();

  /** The texts are those of the warning at a rebuild's first event. */
  constructor(problem: string, remedy: string) {
    this.#problem = problem;
    this.#remedy = remedy;
  }

  beforeSending({ key }: OutboxEvent, ctx: HandlerContext): void {
    const run = ctx.replayRun;
    if (run?.isRebuild === true) {
      this.#warnOnce(ctx, this.#problem, this.#remedy);
      this.#checkOrder(run.id, key, ctx);
    } else if (typeof run?.rebuilds === 'string') {
      this.#warnOnce(
        ctx,
        'This replay has called onReplayStart, but its messages are not marked as a rebuild. A destination that deduplicates by idempotencyKey drops it, and its cleared keys stay empty.',
        'Run strandline rebuild for the same keys.',
      );
    }
  }

  /**
   * Pending events normally end a key's sequence. But if event 1 was skipped, 2 was handled, and 1 now awaits a retry, the
   * destination learns of the rebuild only from 2, after it has applied 1. The next rebuild sends both with its run.
   */
  #checkOrder(run: string, key: string, ctx: HandlerContext): void {
    const followsPending = this.#pending.get(key) === run;
    this.#pending.delete(key);
    if (!ctx.replay) {
      if (this.#pending.size === MAX_PENDING_KEYS)
        this.#pending.delete(this.#pending.keys().next().value ?? '');
      this.#pending.set(key, run);
    } else if (followsPending)
      ctx.log.warn(
        { key, remedy: 'Rebuild this key once more.' },
        "A pending event of this key came before a replayed one. A destination that clears the key when it first sees the rebuild's run may have cleared that event too.",
      );
  }

  #warnOnce(ctx: HandlerContext, problem: string, remedy: string): void {
    if (this.#logged.has(problem)) return;
    this.#logged.add(problem);
    ctx.log.warn({ remedy }, problem);
  }
}
