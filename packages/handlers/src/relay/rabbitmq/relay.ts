import { withBrokerDeadline } from '../shared/errors.js';
import { encryption, pass } from '../shared/findings.js';
import { UNSAFE_TEXT } from '../shared/message.js';
import { loadPeer } from '../shared/peers.js';
import { connectWithin, ReconnectingPublisher, type Connect } from '../shared/reconnecting-publisher.js';
import { orderedRelay, type BrokerRelay } from '../shared/relay.js';
import { RabbitmqConnection } from './connection.js';
import { validate, type RabbitmqClient, type RelayRabbitmqOptions, type ValidOptions } from './options.js';
import { checkTopology } from './topology.js';

/**
 * A handler that publishes each event to RabbitMQ as a persistent message, and settles it when the broker has routed it to
 * a queue and confirmed it.
 *
 * @throws BrokerError `BROKER_CONFIG`. The handler rejects with `BROKER_…`.
 */
export function relayRabbitmq(options: RelayRabbitmqOptions): BrokerRelay {
  const valid = validate(options);
  const { broker, timeout } = valid;
  return orderedRelay(valid, {
    name: 'relayRabbitmq',
    concurrency: 1_000,
    unsafe: UNSAFE_TEXT,
    createPublisher: () => new ReconnectingPublisher(broker, timeout, connector(valid)),
    diagnose: async (signal) => {
      const connection = await connectWithin(broker, timeout, connector(valid));
      try {
        await withBrokerDeadline(broker, timeout, () => connection.checkDestination());
      } finally {
        connection.close();
      }
      const { hostname, protocol } = new URL(valid.url);
      return [
        pass('reachable', `${broker} accepts the login; the permission to publish was not tried`),
        encryption([hostname], protocol === 'amqps:', 'Use an amqps:// URL.'),
        pass('destination', `${valid.queue ?? valid.exchange} exists`),
        ...(await checkTopology(valid, signal)),
      ];
    },
  });
}

function connector(options: ValidOptions): Connect<RabbitmqConnection> {
  const client = options.client ?? (loadPeer('relayRabbitmq', 'amqplib') as RabbitmqClient);
  let last: RabbitmqConnection | null = null;
  return (signal) => {
    last = new RabbitmqConnection(options, last);
    return last.open(client, signal);
  };
}
