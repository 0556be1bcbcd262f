import { randomUUID } from 'node:crypto';
import type { ConsumerConfig, JetStreamClient, StreamConfig } from '@nats-io/jetstream';
import type { MsgHdrs, NatsConnection as Client } from '@nats-io/transport-node';
import { addressOf } from '../shared/address.js';
import { tooLarge, unavailable } from '../shared/errors.js';
import type { Message } from '../shared/message.js';
import { loginOf } from '../shared/options.js';
import type { Connection } from '../shared/reconnecting-publisher.js';
import {
  hasNoResponders,
  isOutOfBytes,
  natsError,
  noLeader,
  noLeaderOrStream,
  noStream,
} from './failures.js';
import { SUBJECT, type NatsClient, type ValidOptions } from './options.js';
import { Requests, type StreamPublisher } from './requests.js';
import { covers } from './subjects.js';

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
  /** One request serves all the messages that a full stream rejects meanwhile. */
  #listing: Promise<Stream[]> | null = null;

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

  send(message: Message): Promise<void> {
    const address = addressOf(message.event, this.#options.subject, SUBJECT, this.#options.partitions);
    // A stream deduplicates across its subjects, and a handler may relay one event to several of them.
    return this.#publish(message, address, `${message.id}:${address}`);
  }

  #publish(message: Message, address: string, msgID: string, isRenamed = false): Promise<void> {
    const { broker, timeout } = this.#options;
    const { headers: fields, body } = message;
    const headers = this.#library.headers() as MsgHdrs;
    for (const name in fields) headers.append(name, fields[name] ?? '');
    // The publisher's own timer comes first, because it also detects a dead connection.
    return this.#publisher.publish(address, body ?? '', { msgID, headers, timeout: 2 * timeout }).then(
      ({ seq = 0, duplicate = false }) => {
        if (seq > 0) return undefined;
        // Any subscriber can reply.
        if (!duplicate) throw noStream(broker);
        if (isRenamed) throw unavailable(broker, 'it reports a duplicate that it has not stored');
        // A 2.10 cluster remembers the id of a message that it has rejected, for the whole duplicate window. It gives the same answer
        // while the original is still being replicated. The copy then follows that, and precedes the key's next event.
        return this.#publish(message, address, `${msgID}:${randomUUID()}`, true);
      },
      async (error: unknown) => {
        if (hasNoResponders(error)) throw await this.#whyUnheard(address);
        if (isOutOfBytes(error) && (await this.#neverFits(address, storedBytes(message, address, msgID))))
          throw tooLarge("the whole stream's max_bytes", "Raise the stream's limit");
        throw natsError(broker, error);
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

  /** An empty stream gives a message that is larger than its limit the same answer as a full one. False if that limit is unknown. */
  async #neverFits(subject: string, bytes: number): Promise<boolean> {
    this.#listing ??= this.streams('>').finally(() => (this.#listing = null));
    return (await this.#listing.catch(() => [])).some(
      ({ subjects, max_bytes: limit }) =>
        limit > 0 && bytes >= limit && subjects.some((own) => covers(own, subject)),
    );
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

/** The size that counts against the limit of a file stream, whose records have 34 bytes of their own. */
function storedBytes({ headers, body }: Message, subject: string, id: string): number {
  const lines = Object.entries({ ...headers, 'Nats-Msg-Id': id }).map((header) => header.join(': '));
  return (
    34 +
    Buffer.byteLength(subject + ['NATS/1.0', ...lines, '', ''].join('\r\n')) +
    Buffer.byteLength(body ?? '')
  );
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
