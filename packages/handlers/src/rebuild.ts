import {
  advise,
  pasteable,
  strandline,
  warning,
  type HandlerContext,
  type RemedyLike,
} from '@strandline/core';

export type ReplayContext = Partial<Pick<HandlerContext, 'replay' | 'replayRun'>>;

/**
 * The run id that tells a destination to apply an event again. A pending event has none, even if a rebuild delivers it: the
 * live pipeline can repeat that event after a crash, and the destination must take both messages for the same one.
 *
 * But if event 1 was skipped, 2 was handled, and 1 now awaits a retry, 1 has the run too. Otherwise the destination would learn of the
 * rebuild from 2, and clear the key after it has applied 1.
 */
export function rebuildRunOf({ replay, replayRun }: ReplayContext): string | undefined {
  return replayRun?.isRebuild === true && (replay === true || replayRun.isOvertaken)
    ? replayRun.id
    : undefined;
}

/** A destination acknowledges the messages that it drops as duplicates, so a rebuild cannot tell whether it had any effect. */
export class RebuildWarnings {
  readonly #problem: string;
  readonly #remedy: string;
  readonly #logged = new Set<string>();

  /** The texts are those of the warning at a rebuild's first event. */
  constructor(problem: string, remedy: string) {
    this.#problem = problem;
    this.#remedy = remedy;
  }

  beforeSending(ctx: HandlerContext): void {
    const run = ctx.replayRun;
    if (run?.isRebuild === true) {
      this.#warnOnce(ctx, this.#problem, this.#remedy);
    } else if (typeof run?.rebuilds === 'string') {
      this.#warnOnce(
        ctx,
        'This replay has called onReplayStart, but its messages are not marked as a rebuild. A destination that deduplicates by idempotencyKey drops it, and its cleared keys stay empty.',
        advise`Run ${strandline('rebuild')}. To limit it to the same keys, add this replay's options for them.`,
      );
    }
  }

  #warnOnce(ctx: HandlerContext, problem: string, remedy: RemedyLike): void {
    if (this.#logged.has(problem)) return;
    this.#logged.add(problem);
    const fields = warning(
      /**
       * A warning: an inbox, broker or receiver may drop the events of a replay as duplicates, or apply them after newer ones. Follow its
       * `remedy`.
       */
      'REPLAY_DESTINATION',
      remedy,
    );
    // In a replay, `ctx.pipeline` is the replay's name.
    ctx.log.warn(pasteable(fields, ctx.replayRun?.rebuilds ?? undefined), problem);
  }
}
