import {
  createMysqlOutbox,
  insertMysqlRows,
  mysqlOutboxSource,
  rowsOf,
  TcpProxy,
  testMysqlDatabase,
  waitUntil,
} from '@strandline/test-kit';
import { mysql, type Source } from 'strandline';
import { describe, expect, test } from 'vitest';
import { FAST_RECONNECT, startRun } from '../shared/liveness-run.js';

function through(proxy: TcpProxy): Source {
  return mysql({
    ...mysqlOutboxSource(proxy.url),
    ...FAST_RECONNECT,
    silenceTimeout: 1_500,
    connectTimeout: 1_000,
  });
}

describe.each(['mysql', 'mariadb'] as const)('a half-open connection to %s', (kind) => {
  test('does not block the next owner when the server is stuck writing to it', async () => {
    await using db = await testMysqlDatabase(kind);
    await createMysqlOutbox(db);
    await using proxy = await TcpProxy.start(db.url);
    await using run = await startRun(through(proxy));
    proxy.freeze('all');
    // More than the socket buffers hold.
    await db.pool.query('CREATE TABLE filler (bytes longblob)');
    for (let row = 0; row < 16; row += 1)
      await db.pool.query(`INSERT INTO filler VALUES (repeat('x', 1000000))`);
    await insertMysqlRows(db.pool, rowsOf('k'));
    await run.history.untilSucceeded(1);
    expect(run.pipeline.status().epoch).toBeGreaterThan(1);
  });

  test.each(['sql', 'all'] as const)(
    'that holds the lock ends ownership, which returns once the server frees the lock (%s sessions frozen)',
    async (which) => {
      await using db = await testMysqlDatabase(kind);
      await createMysqlOutbox(db);
      await using proxy = await TcpProxy.startPlain(db.url);
      await using run = await startRun(through(proxy));
      await insertMysqlRows(db.pool, rowsOf('k'));
      await run.history.untilSucceeded(1);
      await waitUntil('the offset is saved', () => run.pipeline.status().unsaved === 0);
      proxy.freeze(which);
      await waitUntil('ownership is lost', () => run.log.has('lost ownership'));
      expect(run.pipeline.status().epoch).toBe(1);
      await insertMysqlRows(db.pool, rowsOf('k', 'k'));
      await run.history.untilSucceeded(3);
      expect(run.history.ids('started').length).toBe(3);
      expect(run.pipeline.status().epoch).toBeGreaterThan(1);
    },
  );
});
