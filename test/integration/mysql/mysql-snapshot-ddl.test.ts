import type { OutboxEvent } from '@strandline/core';
import {
  asReader,
  offsetsWith,
  testMysqlDatabase,
  TestLog,
  waitUntil,
  type TestMysqlDatabase,
} from '@strandline/test-kit';
import { definePipeline, memoryOffsets, mysql, type Source } from 'strandline';
import { describe, expect, onTestFinished, test } from 'vitest';
import { bothKinds } from '../shared/mysql-follower.js';
import { TenantStage } from '../shared/tenant-stage.js';

const COLUMNS = '(id int primary key, k varchar(9), payload varchar(9) character set latin1)';
const TO_UTF8 = 'alter table outbox modify payload varchar(9) character set utf8mb4';

async function run(db: TestMysqlDatabase, statements: readonly string[]): Promise<void> {
  for (const statement of statements) await db.pool.query(statement);
}

const insert = (id: number): string => `insert into outbox (id, k, payload) values (${String(id)}, 'k', 'é')`;

function sourceOf(db: TestMysqlDatabase): Source {
  const outbox = { table: 'outbox', id: 'id', key: 'k', payload: 'payload', snapshotOrder: ['id'] };
  return mysql({ url: asReader(db.url), serverId: db.serverId(), start: 'snapshot', outbox });
}

/** The first claim comes after the snapshot is opened and before it is read, so the statements run there. */
async function expectDeliveredAcross(db: TestMysqlDatabase, statements: readonly string[]): Promise<void> {
  const store = memoryOffsets();
  const pending = [insert(3), ...statements, insert(4)];
  const events: OutboxEvent[] = [];
  await using pipeline = definePipeline({
    name: db.name,
    source: sourceOf(db),
    offsets: offsetsWith(store, {
      claim: async (...args) => {
        await run(db, pending.splice(0));
        return store.claim(...args);
      },
    }),
    log: new TestLog(),
    handle: (event) => void events.push(event),
  });
  await pipeline.start();
  await Promise.race([
    waitUntil('the last row is handled', () => events.some(({ id }) => id === '4')),
    pipeline.finished,
  ]);
  expect(events.map(({ id, payloadText }) => `${id}${payloadText ?? ''}`)).toEqual(['1é', '2é', '3é', '4é']);
}

describe.each(bothKinds)('DDL on %s', (kind) => {
  test.each([
    'alter table outbox force',
    TO_UTF8,
    'alter table outbox add first_of_all int first',
    'alter table outbox add index (id, k, payload)',
  ])('during the start snapshot loses and reorders nothing: %s', async (statement) => {
    await using db = await testMysqlDatabase(kind);
    await run(db, [`create table outbox ${COLUMNS}`, insert(1), insert(2)]);
    await expectDeliveredAcross(db, [statement]);
  });

  test('that swaps in a table which was still empty in the start snapshot loses nothing', async () => {
    await using db = await testMysqlDatabase(kind);
    await run(db, [`create table outbox ${COLUMNS}`, insert(1), insert(2)]);
    // The catalog has creation times in whole seconds, and may take them from the file system's coarser clock.
    const nextSecond = Math.ceil(Date.now() / 1_000) * 1_000 + 50;
    await waitUntil('the next second has begun', () => Date.now() > nextSecond);
    await run(db, [`create table ghost ${COLUMNS}`]);
    await expectDeliveredAcross(db, [
      'insert into ghost select * from outbox',
      'rename table outbox to retired, ghost to outbox',
    ]);
  });

  test('that drops one of several tables before the start snapshot has read it stops the pipeline', async () => {
    await using stage = await TenantStage.create(kind);
    await stage.addTenants('a', 'b');
    await stage.insert('a:1');
    const pending = [`drop table ${stage.table('a')}`];
    const store = stage.shared.offsets;
    const offsets = offsetsWith(store, {
      claim: async (...args) => {
        await stage.sql(...pending.splice(0));
        return store.claim(...args);
      },
    });
    await stage.start({ start: 'snapshot' }, { offsets });
    await stage.insert('b:1');
    await expect(stage.untilHandled('b:1')).rejects.toMatchObject({ code: 'PIPELINE_LOG_DOUBT' });
    await stage.define({ start: 'snapshot' }).verify({ accept: true });
    await stage.start({ start: 'snapshot' });
    await stage.untilHandled('b:1');
  });

  test('between two reads of a repair or replay leaves the values intact', async () => {
    await using db = await testMysqlDatabase(kind);
    await run(db, [`create table outbox ${COLUMNS}`, insert(1)]);
    const request = { pipeline: db.name, log: new TestLog(), signal: new AbortController().signal };
    const reader = (await sourceOf(db).outbox?.(request)) ?? expect.fail('There is no outbox reader.');
    onTestFinished(() => reader.close());
    const transaction = { id: 't', commitTime: '2026-01-01T00:00:00.000Z', ordinal: 1 };
    const read = async (): Promise<unknown> =>
      (await reader.read([{ id: '1', position: 'p', transaction }]))[0]?.payloadText;
    expect(await read()).toBe('é');
    await run(db, [TO_UTF8]);
    expect(await read()).toBe('é');
    await reader.close();
  });
});
