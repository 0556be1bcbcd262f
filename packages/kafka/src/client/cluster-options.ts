import type { ConnectionOptions as TlsOptions } from 'node:tls';
import type { Duration } from '@strandline/core';
import { duration, ofType } from '@strandline/core/schemas';
import { z } from 'zod';

/** A credential. A function is called for each new connection, so that the secret can rotate. */
export type Secret = string | (() => string | Promise<string>);

export type SaslOptions =
  | {
      readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512';
      readonly username: Secret;
      readonly password: Secret;
    }
  | { readonly mechanism: 'OAUTHBEARER'; readonly token: Secret };

/** How to connect and authenticate to a Kafka cluster. */
export interface ClusterOptions {
  /** Bootstrap brokers as `host:port`, in an array or separated by commas. */
  readonly brokers: string | readonly string[];
  /** Named in the brokers' logs and quotas. Default `strandline`. */
  readonly clientId?: string;
  /** `true` for TLS with the system's CAs, or options of Node's `tls.connect`. */
  readonly tls?: boolean | TlsOptions;
  /**
   * `{ mechanism, username, password }` for `PLAIN`, `SCRAM-SHA-256` and `SCRAM-SHA-512`, or
   * `{ mechanism: 'OAUTHBEARER', token }`. Each credential may be a function.
   */
  readonly sasl?: SaslOptions;
  /** Time allowed for connecting. Default 5 s. */
  readonly connectTimeout?: Duration;
  /** Time allowed for each request, after which its connection is closed. Default 15 s. */
  readonly requestTimeout?: Duration;
}

export interface BrokerAddress {
  readonly host: string;
  readonly port: number;
}

/** Validated, with every default filled in. */
export interface ClusterConfig {
  readonly brokers: readonly BrokerAddress[];
  readonly clientId: string;
  readonly tls: TlsOptions | null;
  readonly sasl: SaslOptions | null;
  readonly connectTimeout: number;
  readonly requestTimeout: number;
}

/** Kafka's rule for topic names (Topic.java). It also excludes `.` and `..`. */
export const TOPIC_NAME = /^(?!\.{1,2}$)[a-zA-Z0-9._-]{1,249}$/;

const DEFAULT_PORT = 9092;
const BROKER = /^(?:\[(?<v6>[0-9a-fA-F:.]+(?:%[\w.-]+)?)\]|(?<host>[^\s:,@/[\]]+))(?::(?<port>\d{1,5}))?$/;

const secret = z.custom<Secret>(
  (value) => typeof value === 'function' || (typeof value === 'string' && value !== ''),
  'must be a string or a function that returns one',
);

const sasl = z.discriminatedUnion('mechanism', [
  z.strictObject({ mechanism: z.literal('PLAIN'), username: secret, password: secret }),
  z.strictObject({ mechanism: z.literal('SCRAM-SHA-256'), username: secret, password: secret }),
  z.strictObject({ mechanism: z.literal('SCRAM-SHA-512'), username: secret, password: secret }),
  z.strictObject({ mechanism: z.literal('OAUTHBEARER'), token: secret }),
]);

const milliseconds = z.number().int().min(100).max(600_000);

/** The schema fields of `ClusterOptions`. The source and the relay each add their own. */
export const clusterFields = {
  brokers: z.union([z.string(), z.array(z.string())]).transform((given, context) => {
    const texts = (typeof given === 'string' ? given.split(',') : given).map((text) => text.trim());
    const addresses = texts.map(addressOf);
    if (texts.length === 0 || addresses.includes(null)) {
      context.addIssue({ code: 'custom', message: 'must name brokers as host:port' });
      return z.NEVER;
    }
    return addresses.filter((address) => address !== null);
  }),
  clientId: z.string().min(1).max(200).default('strandline'),
  tls: z
    .union([z.boolean(), ofType<TlsOptions>((value) => typeof value === 'object' && value !== null)])
    .transform((given): TlsOptions | null => (typeof given === 'boolean' ? (given ? {} : null) : given))
    .default(null),
  sasl: sasl.nullable().default(null),
  connectTimeout: duration(milliseconds).default(5_000),
  requestTimeout: duration(milliseconds).default(15_000),
} as const;

function addressOf(text: string): BrokerAddress | null {
  const found = BROKER.exec(text)?.groups;
  if (found === undefined) return null;
  const host = found['v6'] ?? found['host'] ?? '';
  const port = found['port'] === undefined ? DEFAULT_PORT : Number(found['port']);
  return port >= 1 && port <= 65_535 ? { host, port } : null;
}
