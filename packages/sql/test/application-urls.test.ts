import { expect, test } from 'vitest';
import {
  canonicalUrl,
  databaseKindOf,
  MysqlEndpoint,
  mysqlPoolOptions,
  PostgresEndpoint,
  postgresPoolOptions,
} from '../src/index.js';

test.each([
  ['postgresql+psycopg://u:p@h/d', 'postgres://u:p@h/d'],
  [' postgis://u:p@a:1,b:2/d?sslmode=require\r', 'postgres://u:p@a:1,b:2/d?sslmode=require'],
  ['jdbc:postgresql://h:5432/d?user=u&password=p%40ss&ssl=true', 'postgres://u:p%40ss@h:5432/d?ssl=true'],
  ['r2dbc:pool:postgresql://u:p@h/d', 'postgres://u:p@h/d'],
  ['postgres://h/d?password=p?sslmode=require', 'postgres://:p@h/d?sslmode=require'],
  ['mysql2://u:p@h/d', 'mysql://u:p@h/d'],
  ['mariadb+mariadbconnector://u:p@h/d', 'mysql://u:p@h/d'],
  ['jdbc:mysql://h/d?user=u&password=a#b&sslMode=REQUIRED', 'mysql://u:a%23b@h/d?sslMode=REQUIRED'],
  ['jdbc:mariadb://h/d?user=u&password=a+b%', 'mysql://u:a%2Bb%25@h/d'],
  ['mysql://u:p@h/d?user=other', 'mysql://u:p@h/d'],
  ['mysql+pymysql://u@h/d?ssl_ca=ca.pem', 'mysql://u@h/d?ssl_ca=ca.pem&ssl-mode=VERIFY_IDENTITY'],
])('%j is read as %s', (given, expected) => {
  expect(canonicalUrl(given)).toBe(expected);
});

test.each([
  'redis://h',
  'jdbc:sqlserver://h',
  'mysqlx://h',
  'mysql+ssl://h',
  'mysql+srv://h',
  'prisma+postgres://h',
  'h/d',
])('%s is no supported URL', (url) => {
  expect(databaseKindOf(url)).toBeNull();
  expect(canonicalUrl(url)).toBe(url);
});

test.each([
  ['mariadb://u@h/d?ssl-mode=VERIFY_CA', true, false],
  ['jdbc:mysql://h/d?sslMode=VERIFY_IDENTITY', true, true],
  ['jdbc:mariadb://h/d?useSsl=true', true, true],
  ['jdbc:mariadb://h/d?useSSL=true&disableSslHostnameVerification=true', true, false],
  ['jdbc:mariadb://h/d?useSsl=true&trustServerCertificate=true', false, false],
  ['jdbc:mariadb://h/d?sslMode=trust', false, false],
  ['mysql2://u@h/d?sslverify=true', true, true],
])('%s keeps the checks of its driver', (url, rejectUnauthorized, verifyIdentity) => {
  const ssl = { rejectUnauthorized, verifyIdentity };
  expect(new MysqlEndpoint(url).settings.options.ssl).toEqual(ssl);
  expect(new MysqlEndpoint({ uri: url }).settings.options.ssl).toEqual(ssl);
  expect(mysqlPoolOptions(url).ssl).toEqual(ssl);
});

test("a pool may fetch the server's public key only if its URL allows that", () => {
  expect(mysqlPoolOptions('jdbc:mysql://h/d?allowPublicKeyRetrieval=true')).toHaveProperty(
    'allowPublicKeyRetrieval',
    true,
  );
  expect(mysqlPoolOptions('mysql://u@h/d')).not.toHaveProperty('allowPublicKeyRetrieval');
});

test('a TLS parameter that cannot be honoured is refused', () => {
  expect(() => new PostgresEndpoint('jdbc:postgresql://h/d?sslfactory=com.example.Pinned')).toThrow(
    /sslfactory/,
  );
  expect(() => new MysqlEndpoint('jdbc:mysql://h/d?trustCertificateKeyStoreUrl=file:a.jks')).toThrow(
    /KeyStore/,
  );
  expect(() => postgresPoolOptions('postgres://h/d?channel_binding=require')).toThrow(/cannot honour/);
});

test.each([
  ['schema=Shop', ['Shop']],
  ['currentSchema=Shop,%22Other%22', ['shop', 'Other']],
  ['connection_limit=5', []],
])('?%s selects the schemas %j', (query, schemas) => {
  expect(new PostgresEndpoint(`postgresql://u@h/d?${query}`).settings.schemas).toEqual(schemas);
});

test("a pool gets the URL's login, TLS and schema", () => {
  expect(postgresPoolOptions('jdbc:postgresql://h:1/d?user=u&password=p&ssl=true&schema=a+b')).toMatchObject({
    host: 'h',
    port: 1,
    user: 'u',
    password: 'p',
    database: 'd',
    ssl: {},
    options: '-c search_path="a\\ b","$user","public"',
  });
});
