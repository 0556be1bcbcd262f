import type { Offset } from '@strandline/core';
import {
  databaseKinds,
  testDatabase,
  TestLog,
  testMysqlDatabase,
  waitUntil,
  type DatabaseKind,
} from '@strandline/test-kit';
import { definePipeline, memoryOffsets, mysql, postgres, type OutboxEvent } from 'strandline';
import { describe, expect, test } from 'vitest';

const MAPPING = {
  table: 'outbox',
  id: 'id',
  key: { column: 'body', path: 'order' },
  type: 'type',
  payload: { column: 'body', path: 'data' },
  snapshotOrder: ['id'],
};

const BATCHES = { postgres: { across: 'keys' }, mysql: { max: 10 }, mariadb: undefined };

async function stage(kind: DatabaseKind) {
  const db = await (kind === 'postgres' ? testDatabase() : testMysqlDatabase(kind));
  const run = (sql: string) => ('slot' in db ? db.pool.query(sql) : db.pool.query(sql));
  const slot = 'slot' in db ? db.slot() : '';
  const storage = new Map<string, Offset>();
  const handled: string[] = [];
  const replayed: string[] = [];
  const log = new TestLog();
  const record = (list: string[]) => (input: OutboxEvent | readonly OutboxEvent[]) => {
    for (const { id, key, payloadText } of [input].flat())
      list.push(`${key.replace(/:.*/, '')} ${id} ${String(payloadText)}`);
  };
  const define = (source: object = {}, options: object = {}) => {
    const { url } = db;
    const given = { url, outbox: MAPPING, ...source };
    return definePipeline({
      name: 'parked-rows',
      source: kind === 'postgres' ? postgres({ ...given, slot }) : mysql(given),
      offsets: memoryOffsets({ storage }),
      parking: { poll: 20 },
      commitInterval: 10,
      batch: BATCHES[kind],
      log,
      handle: record(handled),
      handlers: { copy: record(replayed) },
      ...options,
    } as never);
  };
  type Pipeline = ReturnType<typeof define>;
  const letters = async ({ deadLetters: client }: Pipeline) =>
    ((await client?.list({ state: 'waiting' })) ?? [])
      .toSorted((a, b) => (a.event.id < b.event.id ? -1 : 1))
      .map(({ event, reason, failure }) => `${event.key} ${event.id} ${failure?.error.code ?? reason}`);
  await run('create table outbox (id int primary key, type varchar(20), body text)');
  return {
    run,
    log,
    handled,
    replayed,
    define,
    slot,
    insert: (rows: Record<number, object>, type = 't') =>
      run(
        `insert into outbox (id, type, body) values ${Object.entries(rows)
          .map(([id, body]) => `(${id}, '${type}', '${JSON.stringify(body)}')`)
          .join()}`,
      ),
    waiting: (pipeline: Pipeline, expected: string[]) =>
      expect.poll(() => letters(pipeline), { timeout: 30_000, interval: 20 }).toEqual(expected),
    handles: (count: number) => waitUntil(`${String(count)} are handled`, () => handled.length >= count),
    replay: async (pipeline: Pipeline, options: object = {}) => {
      replayed.length = 0;
      return (await pipeline.replay({ from: 'earliest', handler: 'copy', ...options })).finished;
    },
    [Symbol.asyncDispose]: () => db[Symbol.asyncDispose](),
  };
}

const ofKey = (key: string, list: string[]) => list.filter((line) => line.startsWith(`${key} `));

