import { hasReference, REFERENCE_RULE } from '@strandline/core/schemas';
import type { ConnectionOptions } from 'mysql2';
import type { ClientConfig } from 'pg';
import { quoteName } from '../quote.js';
import { databaseKindOf, type DatabaseKind } from './application-url.js';
import { ConnectionError, urlError } from '../errors/connection-error.js';
import { mysqlSettings } from './mysql-url.js';
import { postgresSettings } from './postgres-url.js';
import { SecurityParameters } from './security-parameters.js';

/**
 * Options for `new pg.Pool(…)`, such as an inbox's, from any URL that `postgres()` accepts. The URL's schema becomes the
 * `search_path`. A pool cannot fall back to plain text, so `sslmode=prefer` requires TLS. Throws `SQL_URL`.
 */
export function postgresPoolOptions(url: string): ClientConfig {
  return fromUrl(url, 'postgres', () => {
    const { options, hosts, role, methods, schemas } = postgresSettings(url);
    if (hosts.length > 1 || role !== 'any' || methods !== null)
      throw urlError(
        'has several hosts, target_session_attrs, require_auth or channel_binding=require, which a pg pool cannot honour.',
        'Give the pool a URL without them.',
      );
    if (schemas.length === 0) return { ...options, ...hosts[0] };
    // The server splits startup options at unescaped spaces.
    const path = [...schemas, '$user', 'public']
      .map(quoteName)
      .join(',')
      .replaceAll(/[\s\\]/g, '\\$&');
    return { ...options, ...hosts[0], options: `${options.options ?? ''} -c search_path=${path}`.trim() };
  });
}

/**
 * Options for mysql2's `createPool(…)`, such as an inbox's, from any URL that `mysql()` accepts. Given the URL itself, mysql2
 * would ignore `ssl-mode`. A pool cannot fall back to plain text, so `ssl-mode=PREFERRED` requires TLS. Throws `SQL_URL`.
 */
export function mysqlPoolOptions(url: string): ConnectionOptions {
  return fromUrl(url, 'mysql', () => {
    const { options } = mysqlSettings(url);
    // mysql2 needs this for a login without TLS that the server has not cached.
    const isAllowed = new SecurityParameters(url).take('allowPublicKeyRetrieval') !== undefined;
    return isAllowed ? { ...options, allowPublicKeyRetrieval: true } : options;
  });
}

function fromUrl<T>(url: string, kind: DatabaseKind, read: () => T): T {
  try {
    if (databaseKindOf(url) !== kind) throw urlError(`is not a ${kind} URL.`, `Start it with ${kind}://.`);
    if (hasReference(url)) throw urlError(`${REFERENCE_RULE}.`, 'Correct the URL.');
    return read();
  } catch (error) {
    throw error instanceof ConnectionError
      ? urlError(`The pool's URL ${error.problem}`, error.remedy)
      : error;
  }
}
