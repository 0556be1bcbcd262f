import { expect, test } from 'vitest';
import { MysqlEndpoint } from '../src/connect/mysql-endpoint.js';
import { PostgresEndpoint } from '../src/connect/postgres-endpoint.js';

test.each([
  ['postgres://user:hunter2@db:5432/shop?sslmode=disable', 'db:5432'],
  ['postgres://user@DB2:5433,db1:5432/shop', 'db1:5432,db2:5433'],
  ['postgres:///shop?host=db1,db2&port=5432,5433', 'db1:5432,db2:5433'],
  ['postgres:///shop?host=/run/Postgres&port=5432', '/run/Postgres:5432'],
  ['mysql://user:hunter2@DB/shop', 'db:3306'],
])('the address of %s is %s', (url, address) => {
  const endpoint = url.startsWith('mysql') ? new MysqlEndpoint(url) : new PostgresEndpoint(url);
  expect(endpoint.canonicalAddress).toBe(address);
});
