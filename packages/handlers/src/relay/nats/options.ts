import { z } from 'zod';
import { addressOption, type AddressRule, type AddressSyntax } from '../shared/address.js';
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
  /** The subject, such as `'orders.${key}'`. A stream must capture it. */
  readonly subject: AddressRule;
  /** The contents of a `.creds` file. */
  readonly credentials?: string;
  /** Further options of the client's `connect`, such as `tls` or `inboxPrefix`. */
  readonly connection?: Readonly<Record<string, unknown>>;
  /** Default: the installed packages. Pass `{ connect, headers, jetstream }` in a bundle. */
  readonly client?: NatsClient;
}

/** Validated, with every default filled in. */
export interface ValidOptions extends CommonOptions {
  readonly servers: readonly URL[];
  /** The broker's name and address, for messages. */
  readonly broker: string;
  readonly subject: AddressRule;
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

const schema = z.strictObject({
  ...commonFields,
  url: z
    .string()
    .refine(
      (text) => urlsIn(text).every((url) => isUrl(url, ['nats:', 'tls:'])),
      'must be nats:// or tls:// URLs, separated by commas',
    ),
  subject: addressOption(SUBJECT),
  credentials: z.string().min(1).optional(),
  connection: z.record(z.string(), z.unknown()).optional(),
  client: clientOption<NatsClient>(
    ['connect', 'headers', 'jetstream'],
    'must have the functions connect, headers and jetstream',
  ),
});

/** @throws BrokerError `BROKER_CONFIG` */
export function validate(options: RelayNatsOptions): ValidOptions {
  const { url, ...rest } = parseOptions('relayNats', schema, options);
  const servers = urlsIn(url).map((text) => new URL(text));
  return { ...rest, servers, broker: `NATS at ${servers.map(({ host }) => host).join(', ')}` };
}