describe.each(databaseKinds)('an undeliverable row on %s', (kind) => {
  const prefix = kind === 'postgres' ? 'PG' : 'MYSQL';

  test('a bad row parks only its key, and a retry delivers it once the row is corrected', async () => {
    await using s = await stage(kind);
    await using pipeline = s.define();
    await pipeline.start();
    await s.insert({
      1: { order: 'a', data: 1 },
      2: { order: 'a' },
      3: { data: 3 },
      4: { order: 'a', data: 4 },
      5: { data: 5 },
      6: { order: 'b', data: 6 },
    });
    const keyless = (id: number) => `unordered:unknown ${String(id)} ${prefix}_NULL_KEY`;
    const waiting = [`a 2 ${prefix}_ROW`, keyless(3), 'a 4 behind', keyless(5)];
    await s.waiting(pipeline, waiting);
    await s.handles(2);
    expect(s.log.has('an undeliverable event is stored')).toBe(true);
    await expect(s.replay(pipeline)).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
    expect(await pipeline.verify()).toMatchObject({ verdict: 'complete' });

    await pipeline.deadLetters?.retry();
    await waitUntil('both keys are parked again', async () => {
      const failed = (await pipeline.deadLetters?.list())?.filter(({ failure }) => failure?.attempts === 2);
      return failed?.length === 2;
    });
    await s.waiting(pipeline, waiting);
    expect(s.handled.toSorted()).toEqual(['a 1 1', 'b 6 6']);

    await s.run(`update outbox set body = '{"order":"a","data":2}' where id = 2`);
    await s.run(`update outbox set body = '{"order":"b","data":5}' where id = 5`);
    await pipeline.deadLetters?.retry();
    await s.waiting(pipeline, [keyless(3)]);
    expect(ofKey('a', s.handled)).toEqual(['a 1 1', 'a 2 2', 'a 4 4']);
    expect(ofKey('b', s.handled)).toEqual(['b 6 6', 'b 5 5']);

    expect(await s.replay(pipeline, { restart: true })).toMatchObject({ events: 5, passedOver: 1 });
    expect(ofKey('a', s.replayed)).toEqual(['a 1 1', 'a 2 2', 'a 4 4']);
    expect(await s.replay(pipeline, { key: 'b' })).toMatchObject({ passedOver: 1 });
    expect(s.replayed).toEqual(['b 5 5', 'b 6 6']);
    expect(await pipeline.verify()).toMatchObject({ verdict: 'complete' });
  });

  // In this case and the next, MariaDB differs from MySQL only by the decoding that the case above checks.
  if (kind !== 'mariadb')
    test('a corrected key mapping delivers the rows without a key before newer ones, even if they are deleted', async () => {
      await using s = await stage(kind);
      {
        await using wrong = s.define({ outbox: { ...MAPPING, key: { column: 'body', path: 'ordr' } } });
        await wrong.start();
        await s.insert({ 1: { order: 'a', data: 1 }, 2: { data: 2 }, 3: { order: 'a', data: 3 } });
        await s.waiting(
          wrong,
          [1, 2, 3].map((id) => `unordered:unknown ${String(id)} ${prefix}_NULL_KEY`),
        );
      }
      await s.run('delete from outbox');
      await s.insert({ 4: { order: 'a', data: 4 } });
      {
        await using corrected = s.define();
        await corrected.start();
        await s.waiting(corrected, [`unordered:unknown 2 ${prefix}_NULL_KEY`]);
        await s.handles(3);
        expect(s.handled).toEqual(['a 1 1', 'a 3 3', 'a 4 4']);
      }
      await using unordered = s.define({ nullKey: 'unordered' });
      await unordered.start();
      await unordered.deadLetters?.retry();
      await s.waiting(unordered, []);
      expect(s.handled.slice(3)).toEqual(['unordered 2 2']);
    });

  if (kind !== 'mariadb')
    test('a row without an id is parked, and a gap is doubtful only while the table has one', async () => {
      await using s = await stage(kind);
      await s.run('alter table outbox add event int');
      const source = { outbox: { ...MAPPING, id: 'event', snapshotOrder: ['id'] } };
      {
        await using first = s.define(source);
        await first.start();
        await s.insert({ 1: { order: 'a', data: 1 } });
        await s.run(`insert into outbox values (2, 't', '{"order":"b","data":2}', 2)`);
        await s.handles(1);
        await waitUntil('the row is stored', () => s.log.has('an undeliverable event is stored'));
      }
      await s.run(`insert into outbox values (3, 't', '{"order":"b","data":3}', 3)`);
      await using stopped = s.define(source);
      await stopped.offset.set('now');
      expect(await stopped.verify()).toMatchObject({ missing: 1, doubts: [{ code: 'missing-ids' }] });
      await s.run('delete from outbox where event is null');
      expect(await stopped.verify()).toMatchObject({ missing: 1, doubts: [] });
    });

  test('after a column is renamed, a restart with the new mapping delivers the parked rows', async () => {
    await using s = await stage(kind);
    {
      await using first = s.define();
      await first.start();
      await first.control.hold('b');
      await s.insert({ 1: { order: 'b', data: 1 } });
      await waitUntil('it is read', () => first.status().unsettled === 1);
      await first.control.park('b');
      await first.control.release('b');
      await s.run('alter table outbox rename column type to kind');
      await s.run(
        `insert into outbox values (2, 't', '{"order":"b","data":2}'), (3, 't', '{"order":"a","data":3}')`,
      );
      await waitUntil('they are stored', async () => (await first.deadLetters?.counts())?.waiting === 3);
    }
    await using renamed = s.define({ outbox: { ...MAPPING, type: 'kind' } });
    await renamed.start();
    await s.run(`insert into outbox values (4, 't', '{"order":"a","data":4}')`);
    await s.handles(2);
    expect(s.handled, 'the key that an operator has parked stays parked').toEqual(['a 3 3', 'a 4 4']);
  });

  test('a table that lacks a column stops no other table, also after a restart', async () => {
    await using s = await stage(kind);
    const source = { outbox: undefined, outboxes: { ...MAPPING, table: 'outbox*' } };
    {
      await using first = s.define(source);
      await first.start();
    }
    await s.run('create table outbox_b (id int primary key, body text)');
    await using pipeline = s.define(source, { onFailure: 'skip' });
    await pipeline.start();
    await s.run(`insert into outbox_b values (1, '{"order":"b","data":1}')`);
    await s.insert({ 1: { order: 'a', data: 1 } });
    await s.handles(1);
    await waitUntil('the row is stored', async () => (await pipeline.deadLetters?.counts())?.waiting === 1);
    const [letter] = (await pipeline.deadLetters?.list()) ?? [];
    expect(letter).toMatchObject({ reason: 'undeliverable', event: { key: 'b' } });
    expect(letter?.failure?.error).toMatchObject({ code: `${prefix}_COLUMN_MISSING` });
    expect(letter?.failure?.error.message).toMatch(/^The row \S+outbox_b:1 .* column "type"/);
    expect(await pipeline.verify()).toMatchObject({ verdict: 'complete' });

    await s.run("alter table outbox_b add column type varchar(20) default 't'");
    await s.run(`insert into outbox_b values (2, '{"order":"b","data":2}', 't')`);
    await pipeline.deadLetters?.retry();
    await s.handles(3);
    expect(ofKey('b', s.handled).map((line) => line.slice(-1))).toEqual(['1', '2']);
  });
});

