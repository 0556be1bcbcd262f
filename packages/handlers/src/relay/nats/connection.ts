import type { ConsumerConfig, JetStreamClient, StreamConfig } from '@nats-io/jetstream';
import type { MsgHdrs, NatsConnection as Client } from '@nats-io/transport-node';
import { addressOf } from '../shared/address.js';
import type { Message } from '../shared/message.js';
import { loginOf } from '../shared/options.js';
import type { Connection } from '../shared/reconnecting-publisher.js';
import { hasNoResponders, natsError, noLeader, noLeaderOrStream, noStream } from './failures.js';
import { SUBJECT, type NatsClient, type ValidOptions } from './options.js';
import { Requests, type StreamPublisher } from './requests.js';

export type Stream = StreamConfig & { readonly consumers: number };

/** A connection that publishes to JetStream. */
export class NatsConnection implements Connection {
  readonly causeOfSilence = 'the stream has no leader, or the connection is dead';
  readonly #options: ValidOptions;
  readonly #library: NatsClient;
  readonly #client: Client;
  readonly #jetstream: JetStreamClient;
  readonly #publisher: StreamPublisher;
  #isClosed = false;

  /** @throws BrokerError */
  static async open(library: NatsClient, options: ValidOptions): Promise<NatsConnection> {
    try {
      return new NatsConnection(
        library,
        options,
        (await library.connect(connectOptions(library, options) as never)) as Client,
      );
    } catch (error) {
      throw natsError(options.broker, error);
    }
  }

  private constructor(library: NatsClient, options: ValidOptions, client: Client) {
    this.#options = options;
    this.#library = library;
    this.#client = client;
    this.#jetstream = library.jetstream(client as never) as JetStreamClient;
    const prefix = options.connection?.['inboxPrefix'];
    // A client that the user passes may wrap `publish`, as for tracing.
    this.#publisher =
      options.client === undefined
        ? new Requests(client, typeof prefix === 'string' && prefix !== '' ? prefix : '_INBOX')
        : this.#jetstream;
  }

  get isOpen(): boolean {
    return !this.#isClosed && !this.#client.isClosed();
  }

  get isEncrypted(): boolean {
    const { tls_required: isRequired = false, tls_available: isAvailable = false } = this.#client.info ?? {};
    return isRequired || (isAvailable && this.#options.connection?.['tls'] !== null);
  }

  send({ event, id, headers: fields, body }: Message): Promise<void> {
    const { broker, subject, partitions, timeout } = this.#options;
    const address = addressOf(event, subject, SUBJECT, partitions);
    const headers = this.#library.headers() as MsgHdrs;
    for (const name in fields) headers.append(name, fields[name] ?? '');
    // A stream deduplicates across its subjects, and a handler may relay one event to several of them.
    const msgID = `${id}:${address}`;
    // The publisher's own timer comes first, because it also detects a dead connection.
    return this.#publisher.publish(address, body ?? '', { msgID, headers, timeout: 2 * timeout }).then(
      ({ seq = 0 }) => {
        // Any subscriber can reply. A cluster also reports a duplicate with 0 while the original is not yet stored.
        if (!(seq > 0)) throw noStream(broker);
      },
      async (error: unknown) => {
        throw hasNoResponders(error) ? await this.#whyUnheard(address) : natsError(broker, error);
      },
    );
  }

  /** The streams whose subjects overlap this one, which may have wildcards. */
  async streams(subject: string): Promise<Stream[]> {
    try {
      const manager = await this.#jetstream.jetstreamManager(false);
      const streams = await manager.streams.list(subject).next();
      return streams.map(({ config, state }) => ({ ...config, consumers: state.consumer_count }));
    } catch (error) {
      throw natsError(this.#options.broker, error);
    }
  }

  /** The durable consumers of a stream. The others, such as that of a tool that watches, come and go. */
  async consumers(stream: string): Promise<ConsumerConfig[]> {
    try {
      const manager = await this.#jetstream.jetstreamManager(false);
      const durable: ConsumerConfig[] = [];
      for await (const { config } of manager.consumers.list(stream))
        if (config.durable_name !== undefined) durable.push(config);
      return durable;
    } catch (error) {
      throw natsError(this.#options.broker, error);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#client.close().catch(() => undefined);
  }

  /** Only a stream's leader listens on its subjects, so a stream without one looks like no stream. */
  async #whyUnheard(subject: string): Promise<Error> {
    const { broker } = this.#options;
    try {
      const manager = await this.#jetstream.jetstreamManager(false);
      const [stream] = await manager.streams.names(subject).next();
      return stream === undefined ? noStream(broker) : noLeader(broker, stream);
    } catch {
      return noLeaderOrStream(broker);
    }
  }
}

function connectOptions(
  library: NatsClient,
  { servers, credentials, connection, timeout }: ValidOptions,
): object {
  const { user = '', pass = '' } = servers[0] === undefined ? {} : loginOf(servers[0]);
  return {
    name: 'strandline',
    servers: servers.map(({ host }) => host),
    // The client tries the servers in turn, so one that is silent must leave time for the others.
    timeout: Math.ceil(timeout / servers.length),
    // Capturing a stack for each request takes longer than the request.
    noAsyncTraces: true,
    ...(user !== '' && (pass === '' ? { token: user } : { user, pass })),
    ...(credentials !== undefined && {
      authenticator: library.credsAuthenticator?.(Buffer.from(credentials)),
    }),
    ...(servers.some(({ protocol }) => protocol === 'tls:') && { tls: {} }),
    ...connection,
    reconnect: false,
  };
}
