import amqplib from 'amqplib';

const connection = await amqplib.connect(process.env.RABBITMQ_URL ?? 'amqp://localhost');
const channel = await connection.createChannel();
await channel.assertExchange('orders', 'direct', { durable: true });
for (const partition of ['0', '1', '2', '3']) {
  await channel.assertQueue(`orders-${partition}`, {
    durable: true,
    arguments: {
      'x-queue-type': 'quorum',
      'x-single-active-consumer': true,
      // The default drops a message after 20 returns. Before 4.3, -1 sends it to the back.
      'x-delivery-limit': 1_000_000,
    },
  });
  await channel.bindQueue(`orders-${partition}`, 'orders', partition);
}
await connection.close();
