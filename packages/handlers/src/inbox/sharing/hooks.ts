import {
  warning,
  withoutBoundValues,
  withoutCredentials,
  withoutEventText,
  type HandlerContext,
  type OutboxEvent,
} from '@strandline/core';
import { messageOf } from '@strandline/sql';
import type { Method } from '../common/before-call.js';

const FAILED =
  "A hook that the effect has added for after the commit has failed. The event's later hooks are skipped.";
const BY_HAND = 'Correct the hook. It does not run again, so do its work for this event by hand.';

/** Wraps the hooks of one event. As in a transaction of its own, one that throws skips that event's later hooks, and no others. */
export function confining(event: OutboxEvent, ctx: HandlerContext): (hook: Method) => Method {
  let hasFailed = false;
  return (hook) =>
    async function (this: unknown, ...args) {
      try {
        if (!hasFailed) await hook.apply(this, args);
      } catch (error) {
        hasFailed = true;
        const reason = withoutCredentials(withoutBoundValues(messageOf(withoutEventText(error, [event]))));
        ctx.log.warn({ reason, ...warning('INBOX_COMMIT', BY_HAND) }, FAILED);
      }
    };
}
