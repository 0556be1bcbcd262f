import { jetstream, jetstreamManager, type JetStreamManager } from '@nats-io/jetstream';
import { connect, headers, type NatsConnection } from '@nats-io/transport-node';
import { startNats, type LocalBroker } from '@strandline/servers';
import { relayNats } from 'strandline';
import { uniqueName } from '../unique-name.js';
import type { Destination, Received, SelectiveDestination, TestBroker } from './test-broker.js';

export class NatsBroker implements TestBroker {
  readonly factory = 'relayNats';
  readonly deduplicates = true;
  readonly isEmulator = false;
  readonly tooManyBytes = 1024 * 1024;
  readonly server: LocalBroker;

  static async start(settings?: string): Promise<NatsBroker> {
    return new NatsBroker(await startNats(settings));
  }

  private constructor(server: LocalBroker) {
    this.server = server;
  }

  /** Each use has its own connection, so that none is affected by a restart. */
  async withManager<T>(
    use: (manager: JetStreamManager, connection: NatsConnection) => Promise<T>,
  ): Promise<T> {
    const { host, username, password } = new URL(this.server.url);
    const connection = await connect({ servers: host, user: username, pass: password, reconnect: false });
    try {
      return await use(await jetstreamManager(connection, { timeout: 20_000 }), connection);
    } finally {
      await connection.close();
    }
  }

  async destination(): Promise<Destination> {
    const name = uniqueName();
    const subject = `${name}.\${key}`;
    const create = async (): Promise<void> => {
      await this.withManager(({ streams }) => streams.add({ name, subjects: [`${name}.*`] }));
    };
    await create();
    return {
      options: (url = this.server.url) => ({ url, subject }),
      init: (url) => ({ flags: ['--nats', url, '--subject', subject], env: {} }),
      receive: this.#consumer(name),
      create,
      remove: async () => {
        await this.withManager(({ streams }) => streams.delete(name));
      },
    };
  }

  async selectiveDestination(): Promise<SelectiveDestination> {
    const name = uniqueName();
    await this.withManager(({ streams }) => streams.add({ name, subjects: [`${name}.ok.*`] }));
    const client = { connect, headers, jetstream };
    return {
      relay: relayNats({ client, url: this.server.url, subject: `${name}.\${type}.\${key}` }),
      receive: this.#consumer(name),
      accept: async () => {
        await this.withManager(({ streams }) => streams.update(name, { subjects: [`${name}.>`] }));
      },
    };
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.server[Symbol.asyncDispose]();
  }

  #consumer(stream: string): Destination['receive'] {
    const received: Received[] = [];
    return () =>
      this.withManager(async (manager) => {
        const { messages: stored } = (await manager.streams.info(stream)).state;
        if (stored === received.length) return received;
        const consumer = await manager
          .jetstream()
          .consumers.get(stream, { opt_start_seq: received.length + 1 });
        for await (const message of await consumer.consume({ max_messages: 1_000 })) {
          const fields = [...(message.headers ?? [])].map(([name, values]) => [name, values.join()] as const);
          received.push({
            body: Buffer.from(message.data),
            headers: Object.fromEntries(fields),
            group: message.subject,
          });
          if (received.length === stored) break;
        }
        return received;
      });
  }
}
