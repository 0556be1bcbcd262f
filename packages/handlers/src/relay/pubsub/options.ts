import { z } from 'zod';
import {
  clientOption,
  commonFields,
  parseOptions,
  type BrokerRelayOptions,
  type CommonOptions,
} from '../shared/options.js';

/** The exports of `@google-cloud/pubsub` that the relay uses. */
export interface PubsubClient {
  readonly PubSub: new (options: never) => unknown;
  readonly v1: object;
}

export interface RelayPubsubOptions extends BrokerRelayOptions {
  /** The topic's full name, such as `projects/shop/topics/orders`. */
  readonly topic: string;
  /**
   * The host and port of one region, such as `europe-west1-pubsub.googleapis.com:443`. Pub/Sub keeps a key's order only within a
   * region. The client takes a host outside `googleapis.com` for an emulator, without TLS. Default: `PUBSUB_EMULATOR_HOST`, or else
   * the global endpoint.
   */
  readonly endpoint?: string;
  /** Further options of `new PubSub()`, such as `keyFilename` or `credentials`. Default: Application Default Credentials. */
  readonly connection?: Readonly<Record<string, unknown>>;
  /** `{ PubSub, v1 }` from `@google-cloud/pubsub`, for a bundle. Default: the installed package. */
  readonly client?: PubsubClient;
}

export interface ValidOptions extends CommonOptions {
  readonly topic: string;
  readonly endpoint?: string | undefined;
  readonly connection?: Readonly<Record<string, unknown>> | undefined;
  readonly client?: PubsubClient | undefined;
  /** For messages, such as `The Pub/Sub topic projects/shop/topics/orders`. */
  readonly broker: string;
}

const CLIENT_RULE = 'must be { PubSub, v1 } from @google-cloud/pubsub, and not an instance';

// The service calls a bad name of a topic or an attribute an invalid argument, which would fail every event permanently.
const schema = z.strictObject({
  ...commonFields,
  copyHeaders: commonFields.copyHeaders.refine(
    (names) => !names.some((name) => /^goog/i.test(name)),
    'must have no name that begins with goog, which Pub/Sub reserves',
  ),
  topic: z
    .string()
    .regex(
      /^projects\/[\w.:-]+\/topics\/(?!goog)[A-Za-z][\w.~+%-]{2,254}$/,
      'must be projects/<project>/topics/<name>, with a name of 3 to 255 characters that begins with a letter',
    ),
  endpoint: z
    .string()
    .regex(
      /^(https?:\/\/)?[\w.-]+(:\d+)?\/?$/,
      'must be a host and port, such as europe-west1-pubsub.googleapis.com:443',
    )
    .optional(),
  connection: z.record(z.string(), z.unknown()).optional(),
  client: clientOption<PubsubClient>(['PubSub'], CLIENT_RULE).refine(
    (client) => client === undefined || 'v1' in client,
    CLIENT_RULE,
  ),
});

/** @throws BrokerError `BROKER_CONFIG` */
export function validate(options: RelayPubsubOptions): ValidOptions {
  const valid = parseOptions('relayPubsub', schema, options);
  return { ...valid, broker: `The Pub/Sub topic ${valid.topic}` };
}
