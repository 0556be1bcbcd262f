import type { SecureVersion } from 'node:tls';
import { readTextFile } from '@strandline/core/files';
import { urlError } from '../errors/connection-error.js';
import type { SecurityParameters } from './security-parameters.js';

/** From weakest to strongest. `no-verify` is `require` with verification explicitly switched off. */
const MODES = ['disable', 'prefer', 'no-verify', 'require', 'verify-ca', 'verify-full'] as const;
export type TlsMode = (typeof MODES)[number];

/** The values of `sslmode` in libpq, node-postgres and the MySQL clients. */
export const SSL_MODES: Readonly<Record<string, TlsMode | undefined>> = {
  ...Object.fromEntries(MODES.map((mode) => [mode, mode])),
  allow: 'prefer',
  disabled: 'disable',
  preferred: 'prefer',
  required: 'require',
  'verify-identity': 'verify-full',
  '': undefined,
};

export function booleans<T>(on: T, off?: T): Readonly<Record<string, T | undefined>> {
  return { true: on, 1: on, yes: on, false: off, 0: off, no: off };
}

/** How Prisma, Go, JDBC and Python clients ask for TLS. */
const SWITCHES: Readonly<Record<string, Readonly<Record<string, TlsMode | undefined>>>> = {
  sslaccept: { strict: 'verify-full', accept_invalid_certs: 'no-verify' },
  tls: { ...booleans<TlsMode>('verify-full', 'disable'), 'skip-verify': 'no-verify', preferred: 'prefer' },
  useSSL: booleans('require', 'disable'),
  requireSSL: booleans('require'),
  verifyServerCertificate: booleans('verify-ca'),
  rejectUnauthorized: booleans('verify-ca'),
  verifyIdentity: booleans('verify-full'),
  ssl_verify_cert: booleans('verify-ca'),
  ssl_verify_identity: booleans('verify-full'),
  ssl_check_hostname: booleans('verify-full'),
  sslverify: booleans('verify-full'),
  'ssl-verify-server-cert': booleans('verify-full'),
};

/** Takes the switches above, and returns the strongest mode that they or `given` ask for. */
export function takeTlsMode(
  parameters: SecurityParameters,
  ...given: readonly (TlsMode | undefined)[]
): TlsMode | undefined {
  const asked = [
    ...given,
    ...Object.entries(SWITCHES).map(([name, values]) => parameters.choice(name, values)),
  ];
  const mode = MODES.findLast((one) => asked.includes(one));
  if (asked.includes('disable') && mode !== 'disable')
    throw urlError('both disables TLS and asks for it.', 'Keep one TLS parameter, such as sslmode.');
  return mode;
}

/** The options of `tls.connect` that a URL can set. */
interface TlsMaterial {
  ca?: string;
  cert?: string;
  key?: string;
  crl?: string;
  passphrase?: string;
  ciphers?: string;
  minVersion?: SecureVersion;
  maxVersion?: SecureVersion;
}

const VERSIONS: readonly SecureVersion[] = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'];
const BY_VERSION = Object.fromEntries(VERSIONS.map((version) => [version, version]));

/** Takes the certificate, cipher and version parameters that both drivers support, and reads the files that they name. */
export function takeTlsMaterial(parameters: SecurityParameters): TlsMaterial {
  const listed = takeVersionList(parameters);
  return withoutEmpty({
    ca: takeFile(parameters, 'sslrootcert', 'ssl-ca'),
    cert: takeFile(parameters, 'sslcert'),
    key: takeFile(parameters, 'sslkey'),
    passphrase: parameters.take('sslpassword'),
    ciphers: parameters.take('ssl-cipher'),
    minVersion: listed[0] ?? parameters.choice('ssl_min_protocol_version', BY_VERSION),
    maxVersion: listed.at(-1) ?? parameters.choice('ssl_max_protocol_version', BY_VERSION),
  });
}

function takeVersionList(parameters: SecurityParameters): readonly SecureVersion[] {
  const given = parameters.take('tls-version', 'tlsVersions', 'enabledTLSProtocols')?.split(',') ?? [];
  const known = VERSIONS.filter((version) => given.includes(version));
  if (known.length === given.length) return known;
  throw urlError('has an unknown value for tls-version.', 'Use TLSv1.2, TLSv1.3, or both with a comma.');
}

export function takeFile(parameters: SecurityParameters, ...names: readonly string[]): string | undefined {
  const path = parameters.take(...names);
  if (path === undefined || path === '') return undefined;
  // The value is not shown: it may be the key itself instead of its path.
  const unreadable = (reason: unknown): Error =>
    urlError(
      `names a file in ${names.join(' or ')} that cannot be read (${String(reason)}).`,
      'Correct the path, or let this user read the file.',
    );
  const text = readTextFile(path, ({ code }) => unreadable(code));
  if (text === '') throw unreadable('it is empty');
  return text;
}

/** Drops the fields that a URL left out, so that they override nothing. */
export function withoutEmpty<T extends object>(fields: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  const present = Object.entries(fields).filter(([, value]) => value !== undefined && value !== '');
  return Object.fromEntries(present) as { [K in keyof T]?: Exclude<T[K], undefined> };
}
