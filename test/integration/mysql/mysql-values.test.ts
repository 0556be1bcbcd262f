import type { OutboxEvent } from '@strandline/core';
import {
  testMysqlDatabase,
  TestLog,
  uniqueName,
  waitUntil,
  type TestMysqlDatabase,
} from '@strandline/test-kit';
import { definePipeline, memoryOffsets, mysql, type Pipeline } from 'strandline';
import { describe, expect, test } from 'vitest';

function valuesPipeline(
  db: TestMysqlDatabase,
  outbox: Parameters<typeof mysql>[0]['outbox'],
  events: OutboxEvent[],
  more: Partial<Parameters<typeof mysql>[0]> = {},
): Pipeline {
  return definePipeline({
    name: uniqueName(),
    source: mysql({ url: db.url, serverId: db.serverId(), start: 'snapshot', ...more, outbox }),
    offsets: memoryOffsets(),
    onUndeliverable: 'stop',
    log: new TestLog(),
    handle: (event) => void events.push(event),
  });
}

/** Inserts as an application with a permissive session does. */
async function insert(db: TestMysqlDatabase, statements: readonly string[]): Promise<void> {
  const connection = await db.pool.getConnection();
  try {
    await connection.query("set session sql_mode = '', session time_zone = '+00:00', names utf8mb4");
    for (const statement of statements) await connection.query(statement);
    await connection.query('set session sql_mode = default, session time_zone = default');
  } finally {
    connection.release();
  }
}

