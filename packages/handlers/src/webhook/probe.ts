import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { connect, isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls, TLSSocket } from 'node:tls';
import { withDeadline } from '@strandline/core/timing';
import { publicLookup } from './connector.js';
import type { ValidOptions } from './options.js';
import { isPrivateAddress } from './private-address.js';
import type { ProxyServer } from './proxy-options.js';
import { needsTunnel, ProxyError, tunnelPool } from './proxy.js';

export interface ProbeResult {
  /** The addresses of the host; empty if the name does not resolve, or if a proxy resolves it. */
  readonly addresses: readonly string[];
  /** Why the connection failed; null if it succeeded. */
  readonly failure: string | null;
  /** Set if the failure has a remedy of its own. */
  readonly remedy?: string;
  /** Milliseconds until the certificate expires; null without TLS. */
  readonly expiresIn: number | null;
}

type Settings = Pick<ValidOptions, 'connectTimeout' | 'refusePrivateAddresses' | 'tls' | 'proxy'>;

/** Resolves the name and connects as a request would, then closes the connection. */
export async function probe(url: URL, settings: Settings, signal: AbortSignal): Promise<ProbeResult> {
  const host = hostOf(url);
  const proxy = settings.proxy.proxyFor(url);
  let addresses: readonly string[] = [];
  try {
    if (proxy !== null)
      return { addresses, failure: null, expiresIn: await connectThrough(proxy, url, settings, signal) };
    addresses = isIP(host) === 0 ? (await lookup(host, { all: true })).map(({ address }) => address) : [host];
    if (settings.refusePrivateAddresses && addresses.every(isPrivateAddress)) {
      return { addresses, failure: 'not contacted, because its address is private', expiresIn: null };
    }
    return { addresses, failure: null, expiresIn: await connectOnce(url, settings, signal) };
  } catch (error) {
    signal.throwIfAborted();
    const remedy = error instanceof ProxyError ? { remedy: error.remedy } : {};
    return { addresses, failure: reasonOf(error), expiresIn: null, ...remedy };
  }
}

/** Without a tunnel only the proxy is contacted, because it would need a request to contact the receiver. */
async function connectThrough(
  proxy: ProxyServer,
  url: URL,
  settings: Settings,
  signal: AbortSignal,
): Promise<number | null> {
  if (!needsTunnel(url, proxy)) {
    const at = new URL(proxy.origin);
    return connectOnce(at, settings, signal).catch((error: unknown) => {
      throw new ProxyError(proxy, reasonOf(error));
    });
  }
  const pool = tunnelPool(await import('undici'), proxy, settings.connectTimeout);
  try {
    const { socket } = await pool.connect({
      origin: proxy.origin,
      path: `${url.hostname}:${String(portOf(url))}`,
      headers: { host: url.host, 'proxy-authorization': proxy.authorization },
      signal,
    } as Parameters<typeof pool.connect>[0]);
    socket.on('error', () => undefined);
    try {
      return url.protocol === 'https:' ? await connectOnce(url, settings, signal, socket) : null;
    } finally {
      socket.destroy();
    }
  } finally {
    await pool.destroy();
  }
}

/** @param tunnel an open connection to the receiver, for the TLS handshake */
async function connectOnce(
  url: URL,
  { connectTimeout, refusePrivateAddresses, tls }: Settings,
  signal: AbortSignal,
  tunnel?: Duplex,
): Promise<number | null> {
  const host = hostOf(url);
  const isTls = url.protocol === 'https:';
  const target = { host, port: portOf(url), ...(refusePrivateAddresses ? { lookup: publicLookup } : {}) };
  const servername = isIP(host) === 0 ? { servername: host } : {};
  const socket = isTls ? connectTls({ ...servername, ...target, ...tls, socket: tunnel }) : connect(target);
  try {
    const opened = once(socket, isTls ? 'secureConnect' : 'connect', { signal });
    await withDeadline(
      connectTimeout,
      opened,
      () => new Error(`no connection within ${String(connectTimeout)} ms`),
    );
    return socket instanceof TLSSocket ? Date.parse(socket.getPeerCertificate().valid_to) - Date.now() : null;
  } finally {
    socket.on('error', () => undefined).destroy();
  }
}

function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, '');
}

function portOf({ port, protocol }: URL): number {
  return Number(port === '' ? (protocol === 'https:' ? 443 : 80) : port);
}

/** Prefers the error's code, which also identifies the certificate check that failed. */
function reasonOf(error: unknown): string {
  const { code, message } = error as { code?: unknown; message?: unknown };
  return typeof code === 'string' ? code : String(message);
}
