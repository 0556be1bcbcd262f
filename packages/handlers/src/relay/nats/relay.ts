import { encryption, pass } from '../shared/findings.js';
import { UNSAFE_ASCII } from '../shared/message.js';
import { loadPeer } from '../shared/peers.js';
import { connectWithin, ReconnectingPublisher, type Connect } from '../shared/reconnecting-publisher.js';
import { orderedRelay, type BrokerRelay } from '../shared/relay.js';
import { NatsConnection } from './connection.js';
import { validate, type NatsClient, type RelayNatsOptions, type ValidOptions } from './options.js';
import { checkStreams } from './streams.js';

/**
 * A handler that publishes each event to NATS JetStream, and settles it when a stream has acknowledged it.
 *
 * @throws BrokerError `BROKER_CONFIG`. The handler rejects with `BROKER_…`.
 */
export function relayNats(options: RelayNatsOptions): BrokerRelay {
  const valid = validate(options);
  const { broker, timeout } = valid;
  return orderedRelay(valid, {
    name: 'relayNats',
    concurrency: 1_000,
    unsafe: UNSAFE_ASCII,
    createPublisher: () => new ReconnectingPublisher(broker, timeout, connector(valid)),
    diagnose: async () => {
      const connection = await connectWithin(broker, timeout, connector(valid));
      const hosts = valid.servers.map(({ hostname }) => hostname);
      try {
        return [
          pass('reachable', `${broker} accepts the login; the permission to publish was not tried`),
          encryption(hosts, connection.isEncrypted, 'Configure TLS on the servers, and use tls:// URLs.'),
          ...(await checkStreams(connection, valid)),
        ];
      } finally {
        connection.close();
      }
    },
  });
}

function connector(options: ValidOptions): Connect<NatsConnection> {
  const load = (name: string): object => loadPeer('relayNats', name) as object;
  const library =
    options.client ?? ({ ...load('@nats-io/transport-node'), ...load('@nats-io/jetstream') } as NatsClient);
  return () => NatsConnection.open(library, options);
}
