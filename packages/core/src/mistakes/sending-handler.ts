import { callRecordOf } from '../handler/call-record.js';
import type { OutboxEvent } from '../events/event.js';
import { eventsIn } from '../handler/events-in.js';
import type { HandlerContext } from '../handler/handler-context.js';
import { keepingOrder } from '../handler/keeping-order.js';
import { REMOTE_CLEARING, type RemoteClearing } from '../handler/remote-clearing.js';
import { SENDS_EVENTS } from '../handler/replay-notes.js';
import { ownHandler } from './own-handler.js';

/** `ownHandler` for a webhook or relay. A replay learns of its events, because it cannot see in which order the destination applies them. */
export function sendingHandler<Input extends OutboxEvent | readonly OutboxEvent[]>(
  send: (input: Input, ctx: HandlerContext) => Promise<void>,
  clearing: RemoteClearing,
): typeof send {
  const handle: typeof send = (input, ctx) => {
    callRecordOf(ctx)?.replayNotes?.sent(eventsIn(input));
    return send(input, ctx);
  };
  return Object.assign(ownHandler(keepingOrder(handle)), {
    [SENDS_EVENTS]: true,
    [REMOTE_CLEARING]: clearing,
  });
}
