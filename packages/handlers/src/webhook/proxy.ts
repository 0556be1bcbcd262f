import { isIP } from 'node:net';
import type * as Undici from 'undici';
import type { TlsSettings } from './connector.js';
import type { ProxyServer } from './proxy-options.js';

export const PROXY_AUTHENTICATION_REQUIRED = 407;

/** The request did not get past the proxy. The library's error is not kept, because it may contain the credentials. */
export class ProxyError extends Error {
  override readonly name = 'ProxyError';
  readonly remedy: string;

  /** @param reason the proxy's status, or the code of a failed connection */
  constructor({ origin }: ProxyServer, reason: number | string) {
    super(
      typeof reason === 'number'
        ? `the proxy ${origin} answered ${String(reason)}`
        : `the connection to the proxy ${origin} failed (${reason})`,
    );
    this.remedy = remedyFor(reason);
  }
}

function remedyFor(reason: number | string): string {
  if (reason === PROXY_AUTHENTICATION_REQUIRED)
    return "Put a valid user and password in the proxy's URL, as in http://user:password@proxy:3128.";
  if (typeof reason === 'number')
    return "Check that the proxy allows the receiver's host and port, and can reach it.";
  return "Check the proxy's URL, and that it is running. If an https proxy has a private CA, name its file in NODE_EXTRA_CA_CERTS.";
}

/** Plain requests are sent to a plain proxy whole, as curl does, because many proxies allow tunnels only to port 443. */
export function needsTunnel(receiver: URL, proxy: ProxyServer): boolean {
  return receiver.protocol === 'https:' || proxy.origin.startsWith('https:');
}

interface AgentOptions {
  readonly pool: Undici.Pool.Options;
  readonly tls: TlsSettings;
  /** Milliseconds, for each of the connection to the proxy, its tunnel and the TLS handshake. */
  readonly connectTimeout: number;
}

/** A dispatcher for the requests to one receiver. */
export function proxyAgent(
  undici: typeof Undici,
  receiver: URL,
  proxy: ProxyServer,
  { pool, tls, connectTimeout }: AgentOptions,
): Undici.Dispatcher {
  const direct = needsTunnel(receiver, proxy)
    ? {}
    : { connect: proxyConnector(undici, proxy, connectTimeout) };
  return new undici.ProxyAgent({
    uri: proxy.origin,
    ...(proxy.authorization === undefined ? {} : { token: proxy.authorization }),
    proxyTunnel: false,
    requestTls: { ...tls, allowH2: false, timeout: connectTimeout },
    clientFactory: () => tunnelPool(undici, proxy, connectTimeout),
    factory: (origin, options: object) => new undici.Pool(origin, { ...options, ...pool, ...direct }),
  });
}

/**
 * The pool that sends CONNECT requests. Its `connect` rejects with `ProxyError`: undici's own errors do not say which server
 * failed, and it would reconnect without end to a proxy that closes the connection.
 */
export function tunnelPool(undici: typeof Undici, proxy: ProxyServer, timeout: number): Undici.Pool {
  const pool = new undici.Pool(proxy.origin, {
    connect: proxyConnector(undici, proxy, timeout),
    headersTimeout: timeout,
  });
  const open = pool.connect.bind(pool);
  const connect = async (
    options: Undici.Dispatcher.ConnectOptions,
  ): Promise<Undici.Dispatcher.ConnectData> => {
    const tunnel = await open(options).catch((error: unknown) => {
      throw asProxyError(proxy, error);
    });
    if (tunnel.statusCode === 200) return tunnel;
    tunnel.socket.on('error', () => undefined).destroy();
    throw new ProxyError(proxy, tunnel.statusCode);
  };
  return Object.assign(pool, { connect });
}

/** Connects to the proxy itself. The `tls` option is for the receiver, and does not apply. */
function proxyConnector(
  { buildConnector }: typeof Undici,
  proxy: ProxyServer,
  timeout: number,
): Undici.buildConnector.connector {
  const connect = buildConnector({ allowH2: false, timeout });
  const { host, hostname } = new URL(proxy.origin);
  const name = hostname.replace(/^\[|\]$/g, '');
  return (options, callback) => {
    // An address is not a valid server name.
    connect({ ...options, host, servername: isIP(name) === 0 ? name : '' }, (...[error, socket]) => {
      if (error === null) callback(null, socket);
      else callback(asProxyError(proxy, error), null);
    });
  };
}

/** Recognises the error that undici raises for a 407 to a request that is not tunnelled. */
export function isProxyLoginRefused(error: unknown): boolean {
  return error instanceof Error && error.message === 'Proxy Authentication Required (407)';
}

function asProxyError(proxy: ProxyServer, error: unknown): ProxyError {
  if (error instanceof ProxyError) return error;
  const { code } = error as { code?: unknown };
  return new ProxyError(proxy, typeof code === 'string' ? code : 'not an HTTP proxy');
}
