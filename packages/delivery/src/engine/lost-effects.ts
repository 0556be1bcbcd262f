import { causesOf, OwnershipLostError, readThrown, type StrandlineError } from '@strandline/core';
import { BatchCallContext } from './batch-context.js';
import type { CallContext } from './handler-context.js';
import { inboxRefusalIn } from './inbox-refusal.js';
import type { SessionContext } from './session-context.js';

const LOST = 'INBOX_EFFECTS_LOST';
const CODES: readonly unknown[] = ['INBOX_SERVER_CHANGED', LOST];

/** Whether an inbox has found that earlier effects may be gone. By its code, because an error from a thread is a copy. */
export function reportsLostEffects(error: unknown): boolean {
  if (error === undefined) return false;
  // A handler may wrap the error of its inbox.
  return [error, ...causesOf(error)].some((one) => CODES.includes(readThrown(one).code));
}

/** The `INBOX_EFFECTS_LOST` that has caused this error, if any. */
export function lossIn(error: unknown): StrandlineError | undefined {
  return inboxRefusalIn(error, [LOST]);
}

/**
 * Ends the session if a call has failed because earlier effects may be gone. Only a new session can deliver those events
 * again, ahead of this one. An inbox that refuses its database ends the pipeline, because no event is to blame for that. In both
 * cases the call must count as not made.
 *
 * @param thrown undefined if the handler returned
 */
export function endsSession({ signals }: SessionContext, ctx: CallContext, thrown: unknown): boolean {
  const reported = ctx instanceof BatchCallContext && ctx.hasFailures ? ctx.failuresIn(ctx.events) : null;
  const refusal = inboxRefusalIn(thrown) ?? reported?.map(({ error }) => inboxRefusalIn(error)).find(Boolean);
  if (refusal !== undefined) {
    signals.failed(refusal);
    return true;
  }
  const cause = reportsLostEffects(thrown)
    ? thrown
    : reported?.find(({ error }) => reportsLostEffects(error))?.error;
  if (cause === undefined) return false;
  signals.lost(
    new OwnershipLostError(
      'The database of the inbox has failed over, restarted or gone back, so the session begins again.',
      { cause },
    ),
  );
  return true;
}

/**
 * Decides when lost effects stop the pipeline. The SQL store may have gone back together with the inbox. The next session then begins
 * at an older checkpoint, whose witnesses the inbox has, and delivers the events again. So only a loss that it meets too is lasting.
 */
export class LostEffects {
  /** The message of the loss that has ended the last session. It names the time of the newest missing witness. */
  #last: string | undefined;

  /** @param ending the error that has ended a session */
  throwIfLasting(ending: unknown): void {
    const loss = lossIn(ending);
    if (loss !== undefined && loss.message === this.#last) throw loss;
    this.#last = loss?.message;
  }
}
