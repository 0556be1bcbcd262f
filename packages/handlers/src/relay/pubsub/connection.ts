import type * as Google from '@google-cloud/pubsub';
import { unavailable } from '../shared/errors.js';
import type { Message } from '../shared/message.js';
import type { Connection } from '../shared/reconnecting-publisher.js';
import { entryOf } from './entry.js';
import { noCredentials, pubsubError } from './failures.js';
import type { PubsubClient, ValidOptions } from './options.js';

export type Subscription = Google.protos.google.pubsub.v1.ISubscription;

/** A new connection must not inherit the socket of the one that it replaces, nor wait gRPC's two minutes to reconnect. */
const GRPC = { 'grpc.use_local_subchannel_pool': 1, 'grpc.max_reconnect_backoff_ms': 2_000 };

/**
 * A gRPC channel to Pub/Sub, through the library's generated client. Its `Topic` would retry for minutes after the pipeline has given
 * a message up, block a key after an error, and replace the text `{{projectId}}` in attributes. Nor could it fill requests: all
 * messages of one must have the same ordering key.
 */
export class PubsubConnection implements Connection {
  readonly host: string;
  readonly isEmulator: boolean;
  isOpen = true;
  readonly #options: ValidOptions;
  readonly #publisher: Google.v1.PublisherClient;
  readonly #createSubscriber: () => Google.v1.SubscriberClient;

  /** Loads the credentials. The first request connects. @throws BrokerError `BROKER_PRIVILEGE` */
  static async open(library: PubsubClient, options: ValidOptions): Promise<PubsubConnection> {
    try {
      const connection = new PubsubConnection(library as typeof Google, options);
      // Left to a request, its failure would be an unhandled rejection, which ends the process.
      await connection.#publisher.initialize();
      return connection;
    } catch (error) {
      throw noCredentials(error);
    }
  }

  // oxlint-disable-next-line typescript/no-deprecated -- only the option keyFilename is deprecated
  private constructor({ PubSub, v1 }: typeof Google, options: ValidOptions) {
    const { topic, endpoint, connection } = options;
    // It opens nothing, and applies the library's rules for endpoints and emulators.
    const { options: settings, isEmulator } = new PubSub({
      ...GRPC,
      projectId: topic.split('/')[1] ?? '',
      ...connection,
      ...(endpoint !== undefined && { apiEndpoint: endpoint }),
    });
    // To learn its domain, the client would look for credentials and a metadata server, which an emulator does not need.
    const config = {
      ...(isEmulator && { clientOptions: { universeDomain: 'googleapis.com' } }),
      ...settings,
    };
    this.host = settings.servicePath ?? 'pubsub.googleapis.com';
    this.isEmulator = isEmulator;
    this.#options = options;
    this.#publisher = new v1.PublisherClient(config);
    this.#createSubscriber = () => new v1.SubscriberClient(config);
  }

  send(message: Message): Promise<void> {
    const { topic, broker, timeout } = this.#options;
    // The pipeline does the retries. The publisher's own timer comes first, because it also detects a dead connection.
    const call = { retry: null, isBundling: false, timeout: 2 * timeout };
    return this.#publisher.publish({ topic, messages: [entryOf(message)] }, call).then(([{ messageIds }]) => {
      if (messageIds?.length !== 1) throw unavailable(broker, 'its response does not mention the message');
    }, this.#fail);
  }

  /** Whether the topic keeps messages that no subscription takes, and the names of its subscriptions. */
  async describeTopic(): Promise<{ readonly retains: boolean; readonly names: readonly string[] }> {
    const { topic, timeout } = this.#options;
    const [{ messageRetentionDuration }] = await this.#publisher
      .getTopic({ topic }, { retry: null, timeout })
      .catch(this.#fail);
    const [names] = await this.#publisher
      .listTopicSubscriptions({ topic }, { retry: null, timeout })
      .catch(this.#fail);
    return { retains: Boolean(messageRetentionDuration), names };
  }

  /** Null for one that cannot be read, as in another project. */
  async subscriptions(names: readonly string[]): Promise<(Subscription | null)[]> {
    const subscriber = this.#createSubscriber();
    await subscriber.initialize().catch(this.#fail);
    const results = await Promise.allSettled(
      names.map((subscription) =>
        subscriber.getSubscription({ subscription }, { retry: null, timeout: this.#options.timeout }),
      ),
    );
    await subscriber.close();
    return results.map((result) => (result.status === 'fulfilled' ? result.value[0] : null));
  }

  close(): void {
    this.isOpen = false;
    this.#publisher.close().catch(() => undefined);
  }

  readonly #fail = (error: unknown): never => {
    throw pubsubError(this.#options.broker, error);
  };
}
