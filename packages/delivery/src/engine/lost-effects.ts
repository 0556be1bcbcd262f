import { causesOf, OwnershipLostError, readThrown } from '@strandline/core';
import { BatchCallContext } from './batch-context.js';
import type { CallContext } from './handler-context.js';
import { inboxRefusalIn } from './inbox-refusal.js';
import type { SessionContext } from './session-context.js';

/** Whether an inbox has found that earlier effects may be gone. By its code, because an error from a thread is a copy. */
export function reportsLostEffects(error: unknown): boolean {
  if (error === undefined) return false;
  // A handler may wrap the error of its inbox.
  return [error, ...causesOf(error)].some((one) => readThrown(one).code === 'INBOX_SERVER_CHANGED');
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
      'The database of the inbox has failed over or restarted, so the session begins again.',
      { cause },
    ),
  );
  return true;
}
