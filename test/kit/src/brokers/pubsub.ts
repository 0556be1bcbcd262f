import { PubSub, v1 } from '@google-cloud/pubsub';
import { startPubsub, type LocalBroker } from '@strandline/servers';
import { relayPubsub } from 'strandline';
import { uniqueName } from '../unique-name.js';
import type { Destination, Received, SelectiveDestination, TestBroker } from './test-broker.js';

interface Pulled {
  readonly ackId: string;
  readonly message: {
    readonly data?: string;
    readonly attributes: Record<string, string>;
    readonly orderingKey: string;
  };
}

export class PubsubBroker implements TestBroker {
  readonly factory = 'relayPubsub';
  readonly deduplicates = false;
  readonly isEmulator = true;
  readonly tooManyBytes = 10_000_001;
  readonly server: LocalBroker;

  static async start(): Promise<PubsubBroker> {
    return new PubsubBroker(await startPubsub());
  }

  private constructor(server: LocalBroker) {
    this.server = server;
  }

  /** The variables of a process that uses the emulator. */
  variables(url: string = this.server.url): Record<string, string> {
    return {
      PUBSUB_EMULATOR_HOST: new URL(url).host,
      PUBSUB_PROJECT_ID: 'test',
      METADATA_SERVER_DETECTION: 'none',
    };
  }

  /** Calls the REST API, which has no connection that a restart would affect. */
  async call<T>(method: string, resource: string, body: object = {}): Promise<T> {
    const response = await fetch(`${this.server.url}/v1/projects/test/${resource}`, {
      method,
      headers: { 'content-type': 'application/json', connection: 'close' },
      ...(method !== 'DELETE' && { body: JSON.stringify(body) }),
    });
    if (!response.ok) throw new Error(`${method} ${resource}: ${await response.text()}`);
    return (await response.json()) as T;
  }

  async destination(): Promise<Destination> {
    const name = uniqueName();
    const topic = `projects/test/topics/${name}`;
    const create = async (): Promise<void> => {
      await this.call('PUT', `topics/${name}`);
      await this.call('PUT', `subscriptions/${name}`, {
        topic,
        enableMessageOrdering: true,
        ackDeadlineSeconds: 600,
      });
    };
    await create();
    return {
      options: (endpoint = this.server.url) => ({ topic, endpoint }),
      init: (url) => ({ flags: ['--pubsub', topic], env: this.variables(url) }),
      receive: this.#consumer(`subscriptions/${name}`),
      create,
      remove: async () => {
        for (const kind of ['subscriptions', 'topics']) await this.call('DELETE', `${kind}/${name}`);
      },
    };
  }

  /** The emulator rejects no valid message, so the client sends a held one to a topic that does not exist. */
  async selectiveDestination(): Promise<SelectiveDestination> {
    const destination = await this.destination();
    let isHeld = true;
    function PublisherClient(config: never): object {
      const publisher = new v1.PublisherClient(config);
      const publish = publisher.publish.bind(publisher);
      return Object.assign(publisher, {
        publish(request: { topic: string; messages: Pulled['message'][] }, options: object) {
          const isRejected = isHeld && request.messages[0]?.attributes['eventType'] === 'held';
          return publish({ ...request, topic: request.topic + (isRejected ? '-missing' : '') }, options);
        },
      });
    }
    return {
      relay: relayPubsub({
        ...(destination.options() as { topic: string }),
        // oxlint-disable-next-line typescript/no-deprecated -- only the option keyFilename is deprecated
        client: { PubSub, v1: { PublisherClient } },
      }),
      receive: () => destination.receive(),
      accept: () => Promise.resolve(void (isHeld = false)),
    };
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.server[Symbol.asyncDispose]();
  }

  #consumer(subscription: string): Destination['receive'] {
    const received: Received[] = [];
    return async () => {
      for (;;) {
        const { receivedMessages: pulled = [] } = await this.call<{ receivedMessages?: Pulled[] }>(
          'POST',
          `${subscription}:pull`,
          { maxMessages: 1_000, returnImmediately: true },
        );
        if (pulled.length === 0) return received;
        for (const { message } of pulled)
          received.push({
            body: Buffer.from(message.data ?? '', 'base64'),
            headers: message.attributes,
            group: message.orderingKey,
          });
        await this.call('POST', `${subscription}:acknowledge`, { ackIds: pulled.map(({ ackId }) => ackId) });
      }
    };
  }
}
