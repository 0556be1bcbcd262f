import {
  createOutbox,
  createPartitions,
  insertEvents,
  mysql2Executor,
  pgExecutor,
  type Executor,
} from '@strandline/outbox';
import { addCounter, COUNTER_START, migrationDdl } from '@strandline/outbox/internal/ddl';
import { runSql, testDatabase, testMysqlDatabase } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';

const TABLE = { schema: null, name: 'strandline_outbox' };
const WITHOUT_COUNTER = 'alter table strandline_outbox drop column seq';

async function write(executor: Executor, ...types: string[]): Promise<void> {
  await insertEvents(
    executor,
    types.map((type) => ({ key: 'k', type })),
  );
}

describe.each([false, true])('partitioned: %s', (partitioned) => {
  test('Postgres adds the counter without a rewrite, and a role that may only insert goes on writing', async () => {
    await using db = await testDatabase();
    const executor = pgExecutor(db.pool);
    const files = `select relname, relfilenode from pg_class where relname like 'strandline\\_outbox%' and relkind in ('r', 'i') order by 1`;
    const shape = `select attname, format_type(atttypid, atttypmod), attnotnull, atthasdef, attidentity from pg_attribute
      where attrelid = 'strandline_outbox'::regclass and attnum > 0 and not attisdropped order by attname`;
    await createOutbox(executor, { partitioned });
    const created = await runSql(db.url, shape);
    await runSql(db.url, WITHOUT_COUNTER);
    await write(executor, 'old');
    const before = await runSql(db.url, files);

    await runSql(db.url, ...addCounter('postgres', TABLE, { partitioned }));

    expect(await runSql(db.url, files)).toEqual(before);
    expect(await runSql(db.url, shape)).toEqual(created);
    if (partitioned) await createPartitions(executor, { days: 1 });
    const rows = await runSql(
      db.url,
      // The role goes with the transaction, which is never committed.
      'begin',
      `create role ${db.name}_writer`,
      `grant insert on strandline_outbox to ${db.name}_writer`,
      `set role ${db.name}_writer`,
      `insert into strandline_outbox (key, type, created_at) values ('k', 'first', now() + interval '1 day'), ('k', 'second', now())`,
      'reset role',
      'select type, seq::float8 from strandline_outbox order by seq',
    );
    expect(rows).toEqual([
      { type: 'old', seq: 0 },
      { type: 'first', seq: COUNTER_START },
      { type: 'second', seq: COUNTER_START + 1 },
    ]);
  });

  test.each(['mysql', 'mariadb'] as const)('%s adds the counter that a new table has', async (kind) => {
    await using db = await testMysqlDatabase(kind);
    const executor = mysql2Executor(db.pool, kind);
    const shape = `select column_name, column_type, is_nullable, column_key, extra from information_schema.columns
      where table_schema = database() order by column_name`;
    await createOutbox(executor, { partitioned });
    const created = await runSql(db.url, shape);
    await runSql(db.url, WITHOUT_COUNTER);
    await write(executor, 'old');

    await runSql(db.url, ...addCounter(kind, TABLE, { partitioned }));

    expect(await runSql(db.url, shape)).toEqual(created);
    if (partitioned) await createPartitions(executor, { days: 1 });
    await write(executor, 'first', 'second');
    const rows = await runSql(db.url, 'select type, seq + 0e0 as seq from strandline_outbox order by seq');
    expect(rows).toEqual([
      { type: 'old', seq: 1 },
      { type: 'first', seq: COUNTER_START },
      { type: 'second', seq: COUNTER_START + 1 },
    ]);
  });
});

test("a migration closes the counter's sequence, and also runs on a table without a counter", async () => {
  await using db = await testDatabase();
  const isOpen = await runSql(
    db.url,
    'alter default privileges grant all on sequences to public',
    ...migrationDdl('postgres', TABLE),
    `select has_sequence_privilege('public', 'strandline_outbox_seq_seq', 'usage, select, update') as open`,
  );
  expect(isOpen).toEqual([{ open: false }]);
  await expect(runSql(db.url, WITHOUT_COUNTER, ...migrationDdl('postgres', TABLE))).resolves.toEqual([]);
});
