import { describe, expect, it } from 'vitest';
import { MysqlEndpoint } from '../src/connect/mysql-endpoint.js';
import { tlsFailureOf } from '../src/errors/driver-error.js';

const refusal = (code: string, message: string, errno?: number): Error =>
  Object.assign(new Error(message), { code, errno });

const WHO = 'for host "10.0.0.1", user "app", database "shop"';
const INSECURE = refusal('ER_SECURE_TRANSPORT_REQUIRED', 'Connections using insecure transport…', 3159);
const DENIED = refusal('ER_ACCESS_DENIED_ERROR', "Access denied for user 'app'@'10.0.0.1'", 1045);

it.each([
  ['hostssl', '28000', `no pg_hba.conf entry ${WHO}, no encryption`],
  ['hostssl before Postgres 14', '28000', `no pg_hba.conf entry ${WHO}, SSL off`],
  ['hostnossl with reject', '28000', `pg_hba.conf rejects connection ${WHO}, no encryption`],
  ['PgBouncer', '08P01', 'SSL required'],
  ['Neon', '28000', 'connection is insecure (try using `sslmode=require`)'],
  ['Azure', '28000', 'SSL connection is required. Please specify SSL options and retry.'],
  ['RDS Proxy', '28000', 'This RDS Proxy requires TLS connections'],
  ['MySQL', 'ER_SECURE_TRANSPORT_REQUIRED', INSECURE.message],
])('recognizes the demand for TLS of %s', (_, code, message) => {
  expect(tlsFailureOf(refusal(code, message))).toBe('demanded');
});

it.each([
  ['28000', `no pg_hba.conf entry ${WHO}, SSL encryption`],
  ['28000', 'connection requires a valid client certificate'],
  ['28P01', 'password authentication failed for user "app"'],
])('sees no demand for TLS in %s: %s', (code, message) => {
  expect(tlsFailureOf(refusal(code, message))).toBeNull();
});

describe('a login that is refused without TLS', () => {
  it.each([
    ['a demand for TLS', INSECURE, false, false],
    ['a demand for TLS', INSECURE, true, true],
    ['denied access', DENIED, false, false],
    ['denied access', DENIED, true, false],
  ])('%s (%#)', async (_, cause, hasConnected, transient) => {
    const endpoint = new MysqlEndpoint('mysql://app:secret@db/shop?ssl-mode=DISABLED');
    if (hasConnected) await endpoint.connect(() => Promise.resolve());
    await expect(endpoint.connect(() => Promise.reject(cause))).rejects.toMatchObject({
      code: 'SQL_LOGIN',
      remedy: expect.stringContaining('ssl-mode=REQUIRED') as string,
      cause,
      transient,
    });
  });
});
