import type { OutboxEvent, OutboxReader, Source } from '@strandline/core';
import {
  databaseKinds,
  MysqlTestOutbox,
  PostgresTestOutbox,
  rowsInTurn,
  TestLog,
  testOutbox,
  type DatabaseKind,
  type TestOutbox,
} from '@strandline/test-kit';
import { mysql, postgres } from 'strandline';
import { describe, expect, it, onTestFinished } from 'vitest';
import { App } from '../shared/source-app.js';

const request = {
  pipeline: 'rows',
  log: new TestLog(),
  get signal() {
    return new AbortController().signal;
  },
};

async function run(outbox: TestOutbox, sql: string): Promise<void> {
  if (outbox instanceof PostgresTestOutbox) await outbox.db.pool.query(sql);
  if (outbox instanceof MysqlTestOutbox) await outbox.db.pool.query(sql);
}

function sourceWith(outbox: TestOutbox, mapping: { readonly id: string }): Source {
  const choice = outbox.sourceChoice();
  return 'postgres' in choice
    ? postgres({ ...choice.postgres, outbox: { ...choice.postgres.outbox, ...mapping } })
    : mysql({ ...choice.mysql, outbox: { ...choice.mysql.outbox, ...mapping } });
}

async function open(source: Source): Promise<OutboxReader> {
  const reader = await source.outbox?.(request);
  if (reader === null || reader === undefined) throw new Error('The source has no outbox reader.');
  onTestFinished(() => reader.close());
  return reader;
}

async function scanned(pages: AsyncIterable<readonly string[]>): Promise<string[]> {
  const ids: string[] = [];
  for await (const page of pages) ids.push(...page);
  return ids;
}

/** Column types with two literals each. */
const BOTH = [
  ['bigint', '9007199254740993', '9007199254740992'],
  ['decimal(30,2)', '12345678901234567890123.10', '-1'],
  ['varchar(40)', "'it''s {a,\"b\"} ?'", "'NULL'"],
  ['char(8)', "'ab'", "'ä'"],
] as const;
const UUID = ['uuid', "'f0000000-0000-4000-8000-000000000001'", "'00000000-0000-4000-8000-000000000002'"];
const BINARY = ['binary(4)', "x'00ff'", "x'27005c01'"];
const ID_TYPES: Readonly<Record<DatabaseKind, readonly (readonly string[])[]>> = {
  postgres: [...BOTH, UUID, ['bytea', "'\\x00ff'", "'\\x27'"], ['json', "'[1]'", "'{}'"]],
  mysql: [...BOTH, BINARY, ['text charset latin1', "'é'", "'e'"]],
  mariadb: [...BOTH, BINARY, UUID],
};

describe.each(databaseKinds)('the outbox reader on %s', (kind) => {
  it('returns the events that the log delivered, for any type of id', async () => {
    await using outbox = await testOutbox(kind);
    const types = ID_TYPES[kind];
    const names = types.map((_, index) => `c${String(index)}`);
    await run(
      outbox,
      `alter table outbox ${types.map(([type = ''], i) => `add c${String(i)} ${type}`).join()}`,
    );
    if (kind !== 'postgres') await run(outbox, 'alter table outbox drop token, drop place');
    const from = { ...request, from: 'now' } as const;
    const logs = [];
    for (const id of names) logs.push(await sourceWith(outbox, { id }).reader(from));
    const key = kind === 'postgres' ? 'key' : '`key`';
    const rows = [1, 2].map((n) => `('k', 'p', ${types.map((type) => type[n]).join()})`);
    await run(outbox, `insert into outbox (${key}, payload, ${names.join()}) values ${rows.join()}`);

    for (const [index, log] of logs.entries()) {
      const streamed: OutboxEvent[] = [];
      for await (const { events } of log.read()) if (streamed.push(...events) === 2) break;
      await log.close();
      const reader = await open(sourceWith(outbox, { id: names[index] ?? '' }));
      const ids = streamed.map(({ id }) => id);
      expect(JSON.stringify(await reader.read(streamed))).toBe(JSON.stringify(streamed));
      expect(await reader.existing(ids)).toEqual(ids);
      expect((await scanned(reader.scan('insertion'))).sort()).toEqual(ids.sort());
      await reader.close();
    }
  });

  it('scans an integer key in its order, whatever its values', async () => {
    await using outbox = await testOutbox(kind);
    const reader = await open(outbox.source());
    expect(await scanned(reader.scan('insertion'))).toEqual([]);
    // With these, the first page ends exactly at a row, and the next one has the last.
    await outbox.insertInOneTransaction(rowsInTurn(4_998, 3));
    const ordinary = await outbox.idsAbove('0');
    const [lowest, highest] = ['-9223372036854775808', '9223372036854775807'];
    const key = kind === 'postgres' ? 'key' : '`key`';
    const values = [highest, '-1', lowest].map((id) => `(${id}, 'k', 'p')`).join();
    const forced = kind === 'postgres' ? 'overriding system value' : '';
    if (kind !== 'postgres') await run(outbox, 'alter table outbox drop token, drop place');
    await run(outbox, `insert into outbox (id, ${key}, payload) ${forced} values ${values}`);
    expect(await scanned(reader.scan('insertion'))).toEqual([lowest, '-1', ...ordinary, highest]);
    await reader.close();
  });

  it('scans one snapshot, reports deleted rows, and survives a lost connection', async () => {
    await using outbox = await testOutbox(kind);
    await outbox.insertInOneTransaction(rowsInTurn(12_000, 3));
    const before = await outbox.idsAbove('0');
    const reader = await open(outbox.source());
    const ids: string[] = [];
    for await (const page of reader.scan('insertion')) {
      if (ids.length === 0) await run(outbox, 'delete from outbox where id > 11000');
      ids.push(...page);
    }
    expect(ids).toEqual(before);

    const transaction = { id: '7', ordinal: 1, commitTime: '2026-01-01T00:00:00.000001Z' };
    const references = ['11999', '2'].map((id) => ({ id, position: 'p', transaction }));
    expect(await reader.read(references)).toMatchObject([null, references[1]]);
    if (kind === 'postgres') await outbox.sessionsOf(request.pipeline).end('query');
    expect(await reader.existing(['11999', '2'])).toEqual(['2']);
    await reader.close();
    await expect(reader.existing(['2'])).rejects.toMatchObject({ name: 'AbortError' });
  });
});

describe('a scan of a partitioned table on Postgres', () => {
  const ids = Array.from({ length: 12_000 }, (_, index) => String(index + 1));

  it.each([
    ['has every partition, in the order of the key', '', ids],
    [
      'leaves out what the publication filters',
      'where (id % 2 = 0)',
      ids.filter((id) => Number(id) % 2 === 0),
    ],
  ])('%s', async (_, filter, expected) => {
    await using app = await App.withTables(`
      create table outbox (id bigserial primary key, key text, payload text) partition by hash (id);
      create table outbox_0 partition of outbox for values with (modulus 2, remainder 0);
      create table outbox_1 partition of outbox for values with (modulus 2, remainder 1);
      insert into outbox (key, payload) select 'k', 'p' from generate_series(1, ${String(ids.length)})`);
    await app.sql(
      `create publication ${app.source.publication} for table outbox ${filter} with (publish = 'insert', publish_via_partition_root)`,
    );
    const reader = await open(postgres({ ...app.source, filtered: filter !== '' }));
    expect(await scanned(reader.scan('insertion'))).toEqual(expected);
    await reader.close();
  });
});
