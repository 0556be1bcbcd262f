import { z } from 'zod';
import {
  addressOption,
  checkPartitions,
  partitionsOption,
  type AddressRule,
  type AddressSyntax,
} from '../shared/address.js';
import {
  clientOption,
  commonFields,
  isUrl,
  parseOptions,
  type BrokerRelayOptions,
  type CommonOptions,
} from '../shared/options.js';

/** Functions of `@nats-io/transport-node` and `@nats-io/jetstream`. */
export interface NatsClient {
  connect(options: never): Promise<unknown>;
  headers(): unknown;
  jetstream(connection: never): unknown;
  /** Needed for the option `credentials`. */
  credsAuthenticator?(credentials: Uint8Array): unknown;
}

export interface RelayNatsOptions extends BrokerRelayOptions {
  /**
   * `nats://host:4222`, or several URLs separated by commas. `tls://` requires TLS. The first URL may have a
   * `user:password@` or a `token@`.
   */
  readonly url: string;
  /**
   * The subject, which a stream must capture: a function of the event, or a template such as `'orders.${partition}'` with
   * `${partition}`, `${key}` and `${type}`. An event without a type fails permanently with `${type}`. The SHA-256 in
   * hexadecimal replaces a key or type unless it is 1 to 128 letters, digits and `_-:@/=+`; a type may also have backslashes
   * and inner dots.
   */
  readonly subject: AddressRule;
  /**
   * Spreads the keys over this many partitions, from 1 to 1,024. `${partition}` in `subject` is the first 8 hexadecimal digits
   * of the key's SHA-256, modulo this number. Changing it moves keys, so first stop the pipeline and let consumers finish.
   * Default: no partitions.
   */
  readonly partitions?: number;
  /** The contents of a `.creds` file. Default: none. */
  readonly credentials?: string;
  /** Further options of the client's `connect`, such as `tls` or `inboxPrefix`, except `reconnect`. Default: none. */
  readonly connection?: Readonly<Record<string, unknown>>;
  /**
   * The functions `{ connect, headers, jetstream }` of the NATS packages. Pass them in a bundle. The relay then publishes
   * through `jetstream`, which is slower. Default: the installed packages.
   */
  readonly client?: NatsClient;
}

/** Validated, with every default filled in. */
export interface ValidOptions extends CommonOptions {
  readonly servers: readonly URL[];
  /** The broker's name and address, for messages. */
  readonly broker: string;
  readonly subject: AddressRule;
  readonly partitions?: number | undefined;
  readonly credentials?: string | undefined;
  readonly connection?: Readonly<Record<string, unknown>> | undefined;
  readonly client?: NatsClient | undefined;
}

export const SUBJECT: AddressSyntax = {
  option: 'subject',
  // The server ends the connection at a protocol line of 4 KiB. Subjects that begin with $ are its own API.
  rule: 'must be tokens separated by dots, without spaces, * and >, of at most 1,000 characters, and not begin with $',
  isValid: (text) => text.length <= 1_000 && /^(?!\$)[^\s\p{Cc}.*>]+(\.[^\s\p{Cc}.*>]+)*$/u.test(text),
  // A key is one token, so that `orders.*` and the server's partition function see all of it.
  key: /^[\w:@/=+-]{1,128}$/,
  type: /^(?=.{1,128}$)[\w:@/=+\\-]+(\.[\w:@/=+\\-]+)*$/,
};

const urlsIn = (text: string): string[] => text.split(/,\s*(?=\w+:\/\/)/);

const schema = z
  .strictObject({
    ...commonFields,
    url: z
      .string()
      .refine(
        (text) => urlsIn(text).every((url) => isUrl(url, ['nats:', 'tls:'])),
        'must be nats:// or tls:// URLs, separated by commas',
      ),
    subject: addressOption(SUBJECT),
    partitions: partitionsOption,
    credentials: z.string().min(1).optional(),
    connection: z.record(z.string(), z.unknown()).optional(),
    client: clientOption<NatsClient>(
      ['connect', 'headers', 'jetstream'],
      'must have the functions connect, headers and jetstream',
    ),
  })
  .superRefine(({ subject, partitions }, context) => {
    checkPartitions(subject, partitions, SUBJECT, context);
    // A type can be several tokens, and a filter can skip only a fixed number.
    if (typeof subject === 'string' && /\$\{type\}.*\$\{partition\}/.test(subject))
      context.addIssue({
        code: 'custom',
        path: ['subject'],
        message: 'must have ${partition} before ${type}',
      });
  });

/** @throws BrokerError `BROKER_CONFIG` */
export function validate(options: RelayNatsOptions): ValidOptions {
  const { url, ...rest } = parseOptions('relayNats', schema, options);
  const servers = urlsIn(url).map((text) => new URL(text));
  return { ...rest, servers, broker: `NATS at ${servers.map(({ host }) => host).join(', ')}` };
}
