import { encryption } from '../shared/findings.js';
import { UNSAFE_TEXT } from '../shared/message.js';
import { loadPeer } from '../shared/peers.js';
import { connectWithin, ReconnectingPublisher, type Connect } from '../shared/reconnecting-publisher.js';
import { orderedRelay, type BrokerRelay } from '../shared/relay.js';
import { PubsubConnection } from './connection.js';
import { validate, type PubsubClient, type RelayPubsubOptions, type ValidOptions } from './options.js';
import { checkTopic, judgeEndpoint } from './topology.js';

/**
 * A handler that publishes each event to a Google Cloud Pub/Sub topic, with its key as the ordering key, and settles it when
 * Pub/Sub has accepted it.
 *
 * @throws BrokerError `BROKER_CONFIG`. The handler rejects with `BROKER_…`.
 */
export function relayPubsub(options: RelayPubsubOptions): BrokerRelay {
  const valid = validate(options);
  const { broker, timeout } = valid;
  return orderedRelay(valid, {
    name: 'relayPubsub',
    // Google serves 100 requests at a time on a connection. Further ones would spend their timeout in its queue.
    concurrency: 100,
    unsafe: UNSAFE_TEXT,
    createPublisher: () => new ReconnectingPublisher(broker, timeout, connector(valid)),
    diagnose: async () => {
      const connection = await connectWithin(broker, timeout, connector(valid));
      try {
        return [
          encryption(
            [connection.host],
            !connection.isEmulator,
            'Use an endpoint in googleapis.com, and unset PUBSUB_EMULATOR_HOST.',
          ),
          ...(await checkTopic(connection, valid.topic)),
          ...judgeEndpoint(connection),
        ];
      } finally {
        connection.close();
      }
    },
  });
}

function connector(options: ValidOptions): Connect<PubsubConnection> {
  const library = options.client ?? (loadPeer('relayPubsub', '@google-cloud/pubsub') as PubsubClient);
  return () => PubsubConnection.open(library, options);
}
