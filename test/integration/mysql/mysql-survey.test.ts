import { MysqlDatabase } from '@strandline/mysql/setup';
import { asReader, testMysqlDatabase } from '@strandline/test-kit';
import { expect, test } from 'vitest';

test.each(['mysql', 'mariadb'] as const)(
  'on %s, init sees tables and JSON columns as the stream does',
  async (kind) => {
    await using db = await testMysqlDatabase(kind);
    await db.pool.query(
      'create table outbox (id bigint primary key auto_increment, k char(9), body json not null, unique (k, id))',
    );
    // MariaDB's check constraint keeps the column's former name.
    await db.pool.query('alter table outbox rename column body to payload');
    await db.pool.query('create view outbox_view as select * from outbox');

    // The reader may only select from the table, so information_schema hides its check constraints.
    for (const url of [db.url, asReader(db.url)]) {
      const survey = await new MysqlDatabase({
        protocol: 'mysql',
        url,
        user: 'reader',
        target: 'test',
      }).survey(['outbox*']);

      expect(survey.matches).toEqual([{ schema: db.name, name: 'outbox' }]);
      expect(survey.tables).toMatchObject([
        {
          columns: [
            { name: 'id', isSerial: true, nullable: false },
            { name: 'k', type: 'char(9)', nullable: true },
            { name: 'payload', type: 'json' },
          ],
          primaryKey: ['id'],
          uniqueKeys: expect.arrayContaining([['id'], ['k', 'id']]) as unknown,
          obstacle: null,
        },
      ]);
    }
  },
);

test("on MySQL, init finds deletes in the server's counters", async () => {
  await using db = await testMysqlDatabase('mysql');
  const session = await db.pool.getConnection();
  await session.query('create table outbox (id char(1) primary key)');
  await session.query('set sql_log_bin = 0');
  await session.query("insert into outbox values ('a'), ('b')");
  await session.query("delete from outbox where id = 'a'");
  session.destroy();

  const setup = new MysqlDatabase({ protocol: 'mysql', url: db.url, user: db.name, target: 'test' });
  const sampled = await Promise.all((await setup.survey([])).tables.map((table) => setup.sample(table)));
  expect(sampled).toMatchObject([{ hasDeletes: true }]);
});
