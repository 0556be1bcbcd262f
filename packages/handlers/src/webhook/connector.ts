import { lookup, type LookupAddress } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import type { buildConnector } from 'undici';
import { isPrivateAddress } from './private-address.js';

export class PrivateAddressError extends Error {
  override readonly name = 'PrivateAddressError';
  /** The connection-level error behind `WEBHOOK_PRIVATE_ADDRESS`, with the same remedy. */
  readonly code = 'PRIVATE_ADDRESS';
  constructor(readonly address: string) {
    super(`${address} is a private address.`);
  }
}

/**
 * Resolves a name and drops its private addresses. The connection uses one of the remaining addresses, so there is no
 * second lookup that could return a different one.
 */
export function publicOnly(resolve: typeof lookup): LookupFunction {
  return (hostname, options, callback) => {
    resolve(hostname, { ...options, all: true }, (error, addresses) => {
      if (error !== null) {
        callback(error, '');
        return;
      }
      const [first, ...more] = addresses.filter(({ address }) => !isPrivateAddress(address));
      if (first === undefined) callback(new PrivateAddressError(addresses[0]?.address ?? hostname), '');
      else if (options.all === true) callback(null, [first, ...more] satisfies LookupAddress[]);
      else callback(null, first.address, first.family);
    });
  };
}

export const publicLookup = publicOnly(lookup);

/**
 * Wraps undici's connector. An IP address in the URL needs no lookup, so it is checked here. As a safeguard, the
 * address of the connected socket is checked too.
 */
export function refusingPrivateAddresses(connect: buildConnector.connector): buildConnector.connector {
  return (options, callback) => {
    const { hostname } = options;
    if (isIP(hostname) !== 0 && isPrivateAddress(hostname)) {
      queueMicrotask(() => {
        callback(new PrivateAddressError(hostname), null);
      });
      return;
    }
    connect(options, (...[error, socket]) => {
      if (error !== null) {
        callback(error, null);
        return;
      }
      const refusal = refusalOf(socket.remoteAddress);
      if (refusal === null) {
        callback(null, socket);
        return;
      }
      socket.on('error', () => undefined).destroy();
      callback(refusal, null);
    });
  };
}

/** A socket that the peer has just reset has no address. That error is transient, since the next connection may work. */
function refusalOf(address: string | undefined): Error | null {
  if (address === undefined)
    return Object.assign(new Error('The connection was reset immediately.'), { code: 'ENOTCONN' });
  return isPrivateAddress(address) ? new PrivateAddressError(address) : null;
}

/** The validated options that are passed to `tls.connect`. */
export type TlsSettings = Pick<
  ConnectionOptions,
  'ca' | 'cert' | 'key' | 'passphrase' | 'servername' | 'rejectUnauthorized'
>;
