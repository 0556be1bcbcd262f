import { startMysql, startReplica } from '@strandline/servers';
import { MysqlTestOutbox, rowsOf, testMysqlDatabase } from '@strandline/test-kit';
import { createConnection } from 'mysql2/promise';
import { describe, expect, test } from 'vitest';
import { CONTINUOUSLY, oldRowsIn, prunerOf, PruneStage, untilEmpty, untilPruning } from './prune-stage.js';

describe.each(['mysql', 'mariadb'] as const)('pruning on %s', (kind) => {
  test('finds old rows by a column or by their ids, with any primary key', async () => {
    await using db = await testMysqlDatabase(kind);
    const old = { keep: 3_600_000 };
    const recreate = async (columns: string, ...rows: string[]): Promise<void> => {
      await db.pool.query('DROP TABLE IF EXISTS outbox');
      // The mapped id column must exist, whatever the primary key is.
      const id = columns.startsWith('id ') ? '' : 'id int invisible, ';
      await db.pool.query(`CREATE TABLE outbox (\`key\` varchar(9), payload text, ${id}${columns})`);
      for (const row of rows) await db.pool.query(`INSERT INTO outbox VALUES ('k', '{}', ${row})`);
    };
    const ago = (minutes: number): string => `utc_timestamp() - interval ${String(minutes)} minute`;
    await recreate(
      'a int, b varchar(9), at datetime, primary key (a, b), key (at)',
      `1, 'it''s', ${ago(90)}`,
      `2, 'b?', ${ago(1)}`,
    );
    expect(await oldRowsIn(db.url, { ...old, createdAt: 'at' })).toEqual(['1', "it's"]);
    await recreate(
      'a int, b varchar(9), at datetime, primary key (a, b)',
      `1, 'it''s', ${ago(90)}`,
      `2, 'b?', ${ago(100)}`,
    );
    {
      await using pruner = await prunerOf(db.url, { ...old, createdAt: 'at' });
      const first = await pruner.look(null, 1);
      expect(first).toEqual({ old: [['1', "it's"]], looked: 1, last: ['1', "it's"] });
      const second = await pruner.look(first.last, 1);
      expect(second.old).toEqual([['2', 'b?']]);
      expect(await pruner.remove([...first.old, ...second.old, ['3', 'c']])).toBe(2);
    }
    // These values look like column references in the DELETE statement.
    await recreate('b varchar(9) primary key, at datetime', `'foo."bar', ${ago(90)}`, `'fo"bar', ${ago(90)}`);
    {
      await using pruner = await prunerOf(db.url, { ...old, createdAt: 'at' });
      await pruner.look(null, 10);
      expect(await pruner.remove([['foo."bar']])).toBe(1);
      expect((await pruner.look(null, 10)).old).toEqual([['fo"bar']]);
    }
    const hex = (minutes: number, version: string): string =>
      `${(Date.now() - minutes * 60_000).toString(16).padStart(12, '0')}${version}00080000000000000ff`.slice(
        0,
        32,
      );
    await recreate(
      'id binary(16) primary key',
      ...[hex(1, '7'), hex(90, '7'), hex(95, '4')].map((id) => `X'${id}'`),
    );
    const [found = ''] = await oldRowsIn(db.url, { ...old, createdAt: { id: 'uuidv7' } });
    expect(found.slice(12, 13)).toBe('7');
    {
      await using pruner = await prunerOf(db.url, { ...old, createdAt: { id: 'uuidv7' } });
      await pruner.look(null, 10);
      expect(await pruner.remove([[found]])).toBe(1);
      expect((await pruner.look(null, 10)).old).toEqual([]);
    }
    await expect(oldRowsIn(db.url, old)).rejects.toMatchObject({ code: 'MYSQL_PRUNE_TIME' });

    await recreate(`at date primary key) PARTITION BY RANGE COLUMNS (at) (PARTITION a VALUES LESS THAN ('2020-01-01'),
      PARTITION b VALUES LESS THAN ('2021-01-01'), PARTITION c VALUES LESS THAN ('2090-01-01')`);
    {
      await using pruner = await prunerOf(db.url, { ...old, createdAt: 'at' });
      const [a, b] = ['a', 'b'].map((name) => ({ name, setAside: false }));
      expect(await pruner.partitions()).toEqual([a, b]);
      expect(await pruner.setAside(a ?? expect.fail())).toBe('done');
      const [detached, ...others] = await pruner.partitions();
      expect(detached?.setAside).toBe(true);
      expect(others).toEqual([b]);
      await pruner.drop(detached ?? expect.fail());
    }
  });

  test('keeps the rows of a partition that is set aside, and a row that enters it before the drop', async () => {
    await using db = await testMysqlDatabase(kind);
    await db.pool
      .query(`CREATE TABLE outbox (id int, \`key\` varchar(9), payload text, at date, primary key (id, at))
      PARTITION BY RANGE COLUMNS (at) (PARTITION a VALUES LESS THAN ('2021-01-01'), PARTITION b VALUES LESS THAN (MAXVALUE))`);
    const insert = (id: number): Promise<unknown> =>
      db.pool.query("INSERT INTO outbox VALUES (?, 'k', '{}', '2020-01-01')", [id]);
    const rowsIn = async (table: string): Promise<unknown> =>
      (await db.pool.query(`SELECT id FROM ${table}`))[0];
    await insert(1);
    await using pruner = await prunerOf(db.url, { keep: 3_600_000, createdAt: 'at' });
    expect(await pruner.setAside({ name: 'a', setAside: false })).toBe('done');
    const [aside = expect.fail('No partition is set aside.')] = await pruner.partitions();
    expect(await rowsIn(aside.name.replaceAll('"', '`'))).toEqual([{ id: 1 }]);

    await insert(2);
    expect(await pruner.drop(aside)).toBe('done');
    expect(await rowsIn('outbox')).toEqual([{ id: 2 }]);
    expect(await pruner.partitions()).toEqual([{ name: 'a', setAside: false }]);
  });

  // The values are from the years 2020 and 2100. Those that contain no time sort before both.
  test.each([
    ['milliseconds', 'bigint', 'id', '1577836800000', ['4102444800000']],
    [
      'a UUIDv7 as text',
      'char(36)',
      { id: 'uuidv7' },
      '016f5e66-e800-7000-8000-000000000000',
      ['03bb2cc3-d800-7000-8000-000000000000', '00000000-0000-4000-8000-000000000000', '00000000-0000-7'],
    ],
    [
      'a ULID',
      'char(26)',
      { id: 'ulid' },
      '01DXF6DT000000000000000000',
      ['03QCPC7P000000000000000000', '00'],
    ],
  ] as const)('keeps a row that is new or of unknown age, by %s', async (_, type, createdAt, old, kept) => {
    await using db = await testMysqlDatabase(kind);
    await db.pool.query(`CREATE TABLE outbox (id ${type} primary key, \`key\` varchar(9), payload text)`);
    await db.pool.query('INSERT INTO outbox VALUES ?', [[old, ...kept].map((id) => [id, 'k', '{}'])]);
    expect(await oldRowsIn(db.url, { keep: 3_600_000, createdAt })).toEqual([old]);
  });
});

