import { PubSub, v1 } from '@google-cloud/pubsub';
import { apply } from './effect.mjs';

const client = new v1.SubscriberClient(await new PubSub().getClientConfig());
const subscription = process.env.PUBSUB_SUBSCRIPTION;
for (;;) {
  try {
    const [{ receivedMessages }] = await client.pull({ subscription, maxMessages: 1 });
    for (const { ackId, message } of receivedMessages) {
      const headers = message.attributes;
      for (const name of ['key', 'eventType', 'idempotencyKey', 'headers'])
        for (let part = 0; `${name}.${part}` in headers; part += 1)
          headers[name] = (headers[name] ?? '') + headers[`${name}.${part}`];
      await apply(headers, message.data);
      await client.acknowledge({ subscription, ackIds: [ackId] });
    }
  } catch (error) {
    console.error(error.message); // Its key waits until it returns, at the acknowledgement deadline.
    await new Promise((resolve) => setTimeout(resolve, 1_000));
  }
}
