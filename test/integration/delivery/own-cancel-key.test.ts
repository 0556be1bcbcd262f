import { PostgresDatabase } from '@strandline/postgres/setup';
import { MysqlEndpoint } from '@strandline/sql';
import {
  asReader,
  insertRows,
  outboxSource,
  rowsOf,
  TcpProxy,
  testMysqlDatabase,
} from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { createConnector, withSession } from '../../../packages/mysql/src/connection/connection.js';
import { LongQueries } from '../../../packages/mysql/src/connection/long-queries.js';
import { App } from '../shared/source-app.js';

/** Replaces the process id in BackendKeyData, as a proxy does that routes cancel requests itself. */
function withOwnKey(chunk: Buffer): Buffer {
  const at = chunk.indexOf('K\0\0\0\x0c');
  if (at >= 0) chunk.writeInt32BE(chunk.readInt32BE(at + 5) + 1_000_000_000, at + 5);
  return chunk;
}

/** Replaces the connection id in the greeting: packet 0, protocol 10, the version, and then the id. */
function withOwnId(chunk: Buffer): Buffer {
  if (chunk[3] === 0 && chunk[4] === 10) chunk.writeUInt32LE(1_000_000_000, chunk.indexOf(0, 5) + 1);
  return chunk;
}

test('behind a proxy with its own cancel key, Postgres confirms the owner after a stall', async () => {
  await using app = await App.create();
  await using proxy = await TcpProxy.startPlain(app.db.url, withOwnKey);
  const owner = await app.start({ url: outboxSource(app.db, asReader(proxy.url)).url });
  // Blocks the event loop, as a long garbage collection does.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_500);
  await insertRows(app.db.pool, rowsOf('a'));
  await app.untilHandled(1);
  expect(app.log.has('the process stalled')).toBe(true);
  expect(owner.status().source?.reconnects).toBe(0);
  await app.stop(owner);

  const setup = new PostgresDatabase({
    protocol: 'postgres',
    url: proxy.url,
    user: 'postgres',
    target: 'test',
  });
  expect((await setup.survey([])).notes).toEqual([]);
});

test('behind a proxy with its own connection ids, a long MySQL query is not taken for a lost one', async () => {
  await using db = await testMysqlDatabase('mysql');
  await using proxy = await TcpProxy.startPlain(db.url, withOwnId);
  const timeouts = { connectTimeout: 10_000, silenceTimeout: 10_000 };
  const connector = createConnector(new MysqlEndpoint(proxy.url), timeouts, new AbortController().signal);
  const rows = await withSession(connector, (sql) =>
    new LongQueries(connector, sql, 40).bytes('select sleep(0.6)'),
  );
  expect(String(rows)).toBe('0');
});