test('MariaDB: invalid UTF-8 is parked instead of replaced, and can be corrected', async () => {
  await using s = await stage('mariadb');
  await using pipeline = s.define({ outbox: { table: 'outbox', id: 'id', key: 'type', payload: 'body' } });
  await pipeline.start();
  await s.run("insert into outbox values (1, x'41eda080', 'x'), (2, 'a', x'eda080'), (3, 'b', x'efbfbd')");
  await s.waiting(pipeline, ['unordered:unknown 1 MYSQL_DECODE', 'a 2 MYSQL_DECODE']);
  await s.run("update outbox set type = 'c' where id = 1");
  await pipeline.deadLetters?.retry();
  await s.waiting(pipeline, ['a 2 MYSQL_DECODE']);
  await s.handles(2);
  expect(s.handled.toSorted()).toEqual(['b 3 \uFFFD', 'c 1 x']);
});

test('the filter drops an undeliverable row only for its type', async () => {
  await using s = await stage('postgres');
  const filter = (event: OutboxEvent) => event.type !== 'foreign' && event.payload !== null;
  await using pipeline = s.define({}, { filter });
  await pipeline.start();
  await s.insert({ 1: {} }, 'foreign');
  await s.insert({ 2: { order: 'a' } });
  await s.waiting(pipeline, ['a 2 PG_ROW']);
});

