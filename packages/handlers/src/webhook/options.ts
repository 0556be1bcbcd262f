import type { Duration, OutboxEvent, Size } from '@strandline/core';
import { duration, ofType, parseConfig, size } from '@strandline/core/schemas';
import { z } from 'zod';
import type { TlsSettings } from './connector.js';
import { configError, WebhookError } from './errors.js';
import {
  forwardSchema,
  whyNotForwardable,
  type ForwardedFields,
  type WebhookForwardOptions,
} from './forward-options.js';
import { whyNotHeaderName } from './headers.js';
import { isPermanent } from './outcome.js';
import { proxySchema, proxySettings, type ProxySettings } from './proxy-options.js';
import { signerOf, type Signer } from './signature.js';
import { tlsSettings, type WebhookTlsOptions } from './tls.js';

interface CommonWebhookOptions {
  /** An http or https URL, or a synchronous function that returns one for each event. Put credentials in `headers`, not in the URL. */
  readonly url: string | ((event: OutboxEvent) => string);
  /**
   * The signing secret: `whsec_` and 24 to 64 random bytes in base64 (HMAC-SHA256), or `whsk_` and an Ed25519 key in base64.
   * A list gives one signature for each secret, for rotation. `null` turns signing off.
   */
  readonly secret: string | readonly string[] | null;
  /** Additional headers of every request, such as `authorization`. */
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * The event's headers and columns to send, such as `{ headers: ['tenant'] }`. They are added to the signed envelope, and
   * `webhook` also sends them as HTTP headers. Default: none.
   */
  readonly forward?: WebhookForwardOptions;
  /** The origins that the `url` function may return, such as `https://hooks.example.com`. Default: any. */
  readonly origins?: readonly string[];
  /** Refuses to connect to addresses that are not public. Use it when customers supply the URLs. Default false. */
  readonly refusePrivateAddresses?: boolean;
  /**
   * The URL of an HTTP proxy, such as `http://user:password@proxy:3128`, or `'env'` to follow `HTTP_PROXY`, `HTTPS_PROXY` and
   * `NO_PROXY`. Without it, connections are direct, and those variables cause a warning, which `false` turns off.
   */
  readonly proxy?: string | false | undefined;
  /** Applies to the receiver, also through a proxy. */
  readonly tls?: WebhookTlsOptions;
  /**
   * The maximum number of connections for each origin. Waiting for one does not count against `timeout`. Default: one for each
   * concurrent request.
   */
  readonly connections?: number;
  /** The time allowed for connecting, TLS included. Default 10 s. */
  readonly connectTimeout?: Duration;
  /** The time allowed for the response, once connected. Default 30 s. */
  readonly timeout?: Duration;
  /**
   * The 4xx and 5xx statuses that end an event's attempts at once, as a list or a function. If you set it, the parked key waits
   * for an operator, and otherwise `parking.schedule` applies. Default: 4xx except 408, 409, 421, 425 and 429.
   */
  readonly permanent?: readonly number[] | ((status: number) => boolean);
  /** The longest delay that `Retry-After` can impose. Default 10 minutes. */
  readonly maxRetryAfter?: Duration;
  /**
   * Declares that the receiver clears a key when a request has a run id that is new for that key. `rebuild` then needs no
   * `onReplayStart`. Nothing else changes. Default false.
   */
  readonly clearsOnRebuild?: boolean;
}

export interface WebhookOptions extends CommonWebhookOptions {
  /**
   * `envelope` (default) sends `{ id, idempotencyKey, type, timestamp, key, position, data }`, with the exact payload in
   * `data`. `payload` sends only the payload, with the metadata in unsigned `strandline-…` headers.
   */
  readonly body?: 'envelope' | 'payload';
}

export interface BatchWebhookOptions extends CommonWebhookOptions {
  /** The maximum number of events in a request. A larger batch takes several requests. Default 100. */
  readonly max?: number;
  /** The maximum size of a request body. A larger event is sent alone. Default 1 MiB. */
  readonly maxBytes?: Size;
}

/** Validated, with every default filled in. */
export interface ValidOptions {
  /** Null when `url` is a function. */
  readonly url: URL | null;
  readonly urlOf: (event: OutboxEvent) => string;
  /** Null if any origin is allowed. */
  readonly origins: ReadonlySet<string> | null;
  readonly signers: readonly Signer[];
  readonly body: 'envelope' | 'payload';
  /** The names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly forward: ForwardedFields;
  readonly refusePrivateAddresses: boolean;
  readonly proxy: ProxySettings;
  readonly tls: TlsSettings;
  readonly connections: number | null;
  readonly connectTimeout: number;
  readonly timeout: number;
  readonly permanent: (status: number) => boolean;
  readonly maxRetryAfter: number;
  readonly clearsOnRebuild: boolean;
  readonly max: number;
  readonly maxBytes: number;
}

/** The longest delay that setTimeout accepts. */
const LONGEST_TIMEOUT = 2_147_483_647;
const milliseconds = z.number().int().min(1).max(LONGEST_TIMEOUT);
const count = z.number().int().min(1).max(1_000_000);
const HEADER_VALUE = /^[\x20-\x7e]*$/;

const SECRETS =
  'must be whsec_ and base64 of 24 to 64 random bytes (echo "whsec_$(openssl rand -base64 32)"), whsk_ and base64 of an Ed25519 key, a list of those, or null for no signature';

/** Returns the reason why the text is no usable URL, or null. */
function whyNotUrl(text: string): string | null {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url === null || !/^https?:$/.test(url.protocol)) return 'must be an http or https URL';
  return url.username + url.password === '' ? null : 'must not contain credentials; put them in headers';
}

