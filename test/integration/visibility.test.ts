import { databaseKinds, MysqlTestOutbox, TestLog, testOutbox, waitUntil } from '@strandline/test-kit';
import { definePipeline, memoryOffsets } from 'strandline';
import { assert, expect, test } from 'vitest';
import { findTable } from '../../packages/mysql/src/catalog/table.js';
import { parseMysqlOptions } from '../../packages/mysql/src/config/config.js';
import { createConnector, withSession } from '../../packages/mysql/src/connection/connection.js';
import { RowProbe } from '../../packages/mysql/src/stream/row-probe.js';

test.each(databaseKinds)(
  "%s: with visibility 'committed', a handler that reads its row on another connection always finds it",
  async (kind) => {
    await using outbox = await testOutbox(kind);
    const seen: string[] = [];
    const notFound: string[] = [];
    await using pipeline = definePipeline({
      name: 'visible',
      source: outbox.source(),
      offsets: memoryOffsets(),
      concurrency: 4,
      log: new TestLog(),
      handle: async ({ id }) => {
        if (!(await outbox.has(id))) notFound.push(id);
        seen.push(id);
      },
    });
    await pipeline.start();
    await using writers = outbox.writers({ linger: 0, interval: 0, rows: 1, rollbacks: 0, keys: 500 });
    await waitUntil('many were read back', () => seen.length >= 3_000, { progress: () => seen.length });
    await writers.stop();
    expect(notFound).toEqual([]);
  },
);

test('MySQL without GTIDs: a row counts as committed exactly when its transaction has committed', async () => {
  await using outbox = await MysqlTestOutbox.create('mysql');
  const choice = outbox.sourceChoice();
  assert('mysql' in choice);
  const config = parseMysqlOptions(choice.mysql);
  const connector = createConnector(config.connection, config, new AbortController().signal);
  const app = await outbox.db.pool.getConnection();
  using _released = { [Symbol.dispose]: app.destroy.bind(app) };
  await withSession(connector, async (sql) => {
    // Server defaults that would show uncommitted rows, or keep an old snapshot.
    await sql.run("set session autocommit = 0, session transaction_isolation = 'READ-UNCOMMITTED'");
    assert(config.outbox !== null);
    const table = await findTable(sql, config.outbox);
    assert(table.indexedId !== undefined);
    const probe = new RowProbe(sql, table, table.indexedId);
    const committed = async (): Promise<boolean[]> => [
      await probe.isCommitted('1'),
      await probe.isCommitted('2'),
    ];

    await app.query('begin');
    await app.query("insert into outbox values (1, 'kept', '', 'a', 0), (2, 'deleted', '', 'b', 0)");
    await app.query('delete from outbox where id = 2');
    expect(await committed()).toEqual([false, false]);
    await app.query('commit');
    expect(await committed()).toEqual([true, true]);

    await app.query('begin');
    await app.query('select * from outbox where id = 1 for update');
    expect(await probe.isCommitted('1'), 'a row that the application has locked').toBe(true);
    await app.query('lock tables outbox write');
    expect(await probe.isCommitted('1'), 'a locked table').toBe(true);
  });
});
