import { pasteable, warning, type HandlerContext, type RemoteClearing } from '@strandline/core';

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

/** The words for one kind of destination. */
export interface DestinationWording {
  /** As in "the webhook". */
  readonly name: string;
  /** Who applies the events. */
  readonly reader: 'receiver' | 'consumer';
  /** The ids by which that reader recognizes a duplicate. */
  readonly ids: string;
  /** Where a message has the run id. */
  readonly place: string;
  readonly guide: string;
}

/**
 * A destination acknowledges the messages that it drops as duplicates, so a rebuild cannot tell whether it had any effect. It warns of
 * that, unless the user has declared with `clearsOnRebuild` that the destination follows the run ids.
 */
export class RemoteRebuilds implements RemoteClearing {
  readonly isDeclared: boolean;
  readonly remedy: string;
  readonly #destination: DestinationWording;
  #hasWarned = false;

  constructor(destination: DestinationWording, isDeclared: boolean) {
    const { reader, place, guide } = destination;
    this.#destination = destination;
    this.isDeclared = isDeclared;
    this.remedy = `Have the ${reader} clear a key when the ${place} has a new run id (${guide}). Then add clearsOnRebuild: true to the options of the ${reader === 'receiver' ? 'webhook' : 'relay'}.`;
  }

  beforeSending(ctx: HandlerContext): void {
    if (ctx.replayRun?.isRebuild !== true || this.isDeclared || this.#hasWarned) return;
    this.#hasWarned = true;
    const { name, reader, ids, place, guide } = this.#destination;
    const problem = `This rebuild only reaches the ${name}. A ${reader} that deduplicates by ${ids} alone drops it, and its cleared keys stay empty.`;
    const fields = warning(
      /**
       * A warning: an inbox, broker or receiver may drop the events of a replay as duplicates, or apply them after newer ones. Follow its
       * `remedy`.
       */
      'REPLAY_DESTINATION',
      `If the ${reader} ignores the ${place}, change it as ${guide} describes, and rebuild again.`,
    );
    // In a replay, `ctx.pipeline` is the replay's name.
    ctx.log.warn(pasteable(fields, ctx.replayRun.rebuilds ?? undefined), problem);
  }
}
