import { withoutCredentials } from '@strandline/core';

/** A host name with several addresses fails with one error for each. */
export function firstOf(error: unknown): unknown {
  return error instanceof AggregateError ? (error.errors[0] as unknown) : error;
}

/** The SQLSTATE, driver code or socket code of an error; empty if it has none. */
export function codeOf(error: unknown): string {
  const code = (firstOf(error) as { readonly code?: unknown } | null)?.code;
  return typeof code === 'string' ? code : '';
}

export function messageOf(error: unknown): string {
  const first = firstOf(error);
  return withoutCredentials(first instanceof Error ? first.message : String(first));
}

/** The codes with which Node or mysql2 refuses a server's certificate or its lack of TLS. */
export const TLS_REFUSAL = /^(ERR_TLS|CERT_|SELF_SIGNED|DEPTH_ZERO|UNABLE_TO_VERIFY|HANDSHAKE_NO_SSL)/;

export type TlsFailure = 'not-offered' | 'demanded' | 'host-name' | 'certificate' | 'handshake';

/**
 * How servers refuse a login that has no TLS. Their codes do not tell: they also stand for other refusals, or for a broken
 * connection. Postgres uses the same words for a host that no rule allows, so its remedy must cover that too.
 */
const TLS_DEMANDS = [
  /pg_hba\.conf.*, (no encryption|SSL off)$/,
  /SSL (connection is )?required/, // PgBouncer, Azure
  /connection is insecure/, // Neon
  /requires TLS connections/, // RDS Proxy
  /needs the server's RSA public key/, // mysql2 without allowPublicKeyRetrieval, if the server has not cached the login
];

/** Whether OpenSSL has given up, as when the two sides share no version or cipher. A connection that was lost meanwhile does not count. */
export function isFailedHandshake(error: unknown): boolean {
  return messageOf(error).includes(' routines:');
}

/** Classifies by message as well, because mysql2 overwrites Node's code. A connection lost during the handshake is null. */
export function tlsFailureOf(error: unknown): TlsFailure | null {
  const code = codeOf(error);
  const message = messageOf(error);
  if (code === 'HANDSHAKE_NO_SSL_SUPPORT' || message === 'The server does not support SSL connections')
    return 'not-offered';
  if (code === 'ER_SECURE_TRANSPORT_REQUIRED' || TLS_DEMANDS.some((demand) => demand.test(message)))
    return 'demanded';
  if (!/SSL|TLS|CERT|CRL|UNABLE_TO_VERIFY/.test(code)) return null;
  if (message.includes('altnames')) return 'host-name';
  if (isFailedHandshake(error)) return 'handshake';
  return /certificate|CRL/.test(message) ? 'certificate' : null;
}
