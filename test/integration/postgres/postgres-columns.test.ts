import { asReader, readerOf } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { TenantStage } from '../shared/tenant-stage.js';

describe('a payload in a large object', () => {
  const outbox = {
    table: 'outbox',
    id: 'id',
    key: 'k',
    payload: 'payload',
    headers: 'meta',
    payloadFormat: 'json',
  } as const;
  const single = { outbox, outboxes: null };
  const TABLE =
    'create domain lob as oid; create table outbox (id bigint primary key, k text, payload oid, meta lob)';
  const insert = (first: number, last = first): string =>
    `insert into outbox select n, 'key', lo_from_bytea(0, convert_to(json_build_object('n', n, 'text', repeat('ë', 3000))::text, 'utf8')),
       lo_from_bytea(0, '{"tenant": "a"}') from generate_series(${String(first)}, ${String(last)}) n`;

  test('is delivered by the snapshot, the stream and a replay', async () => {
    await using stage = await TenantStage.create('postgres');
    await stage.sql(TABLE, insert(1));
    const pipeline = await stage.start({ ...single, start: 'snapshot', visibility: 'logged' });
    await stage.sql(insert(2, 70));
    await stage.untilHandled('70');
    await pipeline.stop();
    const replay = await stage.define(single).replay({ key: 'key', from: 'earliest' });
    await replay.finished;
    const expected = Array.from({ length: 70 }, (_, index) => [
      { n: index + 1, text: 'ë'.repeat(3000) },
      { tenant: 'a' },
    ]);
    expect(stage.handled.map(({ payload, headers }) => [payload, headers])).toEqual([
      ...expected,
      ...expected,
    ]);
  });

  test('stops the pipeline if it may not be read or is gone, and each remedy works', async () => {
    await using stage = await TenantStage.create('postgres');
    const { name, url } = stage.database;
    await stage.sql(
      TABLE,
      `create role ${readerOf(name)} login replication password '${new URL(url).password}'`,
      `create publication strandline_${name} for table outbox`,
      `grant select on outbox to ${readerOf(name)}; create schema strandline authorization ${readerOf(name)}`,
    );
    const source = { ...single, url: asReader(url) };
    const stopping = { onUndeliverable: 'stop' } as const;
    const denied = await stage.start(source, stopping);
    await stage.sql(insert(1), "insert into outbox values (2, 'key', 4000000000, null)");
    const grant = `grant select on pg_catalog.pg_largeobject to ${readerOf(name)};`;
    await expect(denied.finished).rejects.toThrow(grant);
    await stage.sql(grant);
    const missing = stage.start(source, stopping).then(({ finished }) => finished);
    await expect(missing).rejects.toMatchObject({ code: 'PG_LARGE_OBJECT' });
    await stage.sql(`select lo_from_bytea(4000000000, '{"n": 2}')`);
    await stage.start(source);
    await stage.untilHandled('2');
    expect(stage.handled.at(0)?.payload).toEqual({ n: 1, text: 'ë'.repeat(3000) });
    expect(stage.handled.at(-1)?.payload).toEqual({ n: 2 });
  });
});

test('a stored generated column is a key on Postgres 18, once the publication has it', async () => {
  await using stage = await TenantStage.create('postgres');
  const publication = `strandline_${stage.database.name}`;
  await stage.sql(
    `create table "out.box" (id bigint primary key, payload jsonb, k text generated always as (payload ->> 'k') stored)`,
    `insert into "out.box" values (1, '{"k": "a"}')`,
    `create publication ${publication} for table "out.box"`,
  );
  const source = {
    outbox: { table: 'public."out.box"', id: 'id', key: 'k' },
    outboxes: null,
    start: 'snapshot',
  } as const;
  await expect(stage.start(source)).rejects.toThrow('set (publish_generated_columns = stored)');
  const finding = (await stage.diagnose(source)).find(
    ({ check }) => check === 'postgres-publication-columns',
  );
  await stage.sql(finding?.remedy ?? '');
  expect((await stage.diagnose(source)).filter(({ result }) => result === 'fail')).toEqual([]);
  await stage.sql(`drop publication ${publication}`);
  await stage.start(source);
  await stage.sql(`insert into "out.box" values (2, '{"k": "b"}')`);
  await stage.until('both rows are handled', () => stage.handled.length === 2);
  expect(stage.handled.map(({ key }) => key)).toEqual(['a', 'b']);
});