test('a retry does not take another row with the same id for a correction', async () => {
  await using s = await stage('postgres');
  await using first = s.define();
  await first.start();
  await s.insert({ 1: { order: 'a' } });
  await s.waiting(first, ['a 1 PG_ROW']);
  await s.run('delete from outbox');
  await s.insert({ 1: { order: 'b', data: 1 } });
  await expect(first.finished).rejects.toMatchObject({ code: 'HISTORY_IDS_REUSED' });
  await using pipeline = s.define();
  await pipeline.verify({ acceptReused: 'new' });
  await pipeline.start();
  await s.handles(1);
  await pipeline.deadLetters?.retry();
  await waitUntil('the key is parked again', () => s.log.has('still undeliverable'));
  await s.waiting(pipeline, ['a 1 PG_ROW']);
  expect(s.handled).toEqual(['b 1 1']);
});

test('pruning keeps a parked row, so that it can be corrected', async () => {
  await using s = await stage('postgres');
  await using pipeline = s.define({}, { history: { retention: '1d', payloads: true } });
  await s.run('alter table outbox add created_at timestamptz default now()');
  await pipeline.start();
  await s.insert({ 1: { order: 'a', data: 1 }, 2: { order: 'a' } });
  await s.waiting(pipeline, ['a 2 PG_ROW']);
  await pipeline.prune({ keep: 0 });
  expect(await s.run('select id from outbox')).toMatchObject({ rows: [{ id: 2 }] });
});

test('after a corrected payload mapping, a gap does not make delivered rows look missing', async () => {
  await using s = await stage('postgres');
  {
    await using first = s.define();
    await first.start();
    await s.insert({ 1: { order: 'a', data: 1 }, 2: { order: 'a' } });
    await s.waiting(first, ['a 2 PG_ROW']);
  }
  const source = { outbox: { ...MAPPING, payload: 'body' } };
  {
    await using corrected = s.define(source);
    await corrected.start();
    await corrected.deadLetters?.retry();
    await s.waiting(corrected, []);
  }
  await s.insert({ 3: { order: 'a', data: 3 } });
  await using stopped = s.define(source);
  await stopped.offset.set('now');
  // No row can be compared with a record under the new mapping, so nothing rules out reused ids.
  const risks = [expect.stringContaining('Ids may have been reused')];
  expect(await stopped.verify()).toMatchObject({ missingRows: [{ id: '3' }], risks });
});

test('an automatic repair parks the bad rows of a gap, and delivers the others', async () => {
  await using s = await stage('postgres');
  const options = { onGap: 'repair' };
  {
    await using first = s.define({}, options);
    await first.start();
    await s.insert({ 1: { order: 'a', data: 1 } });
    await s.handles(1);
  }
  await waitUntil('the slot is dropped', () =>
    s.run(`select pg_drop_replication_slot('${s.slot}')`).then(Boolean, () => false),
  );
  await s.insert({ 2: { order: 'a' }, 3: { order: 'a', data: 3 }, 4: {}, 5: { order: 'b', data: 5 } });
  await using pipeline = s.define({}, options);
  await pipeline.start();
  await s.waiting(pipeline, ['a 2 PG_ROW', 'a 3 behind', 'unordered:unknown 4 PG_NULL_KEY']);
  await s.handles(2);
  expect(s.handled).toEqual(['a 1 1', 'b 5 5']);
});
