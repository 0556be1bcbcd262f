import { jetstreamManager } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';

const { host, username, password } = new URL(process.env.NATS_URL ?? 'nats://localhost');
const connection = await connect({ servers: host, user: username, pass: password });
const { streams, consumers } = await jetstreamManager(connection);
await streams.add({
  name: 'orders',
  subjects: ['orders.>'],
  storage: 'file',
  num_replicas: 1, // 3 in a cluster
  retention: 'workqueue', // Keeps a message until its consumer acknowledges it.
  discard: 'new',
});
for (const partition of ['0', '1', '2', '3'])
  await consumers.add('orders', {
    durable_name: `orders-${partition}`,
    filter_subject: `orders.${partition}`,
    ack_policy: 'explicit',
    max_ack_pending: 1, // With more, later messages pass one that is redelivered.
    max_deliver: -1,
  });
await connection.close();
