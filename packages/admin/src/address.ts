import { AdminError } from './errors.js';

export interface Address {
  readonly host: string;
  readonly port: number;
}

const LOOPBACK = '127.0.0.1';
const FORM = /^(?:(?:\[(?<six>[0-9A-Fa-f:.%]+)\]|(?<host>[A-Za-z0-9.-]*)):)?(?<port>\d{1,5})$/;

/**
 * Parses `host:port`, `[::1]:port`, `:port` (all interfaces) or `port` (loopback only). Port 0 selects a free port.
 * Throws `ADMIN_CONFIG`.
 */
export function parseAddress(text: string): Address {
  const groups = FORM.exec(text)?.groups;
  const port = Number(groups?.['port']);
  if (groups === undefined || port > 65_535) {
    throw new AdminError(
      'ADMIN_CONFIG',
      `${JSON.stringify(text)} is not a valid admin address.`,
      'Use a port such as 9464 (loopback only), or a host and port: 127.0.0.1:9464, [::1]:9464, 0.0.0.0:9464.',
    );
  }
  const host = groups['six'] ?? groups['host'];
  return { host: host === undefined ? LOOPBACK : host === '' ? '0.0.0.0' : host, port };
}

export function urlOf({ host, port }: Address): string {
  return `http://${host.includes(':') ? `[${host}]` : host}:${String(port)}`;
}
