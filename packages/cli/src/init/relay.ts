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
} as const;

export type BrokerName = keyof typeof BROKERS;

export const BROKER_NAMES = Object.keys(BROKERS) as readonly BrokerName[];

/** The relay of a generated config. */
export interface RelayChoice {
  readonly broker: BrokerName;
  /** The URL or ARN, which the config reads from the broker's variable. */
  readonly address: string;
  /** The options that the config has as text. */
  readonly options: Readonly<Record<string, string>>;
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
  const problemOf = (address: string, options: RelayChoice['options']): string | null => {
    try {
      relays[factory]({ [option]: address, ...options } as never);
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
  return { broker, address, options, packages: relays.CLIENT_PACKAGES[factory] };
}

function optionsOf(
  broker: BrokerName,
  { exchange, queue, subject }: InitOptions,
  pipeline: string,
): RelayChoice['options'] {
  if (broker === 'nats') return { subject: subject ?? `${pipeline}.\${key}` };
  if (broker === 'rabbitmq') return queue === undefined ? { exchange: exchange ?? pipeline } : { queue };
  return {};
}

/** The address with placeholders for its secrets. The user of a NATS URL can be a token. */
export function shownAddress({ broker, address }: RelayChoice): string {
  if (broker === 'sns') return address;
  return broker === 'nats' ? address.replaceAll(/\/\/[^/]*@/g, '//<login>@') : shownUrl(address);
}
