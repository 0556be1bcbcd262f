import { startRabbitmq, type RabbitmqServer } from '@strandline/servers';
import amqplib, { type Channel, type ConsumeMessage } from 'amqplib';
import { relayRabbitmq } from 'strandline';
import { uniqueName } from '../unique-name.js';
import { waitUntil } from '../wait-until.js';
import type { Destination, Received, SelectiveDestination, TestBroker } from './test-broker.js';

const MAX_MESSAGE_SIZE = 500_000;

export class RabbitmqBroker implements TestBroker {
  readonly factory = 'relayRabbitmq';
  readonly deduplicates = false;
  readonly isEmulator = false;
  readonly tooManyBytes = MAX_MESSAGE_SIZE + 1;
  readonly server: RabbitmqServer;

  static async start(): Promise<RabbitmqBroker> {
    return new RabbitmqBroker(await startRabbitmq({ settings: { max_message_size: MAX_MESSAGE_SIZE } }));
  }

  private constructor(server: RabbitmqServer) {
    this.server = server;
  }

  /** Each use has its own connection, so that none is affected by a restart. */
  async withChannel<T>(use: (channel: Channel) => Promise<T>): Promise<T> {
    const connection = await amqplib.connect(this.server.url, { noDelay: true });
    try {
      return await use(await connection.createChannel());
    } finally {
      await connection.close();
    }
  }

  /** A consistent-hash exchange, which takes any routing key, and quorum queues with a single active consumer. */
  async destination(): Promise<Destination> {
    const exchange = uniqueName();
    const queues = [`${exchange}-0`, `${exchange}-1`];
    const create = (): Promise<void> =>
      this.withChannel(async (channel) => {
        await channel.assertExchange(exchange, 'x-consistent-hash');
        for (const queue of queues) {
          await channel.assertQueue(queue, {
            arguments: { 'x-queue-type': 'quorum', 'x-single-active-consumer': true },
          });
          await channel.bindQueue(queue, exchange, '1');
        }
      });
    await create();
    return {
      options: (url = this.server.url) => ({ url, exchange, managementUrl: this.server.managementUrl }),
      init: (url) => ({ flags: ['--rabbitmq', url, '--exchange', exchange], env: {} }),
      receive: this.consumer(queues),
      create,
      remove: async () => {
        await this.withChannel((channel) => channel.deleteExchange(exchange));
      },
    };
  }

  async selectiveDestination(): Promise<SelectiveDestination> {
    const name = uniqueName();
    const bind = (type: string): Promise<void> =>
      this.withChannel(async (channel) => {
        await channel.assertExchange(name, 'direct');
        await channel.assertQueue(name);
        await channel.bindQueue(name, name, type);
      });
    await bind('ok');
    return {
      relay: relayRabbitmq({ client: amqplib, url: this.server.url, exchange: name, routingKey: '${type}' }),
      receive: this.consumer([name]),
      accept: () => bind('held'),
    };
  }

  consumer(queues: readonly string[]): Destination['receive'] {
    const received: Received[] = [];
    const drain = async (channel: Channel, queue: string): Promise<void> => {
      const { messageCount } = await channel.checkQueue(queue);
      const messages: ConsumeMessage[] = [];
      if (messageCount === 0) return;
      await channel.prefetch(1_000);
      const { consumerTag } = await channel.consume(queue, (message) => {
        // Later messages return to the queue when the channel closes.
        if (message === null || messages.length === messageCount) return;
        messages.push(message);
        channel.ack(message);
      });
      await waitUntil('the queue is read', () => messages.length === messageCount, {
        progress: () => messages.length,
      });
      await channel.cancel(consumerTag);
      for (const { content, properties, fields } of messages)
        received.push({ body: content, headers: properties.headers ?? {}, group: fields.routingKey });
    };
    return () =>
      this.withChannel(async (channel) => {
        for (const queue of queues) await drain(channel, queue);
        return received;
      });
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.server[Symbol.asyncDispose]();
  }
}
