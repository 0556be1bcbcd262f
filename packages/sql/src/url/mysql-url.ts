import type { ConnectionOptions } from 'mysql2';
import { canonicalUrl } from './application-url.js';
import { ConnectionError, malformedUrl } from '../errors/connection-error.js';
import { SecurityParameters } from './security-parameters.js';
import { SSL_MODES, takeTlsMaterial, takeTlsMode, withoutEmpty, type TlsMode } from './tls.js';

export interface MysqlSettings {
  readonly options: ConnectionOptions;
  /** A server that offers no TLS is used in plain text. */
  readonly isTlsOptional: boolean;
  /** Nothing asks for TLS or disables it. */
  readonly isTlsUnset: boolean;
}

/** Reads a URL, or mysql2's options with or without a `uri`. Throws `SQL_URL`. */
export function mysqlSettings(given: string | ConnectionOptions): MysqlSettings {
  try {
    if (typeof given === 'string') return fromUrl(canonicalUrl(given));
    return fromOptions(given.uri === undefined ? given : { ...given, uri: canonicalUrl(given.uri) });
  } catch (error) {
    throw error instanceof ConnectionError ? error : malformedUrl('mysql://user:password@host:3306/database');
  }
}

function fromOptions(given: ConnectionOptions): MysqlSettings {
  const { names, rest } = new SecurityParameters(given.uri ?? '');
  const own = { isTlsOptional: false, isTlsUnset: given.ssl === undefined && names.length === 0 };
  if (given.uri === undefined || given.uri === '') return { options: given, ...own };
  const explicit = withoutEmpty(given);
  // mysql2 has its own reading of `ssl`, and ignores every other security parameter.
  if (names.every((name) => name === 'ssl')) return { options: { ...fieldsOf(rest), ...explicit }, ...own };
  const { options, isTlsOptional, isTlsUnset } = fromUrl(given.uri);
  const ssl = strongerSsl(given.ssl, options.ssl);
  return {
    options: { ...options, ...explicit, ...withoutEmpty({ ssl }), uri: rest },
    isTlsOptional: isTlsOptional && !given.ssl,
    isTlsUnset: isTlsUnset && given.ssl === undefined,
  };
}

/** Keeps each check that either the option or the URI asks for. */
function strongerSsl(
  option: ConnectionOptions['ssl'],
  uri: ConnectionOptions['ssl'],
): ConnectionOptions['ssl'] {
  if (!option) return uri;
  if (typeof option !== 'object' || typeof uri !== 'object') return option;
  return {
    ...uri,
    ...option,
    rejectUnauthorized: option.rejectUnauthorized !== false || uri.rejectUnauthorized === true,
    verifyIdentity: option.verifyIdentity === true || uri.verifyIdentity === true,
  };
}

function fromUrl(url: string): MysqlSettings {
  const fields = fieldsOf(url);
  const parameters = new SecurityParameters(url);
  const asked = takeTlsMode(parameters, takeSsl(parameters), parameters.choice('sslmode', SSL_MODES));
  const material = takeTlsMaterial(parameters);
  parameters.refuseRest();
  if (material.cert !== undefined && material.key === undefined) {
    // Prisma names the server's CA in sslcert.
    material.ca ??= material.cert;
    delete material.cert;
  }
  const mode = asked ?? (Object.keys(material).length > 0 ? 'require' : 'disable');
  if (mode === 'disable') return { options: fields, isTlsOptional: false, isTlsUnset: asked === undefined };
  const rejectUnauthorized = mode.startsWith('verify') || (material.ca !== undefined && mode !== 'no-verify');
  const ssl = { ...material, rejectUnauthorized, verifyIdentity: mode === 'verify-full' };
  return {
    options: { ...fields, ssl },
    isTlsOptional: mode === 'prefer' && !rejectUnauthorized,
    isTlsUnset: false,
  };
}

/** Every value of `ssl` other than `false` and `insecure` verifies the certificate chain, as in release 0.1. */
function takeSsl(parameters: SecurityParameters): TlsMode | undefined {
  const value = parameters.take('ssl');
  if (value === undefined) return undefined;
  if (value === 'false') return 'disable';
  if (value === 'insecure') return 'no-verify';
  if (value.startsWith('{')) {
    // Shells and env files often strip the quotes from this JSON form.
    for (const [, name = '', field = ''] of value.matchAll(/(\w+)[\\"']*\s*:\s*[\\"']*([^\\"',}]*)/g))
      parameters.add(name === 'minVersion' ? 'ssl_min_protocol_version' : name, field);
  }
  return /^verify.(full|identity)$/i.test(value) ? 'verify-full' : 'verify-ca';
}

function fieldsOf(url: string): ConnectionOptions {
  const { hostname, port, username, password, pathname } = new URL(url);
  return {
    host: hostname.replace(/^\[(.*)\]$/, '$1'),
    port: port === '' ? 3306 : Number(port),
    user: decodeURIComponent(username),
    password: decodeURIComponent(password),
    ...(pathname.length > 1 ? { database: decodeURIComponent(pathname.slice(1)) } : {}),
  };
}
