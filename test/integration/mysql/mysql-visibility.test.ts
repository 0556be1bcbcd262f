import { startMariadb, startMysql } from '@strandline/servers';
import { MysqlTestOutbox, rowsOf, testDatabase, waitUntil } from '@strandline/test-kit';
import { deadLetters } from 'strandline';
import { assert, expect, test } from 'vitest';
import { definedPipelines } from '../../../packages/delivery/src/environment/defined.js';
import { findTable } from '../../../packages/mysql/src/catalog/table.js';
import { parseMysqlOptions } from '../../../packages/mysql/src/config/config.js';
import { createConnector, withSession } from '../../../packages/mysql/src/connection/connection.js';
import { RowProbe } from '../../../packages/mysql/src/stream/row-probe.js';
import { Pipelines } from '../shared/pipelines.js';

test("MariaDB: with visibility 'committed', a transaction that is logged and waits for its commit is handed out once it is visible", async () => {
  const waitMs = 400;
  // The log is sent to readers, and the commit waits for one of them to acknowledge it: no one does.
  await using server = await startMariadb({
    exclusive: true,
    settings: {
      'rpl-semi-sync-master-timeout': String(waitMs),
      'rpl-semi-sync-master-wait-point': 'AFTER_SYNC',
    },
  });
  await using outbox = await MysqlTestOutbox.create('mariadb', server.url);
  const { pool } = outbox.db;
  // On this server, the write that precedes the first call would wait too.
  await using elsewhere = await testDatabase();
  const run = async (visibility: 'committed' | 'logged'): Promise<boolean[]> => {
    const found: boolean[] = [];
    // It stays in the config when it has stopped, so the next one is a further consumer and no rename.
    definedPipelines().add({ name: visibility });
    await using app = new Pipelines(outbox, visibility);
    await app.start(async ({ id }) => void found.push(await outbox.has(id)), {
      source: { visibility },
      deadLetters: deadLetters({ postgres: { url: elsewhere.url } }),
    });
    for (let round = 1; round <= 3; round += 1) {
      // It gives up waiting after the first time, until it is switched on again.
      await pool.query('SET GLOBAL rpl_semi_sync_master_enabled = OFF');
      await pool.query('SET GLOBAL rpl_semi_sync_master_enabled = ON');
      const startedAt = performance.now();
      await outbox.insert(rowsOf('k'));
      expect(performance.now() - startedAt, 'the commit waited').toBeGreaterThan(waitMs / 2);
      await waitUntil('it is handled', () => found.length === round);
    }
    return found;
  };
  expect(await run('logged'), 'the race is there').toEqual([false, false, false]);
  expect(await run('committed')).toEqual([true, true, true]);
});

test('MySQL without GTIDs: a row counts as committed exactly when its transaction has committed', async () => {
  await using server = await startMysql({ exclusive: true });
  await using outbox = await MysqlTestOutbox.create('mysql', server.url);
  const choice = outbox.sourceChoice();
  assert('mysql' in choice);
  const config = parseMysqlOptions(choice.mysql);
  const connector = createConnector(config.connection, config, new AbortController().signal);
  const app = await outbox.db.pool.getConnection();
  using _released = { [Symbol.dispose]: app.destroy.bind(app) };
  // Server defaults that would show uncommitted rows, or keep an old snapshot.
  await app.query("set global autocommit = 0, global transaction_isolation = 'READ-UNCOMMITTED'");
  await withSession(connector, async (sql) => {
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