describe.each(['mysql', 'mariadb'] as const)('the columns of %s', (kind) => {
  test('a usual outbox, whose mapped columns follow unmapped ones of every width', async () => {
    await using db = await testMysqlDatabase(kind);
    const unmapped: (readonly [string, string])[] = [
      ...[0, 1, 2, 3, 4, 5, 6].flatMap((digits) =>
        ['datetime', 'timestamp', 'time'].map(
          (type) => [`${type}(${String(digits)}) null`, 'now(6)'] as const,
        ),
      ),
      ...['tinyint', 'smallint', 'mediumint', 'int', 'bigint'].map((type) => [type, '-1'] as const),
      ...['char(3)', 'char(200)', 'binary(16)', 'tinytext', 'longblob', 'json'].map(
        (type) => [type, "'1'"] as const,
      ),
      ["enum('a','b')", "'b'"],
    ];
    const columns = unmapped.map(([type], index) => `u${String(index)} ${type}`).join(', ');
    await insert(db, [
      `create table outbox (${columns}, id int unsigned, k char(100), type varchar(20), payload json) character set utf8mb4`,
    ]);
    const events: OutboxEvent[] = [];
    const outbox = { table: 'outbox', id: 'id', key: 'k', type: 'type', payload: 'payload' };
    await using pipeline = valuesPipeline(db, outbox, events, { start: 'now' });
    await pipeline.start();
    const [values, nulls] = [unmapped.map(([, value]) => value), unmapped.map(() => 'null')];
    await insert(db, [
      `insert into outbox values (${values.join()}, 1, 'é😀', '', '{"n": 1}'), (${nulls.join()}, 2, 'é😀', null, null)`,
      `insert into outbox values (${values.join()}, 4294967295, 'é😀', 't', '[]')`,
    ]);
    await waitUntil('the rows are handled', () => events.length === 3);
    expect(events.map(({ id, key, type, payloadText }) => [id, key, type, payloadText])).toEqual([
      ['1', 'é😀', '', '{"n": 1}'],
      ['2', 'é😀', null, null],
      ['4294967295', 'é😀', 't', '[]'],
    ]);
  });

  test.each(['json', 'text'])(
    'a large integer in a %s payload is a bigint, in the snapshot and the log',
    async (type) => {
      await using db = await testMysqlDatabase(kind);
      const ids = [9007199254740993n, -(2n ** 63n), 2n ** 64n - 1n, 7];
      const row = `insert into outbox (k, payload) values ('k', '{"ids": [${ids.join()}]}')`;
      await insert(db, [
        `create table outbox (id int auto_increment primary key, k text, payload ${type})`,
        row,
      ]);
      const events: OutboxEvent[] = [];
      const outbox = {
        table: 'outbox',
        id: 'id',
        key: 'k',
        payload: 'payload',
        payloadFormat: 'json',
      } as const;
      await using pipeline = valuesPipeline(db, outbox, events);
      await pipeline.start();
      await waitUntil('the snapshot is handled', () => events.length === 1);
      await insert(db, [row]);
      await waitUntil('the new row is handled', () => events.length === 2);
      expect(events.map(({ payload }) => payload)).toEqual([{ ids }, { ids }]);
    },
  );

  test('columns of any name and place: invisible, generated, odd, in another case', async () => {
    await using db = await testMysqlDatabase(kind);
    await insert(db, [
      `create table \`out ""'box?\` (
         \`__proto__\` int auto_increment primary key, \`Tenant ID\` varchar(9) invisible default 't', \`é"\` int,
         \`0\` varchar(9) as (concat('s', \`é"\`)) stored, \`?\` varchar(9) as (concat('v', \`é"\`)) virtual,
         \`constructor\` int default 7, \`日本\` text)`,
    ]);
    const row = 'insert into `out ""\'box?` (`é"`, `日本`) values (1, \'x\')';
    await insert(db, [row]);
    const columns = ['TENANT id', 'É"', '0', '?', 'constructor', '日本'];
    const events: OutboxEvent[] = [];
    await using pipeline = valuesPipeline(
      db,
      { table: `out ""'box?`, id: '__PROTO__', key: (cells) => cells['Tenant ID'] ?? null, columns },
      events,
    );
    await pipeline.start();
    await insert(db, [row]);
    await Promise.race([waitUntil('both are handled', () => events.length === 2), pipeline.finished]);
    expect(events.map(({ id, key }) => [id, key])).toEqual([
      ['1', 't'],
      ['2', 't'],
    ]);
    const expected = { 'TENANT id': 't', 'É"': '1', '0': 's1', '?': 'v1', constructor: '7', 日本: 'x' };
    expect(events.map((event) => event.columns)).toEqual([expected, expected]);
  });

  test('bytes that are no character of their charset stop the pipeline with the column named', async () => {
    await using db = await testMysqlDatabase(kind);
    await insert(db, [
      'create table outbox (id int auto_increment primary key, k varchar(9) character set cp1251)',
    ]);
    const events: OutboxEvent[] = [];
    await using pipeline = valuesPipeline(db, { table: 'outbox', id: 'id', key: 'k' }, events);
    await pipeline.start();
    await insert(db, ["insert into outbox (k) values ('я')", "insert into outbox (k) values (x'98'), ('я')"]);
    await expect(pipeline.finished).rejects.toMatchObject({
      code: 'MYSQL_DECODE',
      message: expect.stringContaining('column k') as string,
    });
    expect(events.map(({ key }) => key)).toEqual(['я']);
    const snapshot = valuesPipeline(db, { table: 'outbox', id: 'id', key: 'k' }, events);
    await expect(snapshot.start().then(() => snapshot.finished)).rejects.toMatchObject({
      code: 'MYSQL_DECODE',
    });
  });
});

test('a vector of MySQL, which the library can not skip, stops the pipeline with the column named', async () => {
  await using db = await testMysqlDatabase('mysql:9');
  await insert(db, [
    'create table outbox (id int auto_increment primary key, k varchar(9), embedding vector(2), w varchar(9))',
  ]);
  const events: OutboxEvent[] = [];
  await using pipeline = valuesPipeline(db, { table: 'outbox', id: 'id', key: 'k' }, events);
  const started = pipeline.start();
  await started.catch(() => undefined);
  await insert(db, ["insert into outbox (k, embedding, w) values ('a', string_to_vector('[1,2]'), 'b')"]);
  await expect(Promise.all([started, pipeline.finished])).rejects.toMatchObject({
    code: 'MYSQL_DECODE',
    message: expect.stringContaining('embedding') as string,
  });
  expect(events).toEqual([]);
});
