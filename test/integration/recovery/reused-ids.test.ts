import { databaseKinds, TestLog, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { PermanentError, type HandlerContext, type OutboxEvent, type Pipeline } from 'strandline';
import { describe, expect, test } from 'vitest';
import { HistoryStage } from '../shared/history-stage.js';
import { run } from '../shared/postgres-deployment.js';

/** A pipeline whose handler notes the idempotency key of each call, and fails for the keys in `failing`. */
class Shop implements AsyncDisposable {
  readonly keys: string[] = [];
  readonly failing = new Set<string>();
  readonly handle = (event: OutboxEvent, ctx: HandlerContext): void => {
    // Without the pipeline, the environment and the table.
    this.keys.push(ctx.idempotencyKey.split('/').at(-1) ?? '');
    if (this.failing.has(event.key)) throw new PermanentError('poison');
  };

  private constructor(readonly stage: HistoryStage) {}

  static async create(kind: DatabaseKind): Promise<Shop> {
    return new Shop(await HistoryStage.create(kind));
  }

  start(): Promise<Pipeline> {
    return this.stage.start({ handle: this.handle, concurrency: 1 });
  }

  /** Each row is a transaction, and has the key `k` and its id. Rows with one id are equal. */
  async insert(...ids: number[]): Promise<void> {
    for (const id of ids)
      await this.stage.outbox.insert([{ id: String(id), key: `k${String(id)}`, payload: '{}' }]);
  }

  async untilCalls(count: number): Promise<void> {
    await waitUntil(`there are ${String(count)} calls`, () => this.keys.length >= count);
  }

  /** The keys of a replay from a position. */
  async replayedKeys(position: string): Promise<string[]> {
    const { length } = this.keys;
    await using pipeline = this.stage.define({ concurrency: 1 });
    await (
      await pipeline.replay({ handler: this.handle, from: { position } })
    ).finished;
    return this.keys.slice(length);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stage[Symbol.asyncDispose]();
  }
}

const reused = (id: number): string => expect.stringMatching(`^${String(id)}:[\\da-f]{12}$`) as string;

function stopsAt(pipeline: Pipeline, id: number): Promise<void> {
  return expect(pipeline.finished).rejects.toMatchObject({
    code: 'HISTORY_IDS_REUSED',
    message: expect.stringContaining(`The id ${String(id)} of`) as string,
  });
}

describe.each(databaseKinds)('on %s', (kind) => {
  test('verify counts the new rows as pending before a stopped pipeline has met them', async () => {
    await using shop = await Shop.create(kind);
    const first = await shop.start();
    await shop.insert(1, 2);
    await expect.poll(() => shop.keys).toEqual(['1', '2']);
    await first.stop();
    await shop.stage.sql('truncate table outbox');
    await shop.insert(1, 2, 3);
    expect(await shop.stage.define().verify()).toMatchObject({ delivered: 0, pending: 3, missing: 0 });
  });

  test('equal rows after TRUNCATE stop the pipeline, and one answer gives them new keys', async () => {
    await using shop = await Shop.create(kind);
    const { stage } = shop;
    const first = await shop.start();
    await shop.insert(1, 2, 4);
    await stage.sql('truncate table outbox');
    await shop.insert(2, 1, 3, 4, 5);
    await stopsAt(first, 2);
    expect(shop.keys).toEqual(['1', '2', '4']);

    // Neither a restart nor the acceptance of other doubts gets past it.
    expect(await stage.define().verify({ accept: true })).toMatchObject({
      verdict: 'unknown',
      delivered: 0,
      pending: 5,
      doubts: [{ code: 'reused-ids' }],
      remedy: expect.stringMatching(/--accept-reused[^]*setup --reset/) as string,
    });
    await stopsAt(await shop.start(), 2);

    expect(await stage.define().verify({ acceptReused: 'new' })).toMatchObject({
      verdict: 'complete',
      delivered: 0,
      pending: 5,
      accepted: [
        { code: 'reused-ids', problem: expect.stringContaining('the ids up to 4 under new') as string },
      ],
    });
    const second = await shop.start();
    await shop.untilCalls(8);
    expect(shop.keys.slice(3)).toEqual([reused(2), reused(1), '3', reused(4), '5']);

    await stage.sql('truncate table outbox');
    await shop.insert(2);
    await stopsAt(second, 2);
    await stage.define().verify({ acceptReused: 'new' });
    await shop.start();
    await shop.untilCalls(9);
    expect(new Set(shop.keys).size).toBe(9);
  });

  test('a dead letter, a replay and a redelivery have the key of the first call', async () => {
    await using shop = await Shop.create(kind);
    const { stage } = shop;
    const options = { handle: shop.handle, history: { payloads: true } };
    const first = await stage.start(options);
    await shop.insert(1);
    await shop.untilCalls(1);
    await stage.sql('truncate table outbox');
    shop.failing.add('k1');
    await shop.insert(1);
    await stopsAt(first, 1);
    const position = stage.savedOffset(stage.name)?.watermark ?? '';
    await stage.define().verify({ acceptReused: 'new' });
    const second = await stage.start(options);
    await shop.untilCalls(2);
    await second.stop();

    shop.failing.clear();
    const third = await stage.start(options);
    await third.deadLetters?.retry({ state: 'waiting' });
    await shop.untilCalls(3);
    await third.stop();
    const [plain, key] = shop.keys;
    expect(shop.keys).toEqual(['1', reused(1), key]);

    const replayed: string[] = [];
    const handler = (_: OutboxEvent, ctx: HandlerContext): number =>
      replayed.push(ctx.idempotencyKey.split('/').at(-1) ?? '');
    await stage.replay({ from: 'earliest', handler }, options);
    expect(replayed).toEqual([plain, key]);

    // Postgres has released that part of the log.
    if (kind === 'postgres') return;
    await stage.define(options).offset.set({ position });
    await stage.start(options);
    await shop.untilCalls(4);
    expect(shop.keys.at(-1)).toBe(key);
  });

  test.for([
    { rows: 'kept', ids: [1, 2, 4], next: [3] },
    { rows: 'deleted', ids: [11, 12], next: [13] },
  ])('ids that were delivered without a history count as used, if their rows were $rows', async (past) => {
    await using shop = await Shop.create(kind);
    const { stage } = shop;
    const unrecorded = await stage.start({ ...stage.unrecorded, handle: shop.handle });
    await shop.insert(...past.ids);
    await shop.untilCalls(past.ids.length);
    await unrecorded.stop();
    if (past.rows === 'deleted') await stage.sql('delete from outbox');
    const first = await shop.start();
    const started = Date.now();
    await shop.insert(...past.next);
    await shop.untilCalls(past.ids.length + 1);
    // The binlog has whole seconds.
    await waitUntil('a new second has begun', () => Date.now() > started + 1_000);
    await stage.sql('truncate table outbox');
    await shop.insert(1, past.ids.at(-1) ?? 0, 20);
    await stopsAt(first, 1);

    await stage.define().verify({ acceptReused: 'new' });
    await shop.start();
    await shop.untilCalls(past.ids.length + 4);
    expect(shop.keys.slice(-3)).toEqual([reused(1), reused(past.ids.at(-1) ?? 0), '20']);
  });

  test('a dead letter that was parked unchecked stops the start if its id is reused', async () => {
    await using shop = await Shop.create(kind);
    const { stage } = shop;
    const first = await shop.start();
    await shop.insert(1);
    await shop.untilCalls(1);
    await first.stop();
    await stage.sql('truncate table outbox');
    shop.failing.add('other');
    const unrecorded = await stage.start({ ...stage.unrecorded, handle: shop.handle });
    await stage.outbox.insert([{ id: '1', key: 'other', payload: '{}' }]);
    await waitUntil('it is parked', async () => (await unrecorded.deadLetters?.counts())?.waiting === 1);
    await unrecorded.stop();

    shop.failing.clear();
    await expect(shop.start()).rejects.toMatchObject({ code: 'HISTORY_IDS_REUSED' });
    await stage.define().verify({ acceptReused: 'new' });
    await (await shop.start()).deadLetters?.retry({ state: 'waiting' });
    await shop.untilCalls(3);
    expect(shop.keys).toEqual(['1', '1', reused(1)]);
  });

  test('a replay that begins ahead of the pipeline stops at an id that the log before it has', async () => {
    await using shop = await Shop.create(kind);
    const { stage } = shop;
    await (await shop.start()).stop();
    await shop.insert(1);
    await stage.sql('truncate table outbox');
    const { head } = await stage
      .source()
      .inspect({ pipeline: stage.name, signal: new AbortController().signal, log: new TestLog() });
    await shop.insert(1);
    await expect(shop.replayedKeys(head)).rejects.toMatchObject({ code: 'HISTORY_IDS_REUSED' });
    expect(shop.keys).toEqual([]);
  });

  test('equal rows that were delivered under new keys leave no doubt after a gap', async () => {
    await using shop = await Shop.create(kind);
    const { stage } = shop;
    const first = await shop.start();
    await shop.insert(1);
    await shop.untilCalls(1);
    const delivered = Date.now();
    await waitUntil('a new second has begun', () => Date.now() > delivered + 1_000);
    await stage.sql('truncate table outbox');
    await shop.insert(1);
    await stopsAt(first, 1);
    await stage.define().verify({ acceptReused: 'new' });
    const second = await shop.start();
    await shop.untilCalls(2);
    await second.stop();
    await shop.insert(2);
    await stage.define().offset.set('now');
    const { doubts, missing } = await stage.define().verify();
    expect([missing, doubts.filter(({ code }) => code === 'reused-ids')]).toEqual([1, []]);
  });

  test('after a lost SQL store, no reused id gets its plain key again', async () => {
    await using empty = await HistoryStage.create(kind);
    await using shop = await Shop.create(kind);
    const { stage } = shop;
    const first = await shop.start();
    await shop.insert(1, 2, 3);
    await stage.sql('truncate table outbox');
    await shop.insert(1);
    await stopsAt(first, 1);
    await stage.define().verify({ acceptReused: 'new' });
    const second = await shop.start();
    await shop.untilCalls(4);
    await second.stop();

    const options = () => ({
      handle: shop.handle,
      concurrency: 1,
      deadLetters: stage.store(empty.outbox.url),
    });
    await stage.define(options()).repair({ review: () => undefined });
    await stage.start(options());
    await shop.insert(3, 4);
    await shop.untilCalls(7);
    expect(shop.keys.slice(3)).toEqual([reused(1), reused(1), reused(3), '4']);
  });

  test('ids that commit out of order, also across a restart, are no reuse', async () => {
    await using shop = await Shop.create(kind);
    const first = await shop.start();
    await shop.insert(9, 5, 7);
    await shop.untilCalls(3);
    await first.stop();
    await shop.insert(6, 20, 8);
    await shop.start();
    await shop.untilCalls(6);
    expect(shop.keys).toEqual(['9', '5', '7', '6', '20', '8']);
  });

  test("a start snapshot and the log deliver each other's rows again under the same keys", async () => {
    await using shop = await Shop.create(kind);
    const { stage } = shop;
    await (await shop.start()).stop();
    const position = stage.savedOffset(stage.name)?.watermark ?? '';
    const first = await shop.start();
    await shop.insert(1);
    await shop.untilCalls(1);
    await first.stop();
    await shop.insert(2);

    for (const calls of [3, 5]) {
      if (kind === 'postgres') {
        const slots = 'from pg_replication_slots where database = current_database()';
        await waitUntil(
          'the slot is free',
          async () => (await run(stage.outbox.url, `select ${slots} and active`)).length === 0,
        );
        await stage.sql(`select pg_drop_replication_slot(slot_name) ${slots}`);
      }
      await stage.define().offset.reset();
      const again = await stage.start({
        handle: shop.handle,
        concurrency: 1,
        source: stage.source('snapshot'),
      });
      await Promise.race([shop.untilCalls(calls), again.finished]);
      await again.stop();
    }
    expect(shop.keys).toEqual(['1', '1', '2', '1', '2']);

    // The slot of Postgres begins at the snapshot.
    if (kind === 'postgres') return;
    await stage.define().offset.set({ position });
    await Promise.race([shop.untilCalls(7), (await shop.start()).finished]);
    expect(shop.keys.slice(5)).toEqual(['1', '2']);
  });

  test('moved rows are left out until the answer, and a later one stops the pipeline again', async () => {
    await using shop = await Shop.create(kind);
    const { stage } = shop;
    // The log has a move between partitions as a deletion and an insert.
    const move = async (id: number): Promise<void> => {
      await stage.sql(`delete from outbox where id = ${String(id)}`);
      await shop.insert(id);
    };
    const first = await shop.start();
    await shop.insert(1, 2);
    await move(1);
    await stopsAt(first, 1);
    await move(2);
    await shop.insert(3);
    await move(3);
    await stage.define().verify({ acceptReused: 'moved' });

    await stage.sql('delete from outbox where id = 2');
    await stage.outbox.insert([{ id: '2', key: 'other', payload: '{}' }]);
    await stopsAt(await shop.start(), 2);
    expect(shop.keys).toEqual(['1', '2', '3']);
    // A row of another key is no moved row.
    expect(await stage.define().verify({ acceptReused: 'moved' })).toMatchObject({ verdict: 'unknown' });
    await stage.define().verify({ acceptReused: 'new' });
    await shop.start();
    await shop.untilCalls(4);
    expect(shop.keys).toEqual(['1', '2', '3', reused(2)]);
  });
});

test('a replay of the binlog leaves out a moved row, and does not take a new one for a discarded event', async () => {
  await using shop = await Shop.create('mariadb');
  const { stage } = shop;
  const first = await shop.start();
  const position = first.status().watermark ?? '';
  await first.stop();
  const second = Math.floor(Date.now() / 1_000);
  const insert = async (id: number, payload = '{}'): Promise<void> => {
    await using session = await stage.outbox.session();
    // All rows commit in one second.
    await session.run(`set timestamp = ${String(second)}`);
    await session.run(`delete from outbox where id = ${String(id)}`);
    await session.run(`insert into outbox values (${String(id)}, 'k${String(id)}', '${payload}', '', 0)`);
  };
  for (const id of [2, 2]) await insert(id);
  await stopsAt(await shop.start(), 2);
  await stage.define().verify({ acceptReused: 'moved' });

  shop.failing.add('k1');
  await insert(1);
  const live = await shop.start();
  await waitUntil('it is parked', () => live.status().settled === 1);
  await live.deadLetters?.discard('k1');
  shop.failing.clear();
  await insert(1, '[]');
  await stopsAt(live, 1);
  await stage.define().verify({ acceptReused: 'new' });
  const last = await shop.start();
  await shop.untilCalls(3);
  await last.stop();

  expect(await shop.replayedKeys(position)).toEqual(['2', '1', reused(1)]);
  // A replay passes over the failure of a discarded event, and stops at any other.
  shop.failing.add('k1');
  await expect(shop.replayedKeys(position)).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
  expect(shop.keys.slice(-2)).toEqual(['1', reused(1)]);
});

test('a row with a UUID that a poller moves to another partition stops the pipeline', async () => {
  await using shop = await Shop.create('postgres');
  const { stage } = shop;
  await stage.sql(`drop table outbox;
    create table outbox (id uuid default gen_random_uuid(), key text, payload text, published boolean default false)
      partition by list (published);
    create table waiting partition of outbox for values in (false);
    create table done partition of outbox for values in (true)`);
  const insert = (n: number): string => `insert into outbox (key, payload) values ('k', '${String(n)}')`;
  const move = (n: number): string => `update outbox set published = true where payload = '${String(n)}'`;
  const stop = { code: 'HISTORY_IDS_REUSED' };
  const first = await shop.start();
  await stage.sql(insert(1));
  await stage.sql(insert(2));
  await shop.untilCalls(2);
  await stage.sql(move(1));
  await expect(first.finished).rejects.toMatchObject(stop);
  await stage.define().verify({ acceptReused: 'moved' });

  const second = await shop.start();
  await stage.sql(`${insert(3)}; ${insert(4)}; ${move(3)}`);
  await expect(second.finished).rejects.toMatchObject(stop);
  expect(shop.keys).toHaveLength(4);

  // The answer does not cover a later move of another row.
  await stage.define().verify({ acceptReused: 'new' });
  const third = await shop.start();
  await shop.untilCalls(5);
  await stage.sql(move(4));
  await expect(third.finished).rejects.toMatchObject(stop);
  expect([shop.keys.length, new Set(shop.keys).size]).toEqual([5, 5]);
});

describe('a row with a UUID is moved after a later event of its key', () => {
  async function moved(
    shop: Shop,
    column: string,
    type: string,
    from: string,
    to: string,
  ): Promise<Pipeline> {
    await shop.stage.sql(`drop table outbox;
      create table outbox (id uuid default gen_random_uuid(), key text, payload text, ${column} ${type} default '${from}')
        partition by list (${column});
      create table one partition of outbox for values in ('${from}');
      create table rest partition of outbox default`);
    const pipeline = await shop.start();
    await shop.stage.sql("insert into outbox (key, payload) values ('k', '1'), ('k', '2')");
    await shop.untilCalls(2);
    await shop.stage.sql(`update outbox set ${column} = '${to}' where payload = '1'`);
    return pipeline;
  }

  test('to another tenant, which stops the pipeline', async () => {
    await using shop = await Shop.create('postgres');
    const pipeline = await moved(shop, 'tenant', 'text', 'a', 'b');
    await expect(pipeline.finished).rejects.toMatchObject({ code: 'HISTORY_IDS_REUSED' });
  });

  test('to another creation time, which repeats its idempotency key', async () => {
    await using shop = await Shop.create('postgres');
    await moved(shop, 'created_at', 'timestamptz', '2020-01-01', '2021-01-01');
    await shop.untilCalls(3);
    expect(shop.keys[2]).toBe(shop.keys[0]);
  });
});
