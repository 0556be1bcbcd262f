import { callRecordOf } from './call-record.js';
import { DeferError } from './deferral.js';
import type { OutboxEvent } from '../events/event.js';
import { eventsIn } from './events-in.js';
import type { BatchContext, HandlerContext } from './handler-context.js';

/**
 * Wraps each of Strandline's own handlers, so that it applies no event behind a reported failure of its key.
 *
 * A handler that reports event 2 with `ctx.fail` returns as if it had succeeded. Its caller, such as a loop in the user's
 * handler, then passes on events 3 and 4, and the key would see 1, 3, 4, 2. Only the call's record knows of every report.
 *
 * Such an event is deferred, and never dropped in silence: the caller may be an inbox, which would record it as applied. The
 * failed event itself is let through, because the user's handler may send it elsewhere as an alert.
 */
export function keepingOrder<Input extends OutboxEvent | readonly OutboxEvent[]>(
  handle: (input: Input, ctx: HandlerContext) => Promise<void>,
): (input: Input, ctx: HandlerContext) => Promise<void> {
  return (input, ctx: HandlerContext & Partial<BatchContext>) => {
    const record = callRecordOf(ctx);
    if (record?.hasFailures !== true) return handle(input, ctx);
    if ('key' in input)
      return record.isBehindFailure?.(input) === true ? Promise.reject(BEHIND) : handle(input, ctx);
    const rest: OutboxEvent[] = [];
    for (const event of eventsIn(input))
      if (record.isBehindFailure?.(event) === true) ctx.fail?.(event, BEHIND);
      else rest.push(event);
    return handle(rest as readonly OutboxEvent[] as Input, ctx);
  };
}

const BEHIND = new DeferError(0);
