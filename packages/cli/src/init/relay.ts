import type * as Relays from '@strandline/handlers/relay';
import { SetupError } from '@strandline/source-kit/setup';
import type { Asker } from './asker.js';
import { shownUrl } from './connection-url.js';
import type { InitOptions } from './options.js';

/** By the name of its flag. */
export const BROKERS = {
  sqs: {
    label: 'an SQS FIFO queue',
    factory: 'relaySqs',
    option: 'queueUrl',
    variable: 'SQS_QUEUE_URL',
    example: 'https://sqs.eu-west-1.amazonaws.com/123456789012/orders.fifo',
    comment:
      'The key is the message group. The AWS SDK finds the credentials, as in AWS_ACCESS_KEY_ID or a role.',
  },
  sns: {
    label: 'an SNS FIFO topic',
    factory: 'relaySns',
    option: 'topicArn',
    variable: 'SNS_TOPIC_ARN',
    example: 'arn:aws:sns:eu-west-1:123456789012:orders.fifo',
    comment:
      'The key is the message group. The AWS SDK finds the credentials, as in AWS_ACCESS_KEY_ID or a role.',
  },
  rabbitmq: {
    label: 'RabbitMQ',
    factory: 'relayRabbitmq',
    option: 'url',
    variable: 'RABBITMQ_URL',
    example: 'amqp://user:password@host:5672',
    comment: 'An event settles when a queue has it. The relay declares no exchange, queue or binding.',
  },
  nats: {
    label: 'NATS JetStream',
    factory: 'relayNats',
    option: 'url',
    variable: 'NATS_URL',
    example: 'nats://host:4222',
    comment: 'An event settles when a stream has it. The relay does not create the stream.',
  },
  pubsub: {
    label: 'a Google Pub/Sub topic',
    factory: 'relayPubsub',
    option: 'topic',
    variable: 'PUBSUB_TOPIC',
    example: 'projects/shop/topics/orders',
    comment:
      "Pub/Sub keeps a key's order within one region. Add yours, as in endpoint: 'europe-west1-pubsub.googleapis.com:443'.",
  },
} as const;

export type BrokerName = keyof typeof BROKERS;

export const BROKER_NAMES = Object.keys(BROKERS) as readonly BrokerName[];

/** The number that the topologies in docs/guides/brokers.md have. */
const PARTITIONS = 4;

/** The options that flags or answers give. */
type Names = Readonly<Record<string, string>>;

/** The relay of a generated config. */
export interface RelayChoice {
  readonly broker: BrokerName;
  /** The URL, ARN or topic, which the config reads from the broker's variable. */
  readonly address: string;
  /** The options that the config has as literals. */
  readonly options: Readonly<Record<string, string | number | boolean>>;
  /** The arguments of `npm install`. */
  readonly packages: string;
}

/** Throws `SETUP_CHOICE` for a flag that belongs to another broker. */
export function checkRelayFlags(options: InitOptions): void {
  const owners = { exchange: 'rabbitmq', queue: 'rabbitmq', subject: 'nats' } as const;
  for (const [flag, broker] of Object.entries(owners))
    if (options[flag as keyof typeof owners] !== undefined && options[broker] === undefined)
      throw new SetupError(
        'SETUP_CHOICE',
        `--${flag} needs --${broker}.`,
        `Add --${broker} ${BROKERS[broker].example}.`,
      );
}

/**
 * Completes the relay's options, and validates them before anything is written. Throws `SETUP_CHOICE`.
 *
 * @param pipeline its name, from which the default exchange and subject are derived
 */
export async function decideRelay(
  broker: BrokerName,
  flags: InitOptions,
  pipeline: string,
  asker: Asker | null,
): Promise<RelayChoice> {
  const { factory, option, example } = BROKERS[broker];
  const relays = await import('@strandline/handlers/relay');
  const problemOf = (address: string, names: Names): string | null => {
    try {
      relays[factory]({ [option]: address, ...completed(broker, names) } as never);
      return null;
    } catch (error) {
      const { message, remedy } = error as Relays.BrokerError;
      return message.slice(0, -remedy.length).trim();
    }
  };
  let options = optionsOf(broker, flags, pipeline);
  let address = flags[broker];
  if (address === undefined) {
    address =
      (await asker?.text(`Address, such as ${example}`, { check: (text) => problemOf(text, options) })) ?? '';
    for (const [name, initial] of Object.entries(options)) {
      const check = (text: string): string | null => problemOf(address ?? '', { [name]: text });
      options = { [name]: (await asker?.text(`The ${name} to publish to`, { initial, check })) ?? initial };
    }
  }
  const problem = problemOf(address, options);
  if (problem !== null)
    throw new SetupError('SETUP_CHOICE', problem, `Correct the flags, as in --${broker} ${example}.`);
  return { broker, address, options: completed(broker, options), packages: relays.CLIENT_PACKAGES[factory] };
}

function optionsOf(broker: BrokerName, { exchange, queue, subject }: InitOptions, pipeline: string): Names {
  if (broker === 'nats') return { subject: subject ?? `${pipeline}.\${partition}` };
  if (broker === 'rabbitmq') return queue === undefined ? { exchange: exchange ?? pipeline } : { queue };
  return {};
}

function completed(broker: BrokerName, names: Names): RelayChoice['options'] {
  if (broker === 'sns') return { escapeQuotes: true };
  const isPartitioned = 'exchange' in names || names['subject']?.includes('${partition}') === true;
  return isPartitioned ? { ...names, partitions: PARTITIONS } : names;
}

/** What the user must create on the broker for a partitioned relay. Null for any other. */
export function expectedTopology({ options }: RelayChoice): string | null {
  const { exchange, subject, partitions } = options;
  if (typeof partitions !== 'number') return null;
  const last = String(partitions - 1);
  const filter = (partition: string): string =>
    String(subject)
      .replaceAll('${partition}', partition)
      .replace(/[^.]*\$\{type\}.*/, '>')
      .replaceAll(/[^.]*\$\{key\}[^.]*/g, '*');
  const topology =
    exchange === undefined
      ? `one stream, and a consumer for each of the subjects ${filter('0')} to ${filter(last)}`
      : `the direct exchange ${String(exchange)}, and a queue for each of the routing keys 0 to ${last}`;
  return `The relay expects ${topology}. See docs/guides/brokers.md.`;
}

/** The address with placeholders for its secrets. The user of a NATS URL can be a token. */
export function shownAddress({ broker, address }: RelayChoice): string {
  if (broker === 'sns' || broker === 'pubsub') return address;
  return broker === 'nats' ? address.replaceAll(/\/\/[^/]*@/g, '//<login>@') : shownUrl(address);
}
