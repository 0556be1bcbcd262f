import type { OutboxEvent } from '@strandline/core';
import {
  databaseKinds,
  TestLog,
  testDatabase,
  testMysqlDatabase,
  uniqueName,
  waitUntil,
  type DatabaseKind,
} from '@strandline/test-kit';
import { definePipeline, memoryOffsets, mysql, postgres, type OutboxTableOptions } from 'strandline';
import { describe, expect, onTestFinished, test } from 'vitest';

const BIG = '9007199254740993';
const uuid = (n: number): string => `00000000-0000-4000-8000-00000000000${String(n)}`;

async function shop(kind: DatabaseKind, mapping: OutboxTableOptions) {
  const db = kind === 'postgres' ? await testDatabase() : await testMysqlDatabase(kind);
  const sql = (text: string): Promise<unknown> =>
    (db.pool as { query(text: string): Promise<unknown> }).query(text);
  const isPostgres = kind === 'postgres';
  if (isPostgres) await sql('create domain document as jsonb; create domain wrapped as document');
  const types = isPostgres ? ['bytea', 'jsonb', 'wrapped', 'bytea'] : ['binary(16)', 'json', 'json', 'blob'];
  const columns = ['uid', 'meta', 'body', 'raw'].map((name, index) => `${name} ${types[index] ?? ''}`);
  await sql(
    `create table outbox (n int primary key, ${columns.join()}, created_at timestamp null default '2020-01-01')`,
  );
  const insert = (n: number, order = `{"orderId":${BIG}}`): Promise<unknown> => {
    const digits = uuid(n).replaceAll('-', '');
    const meta = `{"id":"e${String(n)}","kind":"t${String(n)}"}`;
    return sql(
      `insert into outbox (n, uid, meta, body, raw) values (${String(n)}, ${isPostgres ? `'\\x${digits}'` : `x'${digits}'`},
       '${meta}', '${order}', '{"h":${meta}}')`,
    );
  };
  const outbox = {
    table: 'outbox',
    key: { column: 'body', path: 'orderId' },
    payload: 'body',
    snapshotOrder: ['created_at', 'n'],
    ...mapping,
  };
  const source = (isPostgres ? postgres : mysql)({ url: db.url, outbox, start: 'snapshot' });
  const events: OutboxEvent[] = [];
  const name = uniqueName();
  const log = new TestLog();
  const pipeline = definePipeline({
    name,
    source,
    offsets: memoryOffsets(),
    log,
    onUndeliverable: 'stop',
    handle: (event) => void events.push(event),
  });
  pipeline.finished.catch(() => undefined);
  onTestFinished(async () => {
    await pipeline.stop().catch(() => undefined);
    await db[Symbol.asyncDispose]();
  });
  return {
    insert,
    source,
    events,
    pipeline,
    request: { pipeline: name, log, signal: new AbortController().signal },
  };
}

describe.each(databaseKinds)('fields inside JSON on %s', (kind) => {
  test.each([
    { id: { column: 'meta', path: 'id' }, ids: ['e1', 'e2'] },
    { id: { column: 'raw', path: 'h.id' }, ids: ['e1', 'e2'] },
    { id: { column: 'uid', as: 'uuid' } as const, ids: [uuid(1), uuid(2)] },
  ])('are the same in snapshot, stream, lookup and prune with the id in $id.column', async ({ id, ids }) => {
    const type = { column: 'meta', path: 'kind' };
    const { insert, source, events, pipeline, request } = await shop(kind, {
      id,
      type,
      headers: { column: 'raw', path: 'h' },
    });
    await insert(1);
    await pipeline.start();
    await waitUntil('the snapshot is delivered', () => events.length === 1);
    await insert(2);
    await waitUntil('the stream is delivered', () => events.length === 2);
    expect(events).toMatchObject(
      ['t1', 't2'].map((name, index) => ({
        id: ids[index],
        key: BIG,
        type: name,
        payloadFormat: 'json',
        headers: { kind: name },
      })),
    );

    const reader = await source.outbox?.(request);
    expect(JSON.stringify(await reader?.read(events))).toBe(JSON.stringify(events));
    expect(await reader?.existing([uuid(9), ...ids.slice(1)])).toEqual(ids.slice(1));
    const scanned: string[] = [];
    for await (const page of reader?.scan('insertion') ?? []) scanned.push(...page);
    await reader?.close();
    expect(scanned).toEqual(ids);

    const pruner = await source.pruner?.({
      ...request,
      keep: 1_000,
      createdAt: 'created_at',
      ignoreSlots: [],
      replicas: [],
      dryRun: true,
    });
    const look = await pruner?.look(null, 10, true);
    await pruner?.[Symbol.asyncDispose]();
    expect(look?.ids).toEqual(ids);
  });

  test('stop the pipeline at a row without the key, after the rows before it', async () => {
    const { insert, events, pipeline } = await shop(kind, { id: 'n' });
    await pipeline.start();
    await insert(1);
    await insert(2, '{}');
    await expect(pipeline.finished).rejects.toThrow(/row 2 of .* body\.orderId is missing/);
    expect(events.map(({ id }) => id)).toEqual(['1']);
  });
});
