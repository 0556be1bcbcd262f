import { startMysql, type MysqlServer } from '@strandline/servers';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

const unavailable = () => startMysql({ version: '5.7', origin: 'local' });

test('needs the server itself', async () => {
  expect((await unavailable()).version).toMatch(/^5/);
});

describe('needs the server in a hook', () => {
  let server: MysqlServer;
  beforeAll(async () => {
    server = await unavailable();
  });
  afterAll(() => server[Symbol.asyncDispose]());
  test('uses it', () => {
    expect(server.version).toMatch(/^5/);
  });
});

test('has a false property', async () => {
  await fc.assert(fc.property(fc.nat(), (n) => n < 0));
});
