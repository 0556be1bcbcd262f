/*
 * undici's `EnvHttpProxyAgent` ignores a network in NO_PROXY, which the manual promises, and would send the events for an internal
 * receiver through the proxy. Nor does it tell `doctor` which way a request takes. So the variables are read here.
 */
import { isIP } from 'node:net';
import { hasReference, REFERENCE_RULE } from '@strandline/core/schemas';
import ipaddr from 'ipaddr.js';
import { z } from 'zod';
import { WebhookError } from './errors.js';

export interface ProxyServer {
  /** Has no credentials, so messages may show it. */
  readonly origin: string;
  /** The value of `Proxy-Authorization`; undefined without credentials. */
  readonly authorization: string | undefined;
}

export interface ProxySettings {
  /** Whether the option asks for a proxy. */
  readonly isEnabled: boolean;
  /** Null for a direct connection. */
  readonly proxyFor: (receiver: URL) => ProxyServer | null;
  /** The variables that name a proxy for the receiver, and have no effect because `proxy` is not set. */
  readonly unusedVariables: readonly string[];
}

const URL_RULE =
  'must be an http or https URL such as http://user:password@proxy:3128, with special characters percent-encoded';
const RULE = `${URL_RULE}; 'env' to use HTTP_PROXY, HTTPS_PROXY and NO_PROXY; or false`;

export const proxySchema = z.union(
  [
    z.literal([false, 'env']),
    z.string().transform((text, context): ProxyServer => {
      const server = serverOf(text);
      if (server === null) context.addIssue({ code: 'custom', message: RULE });
      return server ?? z.NEVER;
    }),
  ],
  RULE,
);

/**
 * Reads the environment once, when the handler is defined.
 *
 * @param url null when it is a function
 * @throws WebhookError `WEBHOOK_CONFIG` for an invalid variable, with `'env'` only
 */
export function proxySettings(
  option: z.output<typeof proxySchema> | undefined,
  url: URL | null,
): ProxySettings {
  if (option === false || typeof option === 'object')
    return {
      isEnabled: option !== false,
      proxyFor: () => (option === false ? null : option),
      unusedVariables: [],
    };
  const exemptions = (variable('no_proxy')?.value ?? '')
    .toLowerCase()
    .split(/[\s,]+/)
    .filter(Boolean);
  const isExempt = (receiver: URL): boolean => exemptions.some((entry) => matches(entry, receiver));
  const plain = variable('http_proxy');
  // As in Node and undici, HTTP_PROXY also serves https when it is the only variable.
  const secure = variable('https_proxy') ?? plain;
  if (option === undefined) {
    const relevant = url === null ? [plain, secure] : [url.protocol === 'https:' ? secure : plain];
    const names = url !== null && isExempt(url) ? [] : relevant.flatMap((one) => one?.name ?? []);
    return { isEnabled: false, proxyFor: () => null, unusedVariables: [...new Set(names)] };
  }
  const [forPlain, forSecure] = [serverIn(plain), serverIn(secure)];
  return {
    isEnabled: true,
    proxyFor: (receiver) => {
      if (isExempt(receiver)) return null;
      return receiver.protocol === 'https:' ? forSecure : forPlain;
    },
    unusedVariables: [],
  };
}

/** The warning about variables that name a proxy which the webhook does not use. Null if there are none. */
export function unusedProxyNotice(
  { unusedVariables: names }: ProxySettings,
  refusesPrivateAddresses: boolean,
): { readonly problem: string; readonly remedy: string } | null {
  if (names.length === 0) return null;
  return {
    problem: `${names.join(' and ')} ${names.length === 1 ? 'is' : 'are'} set but not used: the webhook connects directly`,
    remedy: refusesPrivateAddresses
      ? 'refusePrivateAddresses needs direct connections. Set proxy: false to confirm them.'
      : "Set the webhook's option proxy: 'env' to use the proxy, or proxy: false to confirm direct connections.",
  };
}

interface Variable {
  readonly name: string;
  readonly value: string;
}

/** The lower-case name comes first, as in curl. `docker --env-file` leaves quotes around a value. */
function variable(lowerCaseName: string): Variable | undefined {
  return [lowerCaseName, lowerCaseName.toUpperCase()]
    .map((name) => ({ name, value: (process.env[name] ?? '').trim().replace(/^(['"])(.*)\1$/, '$2') }))
    .find(({ value }) => value !== '');
}

function serverIn(given: Variable | undefined): ProxyServer | null {
  if (given === undefined) return null;
  const server = serverOf(given.value.includes('://') ? given.value : `http://${given.value}`);
  const isUnexpanded = hasReference(given.value);
  if (server !== null && !isUnexpanded) return server;
  throw new WebhookError(
    'WEBHOOK_CONFIG',
    `webhook.proxy is 'env', so the variable ${given.name} ${isUnexpanded ? REFERENCE_RULE : URL_RULE}.`,
    `Correct ${given.name}.`,
  );
}

function serverOf(text: string): ProxyServer | null {
  try {
    const { protocol, origin, username, password, pathname, search, hash } = new URL(text);
    // After an unencoded "/", "?" or "#", a password would be read as the host and port, which messages show.
    if (!/^https?:$/.test(protocol) || pathname + search + hash !== '/') return null;
    const login = Buffer.from(decodeURIComponent(`${username}:${password}`)).toString('base64');
    return { origin, authorization: username + password === '' ? undefined : `Basic ${login}` };
  } catch {
    return null;
  }
}

/** An entry of NO_PROXY is `*`, a network, or an address or a domain with an optional port. No name is resolved. */
function matches(entry: string, { hostname, port, protocol }: URL): boolean {
  if (entry === '*') return true;
  const host = hostname.replace(/^\[|\]$|\.$/g, '');
  const [, name = entry, onlyPort] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [];
  const defaultPort = protocol === 'https:' ? '443' : '80';
  if (onlyPort !== undefined && onlyPort !== (port === '' ? defaultPort : port)) return false;
  const pattern = name.replace(/^\*?\.|^\[|\]$|\.$/g, '');
  if (isIP(host) === 0) return host === pattern || host.endsWith(`.${pattern}`);
  const network = isIP(pattern) === 0 ? pattern : `${pattern}/${isIP(pattern) === 4 ? '32' : '128'}`;
  if (!ipaddr.isValidCIDR(network)) return false;
  const [address, range] = [ipaddr.parse(host), ipaddr.parseCIDR(network)];
  return address.kind() === range[0].kind() && address.match(range);
}
