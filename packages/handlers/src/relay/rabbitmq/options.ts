import { z } from 'zod';
import { addressOption, type AddressRule, type AddressSyntax } from '../shared/address.js';
import {
  clientOption,
  commonFields,
  httpUrl,
  isUrl,
  parseOptions,
  type BrokerRelayOptions,
  type CommonOptions,
} from '../shared/options.js';

/** The module `amqplib`, or an object with a `connect` function that calls it. */
export interface RabbitmqClient {
  connect(url: string, socketOptions: object): PromiseLike<unknown>;
}

export interface RelayRabbitmqOptions extends BrokerRelayOptions {
  /** `amqp://user:password@host:5672/vhost`, or `amqps://…` for TLS. */
  readonly url: string;
  /** The exchange to publish to. Give either this or `queue`. */
  readonly exchange?: string;
  /** With `exchange`. Default `'${key}'`, by which a consistent-hash exchange keeps a key in one queue. */
  readonly routingKey?: AddressRule;
  /** A queue to publish to directly, through the default exchange. */
  readonly queue?: string;
  /** Options of `tls.connect` for an `amqps://` URL, such as `ca`, `cert` and `key`. */
  readonly tls?: Readonly<Record<string, unknown>>;
  /**
   * The management API, where `doctor` reads bindings. Without a login of its own it gets that of `url`. Default: port 15672 of
   * the same host (15671 with TLS) if `url` has the standard port, and otherwise none.
   */
  readonly managementUrl?: string;
  /** Default: the installed `amqplib`. Pass it in a bundle. */
  readonly client?: RabbitmqClient;
}

/** Validated, with every default filled in. */
export interface ValidOptions extends CommonOptions {
  readonly url: string;
  /** The broker's name and address, for messages. */
  readonly broker: string;
  /** Empty for the default exchange. */
  readonly exchange: string;
  readonly routingKey: AddressRule;
  readonly queue?: string | undefined;
  readonly tls?: Readonly<Record<string, unknown>> | undefined;
  readonly managementUrl?: string | undefined;
  readonly client?: RabbitmqClient | undefined;
}

/** Two parts of this length leave room for a prefix in the 255 bytes of a routing key. */
const PART = /^[\x20-\x7e]{0,100}$/;

export const ROUTING_KEY: AddressSyntax = {
  option: 'routingKey',
  rule: 'must have at most 255 bytes',
  isValid: (text) => Buffer.byteLength(text) <= 255,
  key: PART,
  type: PART,
};

const name = z
  .string()
  .min(1)
  .refine((text) => ROUTING_KEY.isValid(text), ROUTING_KEY.rule);

const schema = z
  .strictObject({
    ...commonFields,
    url: z.string().refine((text) => isUrl(text, ['amqp:', 'amqps:']), 'must be an amqp:// or amqps:// URL'),
    exchange: name.optional(),
    routingKey: addressOption(ROUTING_KEY).optional(),
    queue: name.optional(),
    tls: z.record(z.string(), z.unknown()).optional(),
    managementUrl: httpUrl.optional(),
    client: clientOption<RabbitmqClient>(['connect'], 'must be the module amqplib'),
  })
  .superRefine(({ url, exchange, routingKey, queue, tls }, context) => {
    const refuse = (field: string, message: string): void => {
      context.addIssue({ code: 'custom', path: [field], message });
    };
    if (queue === undefined && exchange === undefined) refuse('exchange', 'must be set, unless queue is');
    if (queue !== undefined && (exchange ?? routingKey) !== undefined)
      refuse('queue', 'must not be combined with exchange or routingKey');
    if (tls !== undefined && !/^amqps:/i.test(url)) refuse('tls', 'needs an amqps:// URL');
  });

/** @throws BrokerError `BROKER_CONFIG` */
export function validate(options: RelayRabbitmqOptions): ValidOptions {
  const parsed = parseOptions('relayRabbitmq', schema, options);
  const { url, queue, exchange = '', routingKey = queue === undefined ? '${key}' : () => queue } = parsed;
  return { ...parsed, exchange, routingKey, broker: `RabbitMQ at ${new URL(url).host}` };
}
