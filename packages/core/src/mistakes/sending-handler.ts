import { callRecordOf } from '../call-record.js';
import type { OutboxEvent } from '../event.js';
import { eventsIn } from '../events-in.js';
import type { HandlerContext } from '../handler-context.js';
import { keepingOrder } from '../keeping-order.js';
import { REMOTE_CLEARING, type RemoteClearing } from '../remote-clearing.js';
import { SENDS_EVENTS } from '../replay-notes.js';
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