const urlText = z.string().superRefine((text, context) => {
  const reason = whyNotUrl(text);
  if (reason !== null) context.addIssue({ code: 'custom', message: reason });
});

/** Validates the headers as a whole. An issue for a single header would print its value, which may be a secret. */
const headers = z.unknown().transform((value, context): Record<string, string> => {
  const entries = typeof value === 'object' && value !== null ? Object.entries(value) : null;
  const reason =
    entries === null ? 'must be an object' : entries.map(whyNotHeader).find((why) => why !== null);
  if (typeof reason === 'string') context.addIssue({ code: 'custom', message: reason });
  return Object.fromEntries((entries ?? []).map(([name, text]) => [name.toLowerCase(), String(text)]));
});

function whyNotHeader([name, value]: [string, unknown]): string | null {
  const reason = whyNotHeaderName(name);
  if (reason !== null || (typeof value === 'string' && HEADER_VALUE.test(value))) return reason;
  return `must have a printable ASCII value for ${name}; check for an unset environment variable`;
}

const secretText = z.string(SECRETS).transform((text, context): Signer => {
  const signer = signerOf(text);
  if (signer !== null) return signer;
  context.addIssue({ code: 'custom', message: SECRETS });
  return z.NEVER;
});

const origin = z.string().refine((text) => whyNotUrl(text) === null && new URL(text).origin === text, {
  error: 'must be an origin such as https://hooks.example.com',
});

const callback = <Fn>(): z.ZodType<Fn, Fn> =>
  ofType<Fn>((value) => typeof value === 'function', 'must be a function');

const commonFields = {
  url: z.union([urlText, callback<(event: OutboxEvent) => string>()], { error: whyNotUrlOption }),
  secret: z.union([secretText.transform((one) => [one]), z.array(secretText).min(1), z.null()], {
    error: SECRETS,
  }),
  headers: headers.default({}),
  forward: forwardSchema.prefault({}),
  origins: z.array(origin).min(1).optional(),
  refusePrivateAddresses: z.boolean().default(false),
  proxy: proxySchema.optional(),
  tls: tlsSettings.default({}),
  connections: count.optional(),
  connectTimeout: duration(milliseconds.min(100)).default(10_000),
  timeout: duration(milliseconds).default(30_000),
  permanent: z
    .union([
      z.array(z.number().int().min(400).max(599)).transform(statusIsIn),
      callback<(status: number) => boolean>(),
    ])
    .default(() => isPermanent),
  maxRetryAfter: duration(z.number().int().min(0).max(LONGEST_TIMEOUT)).default(600_000),
  clearsOnRebuild: z.boolean().default(false),
};

const single = z.strictObject({
  ...commonFields,
  body: z.enum(['envelope', 'payload']).default('envelope'),
});

const batch = z.strictObject({
  ...commonFields,
  max: count.default(100),
  maxBytes: size(z.number().int().min(1)).default(1024 * 1024),
});

function whyNotUrlOption({ input }: { input?: unknown }): string {
  return (
    (typeof input === 'string' ? whyNotUrl(input) : null) ?? 'must be an http or https URL, or a function'
  );
}

function statusIsIn(statuses: readonly number[]): (status: number) => boolean {
  const set = new Set(statuses);
  return (status) => set.has(status);
}

/** @throws WebhookError `WEBHOOK_CONFIG`, which names the field and the rule but no secret. */
export function validate(options: WebhookOptions): ValidOptions {
  return parse(options, single, { max: 1, maxBytes: Infinity });
}

/** @throws WebhookError `WEBHOOK_CONFIG`, which names the field and the rule but no secret. */
export function validateBatch(options: BatchWebhookOptions): ValidOptions {
  return parse(options, batch, { body: 'envelope' });
}

/** @param rest the fields that only the other schema has */
function parse(
  options: unknown,
  schema: typeof single | typeof batch,
  rest: Partial<ValidOptions>,
): ValidOptions {
  const parsed = parseConfig<z.output<typeof schema>>('webhook', schema, options, configError);
  const { url: given, secret, origins, connections, proxy, ...others } = parsed;
  const url = typeof given === 'string' ? new URL(given) : null;
  const allowed = origins === undefined ? null : new Set(origins);
  if (url !== null && allowed?.has(url.origin) === false) {
    throw configError('The origin of webhook.url is not listed in webhook.origins.');
  }
  if (others.refusePrivateAddresses && proxy !== undefined && proxy !== false) {
    throw new WebhookError(
      'WEBHOOK_CONFIG',
      "webhook.proxy cannot be combined with refusePrivateAddresses: the proxy resolves the receiver's name, so its address cannot be checked here.",
      'Remove proxy, or have the proxy refuse private addresses and remove refusePrivateAddresses.',
    );
  }
  // A batch sends the values in the body only, where any name will do.
  const conflict = schema === single ? whyNotForwardable(others.forward, others.headers) : null;
  if (conflict !== null)
    throw configError(
      `webhook.forward ${conflict}. Use a map such as { tenant: 'x-tenant' } to choose the header.`,
    );
  return Object.freeze({
    ...others,
    ...rest,
    url,
    urlOf: typeof given === 'string' ? () => given : given,
    origins: allowed,
    proxy: proxySettings(proxy, url),
    signers: Object.freeze(secret ?? []),
    connections: connections ?? null,
  }) as ValidOptions;
}