test('pruning on MySQL pauses while a replica lags', async () => {
  await using server = await startMysql({ exclusive: true });
  await using replica = await startReplica(server);
  await using outbox = await MysqlTestOutbox.create('mysql', server.url);
  const { db } = outbox;
  await db.pool.query('ALTER TABLE outbox ADD created_at timestamp(6) NOT NULL DEFAULT current_timestamp(6)');
  await replica.catchUp();
  const held = await createConnection({ uri: replica.url, allowPublicKeyRetrieval: true });
  await held.query('FLUSH TABLES WITH READ LOCK');
  await using stage = new PruneStage(outbox);
  const prune = { keep: 0, ...CONTINUOUSLY, replicas: [replica.url], replicaLag: { time: 500 } };
  const ids = await outbox.insert(rowsOf('before'));
  const behind = 'SELECT timestampdiff(second, max(created_at), now(6)) > 1 AS behind FROM outbox';
  await db.waitFor('the replica is behind by more than a second', behind);
  const pipeline = await stage.start('orders', prune, 'snapshot');
  const { paused } = await untilPruning('pruning pauses', pipeline, (figures) => figures.paused !== null);
  expect(paused?.kind).toBe('replicas');
  expect(paused?.why).toMatch(/^the replica .*:\d+ is \d+ ms behind$/);
  expect(await outbox.idsAbove('0')).toEqual(ids);
  await held.query('UNLOCK TABLES');
  await held.end();
  await untilEmpty(outbox);
});
