import { z } from 'zod';
import {
  addressOption,
  checkPartitions,
  PARTITION,
  partitionsOption,
  type AddressRule,
  type AddressSyntax,
} from '../shared/address.js';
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
  /**
   * The routing key, with `exchange`: a function of the event, or a template with `${partition}`, `${key}` and `${type}`. An
   * event without a type fails permanently with `${type}`. The SHA-256 in hexadecimal replaces a key or type unless it is up to
   * 100 printable ASCII characters. Default `'${partition}'` with `partitions`, and otherwise `'${key}'`.
   */
  readonly routingKey?: AddressRule;
  /**
   * Spreads the keys over this many partitions, from 1 to 1,024. `${partition}` in `routingKey` is the first 8 hexadecimal digits
   * of the key's SHA-256, modulo this number. Changing it moves keys, so first stop the pipeline and let consumers finish.
   * Default: no partitions.
   */
  readonly partitions?: number;
  /** A queue to publish to directly, through the default exchange. Give either this or `exchange`. */
  readonly queue?: string;
  /** Options of `tls.connect` for an `amqps://` URL, such as `ca`, `cert` and `key`. Default: none. */
  readonly tls?: Readonly<Record<string, unknown>>;
  /**
   * The management API, where `doctor` reads bindings and queues. Without a login of its own it gets that of `url`. Default: port 15672 of
   * the same host (15671 with TLS) if `url` has the standard port, and otherwise none.
   */
  readonly managementUrl?: string;
  /** The module `amqplib`. Pass it in a bundle. The relay opens its own connections. Default: the installed package. */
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
  readonly partitions?: number | undefined;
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

const defaultKey = (partitions: number | undefined): string =>
  partitions === undefined ? '${key}' : PARTITION;

const schema = z
  .strictObject({
    ...commonFields,
    url: z.string().refine((text) => isUrl(text, ['amqp:', 'amqps:']), 'must be an amqp:// or amqps:// URL'),
    exchange: name.optional(),
    routingKey: addressOption(ROUTING_KEY).optional(),
    partitions: partitionsOption,
    queue: name.optional(),
    tls: z.record(z.string(), z.unknown()).optional(),
    managementUrl: httpUrl.optional(),
    client: clientOption<RabbitmqClient>(['connect'], 'must be the module amqplib'),
  })
  .superRefine(({ url, exchange, routingKey, partitions, queue, tls }, context) => {
    const refuse = (field: string, message: string): void => {
      context.addIssue({ code: 'custom', path: [field], message });
    };
    if (queue === undefined && exchange === undefined) refuse('exchange', 'must be set, unless queue is');
    if (queue !== undefined && (exchange ?? routingKey) !== undefined)
      refuse('queue', 'must not be combined with exchange or routingKey');
    if (queue !== undefined && partitions !== undefined)
      refuse('partitions', 'needs exchange instead of queue');
    checkPartitions(routingKey ?? defaultKey(partitions), partitions, ROUTING_KEY, context);
    if (tls !== undefined && !/^amqps:/i.test(url)) refuse('tls', 'needs an amqps:// URL');
  });

/** @throws BrokerError `BROKER_CONFIG` */
export function validate(options: RelayRabbitmqOptions): ValidOptions {
  const parsed = parseOptions('relayRabbitmq', schema, options);
  const {
    url,
    queue,
    exchange = '',
    routingKey = queue === undefined ? defaultKey(parsed.partitions) : () => queue,
  } = parsed;
  return { ...parsed, exchange, routingKey, broker: `RabbitMQ at ${new URL(url).host}` };
}
