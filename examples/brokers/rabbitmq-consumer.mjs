import { setTimeout as sleep } from 'node:timers/promises';
import amqplib from 'amqplib';
import { apply } from './effect.mjs';

const connection = await amqplib.connect(process.env.RABBITMQ_URL ?? 'amqp://localhost', { noDelay: true });
const channel = await connection.createChannel();
channel.on('close', () => process.exit(1));
await channel.prefetch(1); // For each queue
for (const partition of (process.env.PARTITIONS ?? '0,1,2,3').split(','))
  await channel.consume(`orders-${partition}`, handle);

async function handle(message) {
  if (message === null) process.exit(1); // The queue is gone.
  // Retries happen here, because each return to the queue would count against its delivery limit.
  for (;;) {
    try {
      await apply(message.properties.headers, message.content);
      break;
    } catch (error) {
      console.error(error.message);
      await sleep(1_000);
    }
  }
  channel.ack(message);
}
