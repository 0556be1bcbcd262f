import type { JetStreamClient, StreamConfig } from '@nats-io/jetstream';
import type { MsgHdrs, NatsConnection as Client } from '@nats-io/transport-node';
import { addressOf } from '../shared/address.js';
import type { Message } from '../shared/message.js';
import { loginOf } from '../shared/options.js';
import type { Connection } from '../shared/reconnecting-publisher.js';
import { natsError, noStream } from './failures.js';
import { SUBJECT, type NatsClient, type ValidOptions } from './options.js';

export type Stream = Pick<
  StreamConfig,
  'name' | 'storage' | 'retention' | 'num_replicas' | 'no_ack' | 'sealed'
> & {
  readonly consumers: number;
};

/** A connection that publishes to JetStream. */
export class NatsConnection implements Connection {
  readonly #options: ValidOptions;
  readonly #library: NatsClient;
  readonly #client: Client;
  readonly #jetstream: JetStreamClient;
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
  }

  get isOpen(): boolean {
    return !this.#isClosed && !this.#client.isClosed();
  }

  get isEncrypted(): boolean {
    const { tls_required: isRequired = false, tls_available: isAvailable = false } = this.#client.info ?? {};
    return isRequired || (isAvailable && this.#options.connection?.['tls'] !== null);
  }

  send({ event, id, headers: fields, body }: Message): Promise<void> {
    const { broker, subject, timeout } = this.#options;
    const address = addressOf(event, subject, SUBJECT);
    const headers = this.#library.headers() as MsgHdrs;
    for (const name in fields) headers.append(name, fields[name] ?? '');
    // A stream deduplicates across its subjects, and a handler may relay one event to several of them.
    const msgID = `${id}:${address}`;
    // The publisher's own timer comes first, because it also detects a dead connection.
    return this.#jetstream.publish(address, body ?? '', { msgID, headers, timeout: 2 * timeout }).then(
      ({ seq }) => {
        // Any subscriber can reply. A cluster also reports a duplicate with 0 while the original is not yet stored.
        if (!(seq > 0)) throw noStream(broker);
      },
      (error: unknown) => {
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

  close(): void {
    this.#isClosed = true;
    this.#client.close().catch(() => undefined);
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
