import { setImmediate as turn } from 'node:timers/promises';
import { insertEvent } from '@strandline/outbox';
import { webhook } from 'strandline';

/** An event with a URL as its payload is posted there. For any other it writes a follow-up event. */
export default async function handle(input, ctx) {
  const [event] = [input].flat();
  await turn();
  if (typeof event.payload === 'string') {
    const send = webhook({ url: event.payload, secret: null });
    await send(event, ctx).finally(() => send.close());
  } else
    await insertEvent({ dialect: 'postgres', run: async () => undefined }, { key: event.key, type: 'next' });
}
