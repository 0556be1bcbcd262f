import { jetstream } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';
import { apply } from './effect.mjs';

const { host, username, password } = new URL(process.env.NATS_URL ?? 'nats://localhost');
const connection = await connect({ servers: host, user: username, pass: password });
await Promise.race((process.env.PARTITIONS ?? '0,1,2,3').split(',').map(consume));
process.exit(1); // The connection is lost for good.

async function consume(partition) {
  const consumer = await jetstream(connection).consumers.get('orders', `orders-${partition}`);
  for await (const message of await consumer.consume({ max_messages: 1 })) {
    const headers = [...message.headers].map(([name, [value]]) => [name, value]);
    try {
      await apply(Object.fromEntries(headers), message.data);
      message.ack();
    } catch (error) {
      console.error(error.message);
      message.nak(1_000); // The partition waits for this message.
    }
  }
}
