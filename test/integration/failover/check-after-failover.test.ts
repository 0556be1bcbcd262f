import { writeFileSync } from 'node:fs';
import type { OutboxReader, Source } from '@strandline/core';
import type { PostgresServer } from '@strandline/servers';
import { deadLetters, definePipeline, memoryOffsets, postgres, type Pipeline } from 'strandline';
import { afterEach, expect, test, vi } from 'vitest';
import { withoutHistory } from '../shared/history-stage.js';
import { Cluster } from '../shared/postgres-cluster.js';
import { Deployment, row, run, unstreamed } from '../shared/postgres-deployment.js';
import { range } from '../shared/verify-project.js';

const SERIAL = `create table outbox (id serial primary key, key text, payload text) partition by list (id);
  create table rest partition of outbox default`;

class Site extends Deployment {
  onGap: 'repair' | 'stop' = 'repair';
  /** Called before each page of rows is read by id. */
  onRead: (ids: number) => void = () => undefined;
  beforeRead: () => Promise<void> = () => Promise.resolve();
  readonly #cluster = new Cluster('16');
  #server: PostgresServer | null = null;

  static async with(table: string, settings = {}, hasHistory = true): Promise<Site> {
    const site = new Site();
    site.hasHistory = hasHistory;
    site.#server = await site.#cluster.start('db', settings);
    await site.install(site.#server, table);
    await site.startWithRow();
    return site;
  }

  override define(): Pipeline {
    const store = deadLetters({ postgres: { url: this.admin } });
    return definePipeline({
      name: this.name,
      source: this.#watched(postgres(this.options)),
      offsets: memoryOffsets({ storage: this.storage }),
      deadLetters: this.hasHistory ? store : withoutHistory(store),
      onGap: this.onGap,
      log: this.log,
      handle: (event) => this.events.push(event),
    });
  }

  /** The slot will never send these rows, and no signal of the server says so. */
  async omit(...ids: number[]): Promise<void> {
    await this.sql(unstreamed(...ids.map(row)));
  }

  async promote(): Promise<void> {
    const server = this.#server ?? expect.fail('no server');
    await server.stop();
    writeFileSync(this.#cluster.path('db', 'data', 'standby.signal'), '');
    await server.start();
    await run(server.url, 'select pg_promote()', 'checkpoint');
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    await this.#server?.[Symbol.asyncDispose]();
    this.#cluster[Symbol.dispose]();
  }

  #watched(source: Source): Source {
    const open = source.outbox?.bind(source) ?? expect.fail('no outbox');
    return {
      ...source,
      outbox: async (request) => {
        const outbox = (await open(request)) ?? expect.fail('no outbox');
        const read: OutboxReader['read'] = outbox.read.bind(outbox);
        return Object.assign(outbox, {
          read: async (...args: Parameters<typeof read>) => {
            await this.beforeRead();
            this.onRead(args[0].length);
            return read(...args);
          },
        });
      },
    };
  }
}

afterEach(() => vi.useRealTimers());

test('rows that a promoted server omits precede the later ones', async () => {
  await using site = await Site.with(SERIAL);
  await site.release();
  await site.omit(2, 3);
  await site.sql(row(4));
  await site.promote();

  site.onGap = 'stop';
  await site.start();
  expect((await site.failure('PIPELINE_LOG_INCOMPLETE')).message).toContain('omits row 2');
  expect(site.ids).toEqual([1]);

  site.onGap = 'repair';
  await site.start();
  await site.sql(row(5));
  await site.delivers(1, 2, 3, 4, 5);
  expect(await site.pipeline.verify()).toMatchObject({ verdict: 'complete' });
});

test.each([
  ['has omitted another', [4], [1, 3, 2, 4, 5]],
  ['is whole', [], [1, 3, 5]],
])('after a skipped row, a start asks about a log that %s', async (_, omitted, ids) => {
  await using site = await Site.with(SERIAL);
  await site.release();
  await site.sql(row(2));
  await site.define().offset.set('now');
  await site.start();
  await site.sql(row(3));
  await site.delivers(1, 3);
  await site.release();
  if (omitted.length > 0) await site.omit(...omitted);
  await site.sql(row(5));
  await site.promote();

  await site.start();
  const { message, remedy } = await site.failure('PIPELINE_LOG_INCOMPLETE');
  expect(message).toContain('Either a move of the offset has skipped them, or the new log omits them');
  const [, position = ''] = /offsets set '?([^'` ]+)/.exec(remedy) ?? [];
  await using operator = site.define();
  if (omitted.length > 0) await operator.repair({ review: () => undefined });
  else expect(await operator.offset.set({ position })).toMatchObject({ isLogUnchecked: true });
  await site.start();
  await site.delivers(...ids);
});

test('without a free replication slot, delivery waits for the check, and the status says why', async () => {
  await using site = await Site.with(SERIAL, { max_replication_slots: '3' });
  await site.release();
  await site.omit(2);
  await site.sql(row(3));
  await site.promote();
  await site.sql("select pg_create_physical_replication_slot('other' || n) from generate_series(1, 2) n");

  await site.start();
  expect(site.pipeline.status()).toMatchObject({ state: 'standby', notOpened: 'PIPELINE_LOG_UNCHECKED' });
  expect(site.ids).toEqual([1]);

  await site.sql("select pg_drop_replication_slot('other' || n) from generate_series(1, 2) n");
  await site.delivers(1, 2, 3);
});

test('without the privilege for the check, it stops until an operator accepts that once', async () => {
  await using site = await Site.with(SERIAL);
  await site.release();
  await site.sql(
    'revoke execute on function pg_copy_logical_replication_slot(name, name, boolean) from public',
    row(2),
  );
  const replay = async (): Promise<string | undefined> =>
    (await site.doctor()).find(({ check }) => check === 'postgres-replay')?.result;
  expect(await replay()).toBe('fail');
  await site.promote();
  await site.start();
  expect((await site.failure('PIPELINE_LOG_DOUBT')).remedy).toContain('strandline verify --accept');
  expect(site.ids).toEqual([1]);

  {
    await using pipeline = site.define();
    await expect(pipeline.verify()).rejects.toMatchObject({ code: 'PG_PRIVILEGE' });
    expect(await pipeline.verify({ accept: true })).toMatchObject({ accepted: [{ code: 'unchecked-log' }] });
  }
  expect(await replay()).toBe('warn');
  await site.start();
  await site.delivers(1, 2);

  await site.release();
  await site.promote();
  await site.sql(row(3));
  await site.start();
  await site.delivers(1, 2, 3);
});

test('without a history, it stops until an operator confirms this server, or accepts all', async () => {
  await using site = await Site.with(SERIAL, {}, false);
  const warned = async (): Promise<string | undefined> =>
    (await site.doctor()).find(({ check }) => check === 'pipeline-failover-check')?.result;
  const failOver = async (id: number): Promise<void> => {
    await site.release();
    await site.promote();
    await site.sql(row(id));
    await site.start();
  };
  await failOver(2);
  const { remedy } = await site.failure('PIPELINE_LOG_DOUBT');
  expect([site.ids, await warned()]).toEqual([[1], 'warn']);
  await using operator = site.define();
  await operator.offset.set({ position: /offsets set '?([^'` ]+)/.exec(remedy)?.[1] ?? '' });
  await site.start();
  await site.delivers(1, 2);

  await failOver(3);
  await site.failure('PIPELINE_LOG_DOUBT');
  expect((await operator.verify({ accept: true })).accepted).toHaveLength(1);
  expect(await warned()).toBeUndefined();
  await failOver(4);
  await site.delivers(1, 2, 3, 4);
});

test('a table cannot vouch for logical messages, after a failover or a gap', async () => {
  await using site = await Site.with(SERIAL);
  await site.release();
  site.options = { ...site.options, messages: { prefix: 'shop' } };
  const warned = async (): Promise<string | undefined> =>
    (await site.doctor()).find(({ check }) => check === 'pipeline-failover-check')?.result;
  await site.promote();
  await site.sql(row(2));
  await site.start();
  await site.failure('PIPELINE_LOG_DOUBT');
  expect([site.ids, await warned()]).toEqual([[1], 'warn']);
  await using operator = site.define();
  expect((await operator.verify({ accept: true })).accepted).toHaveLength(1);
  await site.start();
  await site.delivers(1, 2);

  await site.release();
  await site.sql(
    "select pg_drop_replication_slot('$name')",
    `select pg_logical_emit_message(true, 'shop', '{"id":9,"key":"a"}')`,
    row(3),
  );
  await site.start();
  expect((await site.failure('PG_SLOT_MISSING')).message).toContain('logical messages');
  await operator.repair({ review: () => undefined });
  expect(await operator.verify()).toMatchObject({ verdict: 'unknown', doubts: [{ code: 'unrecorded' }] });
});

test('a rewrite that cannot be checked is settled by the table, and an acceptance covers no later one', async () => {
  // The check takes two slots, and a comparison one.
  await using site = await Site.with(SERIAL, { max_replication_slots: '2' });
  const rewrite = async (...statements: string[]): Promise<void> => {
    await site.release();
    await site.sql(...statements);
    await site.start();
  };
  const unlogged = (id: number): Promise<void> =>
    rewrite('alter table rest set unlogged', row(id), 'alter table rest set logged', row(id + 1));
  await rewrite('vacuum full rest', row(2));
  await site.delivers(1, 2);

  await unlogged(3);
  await site.failure('PIPELINE_LOG_DOUBT');
  await using operator = site.define();
  expect(await operator.verify({ accept: true })).toMatchObject({ missing: 1, accepted: [{}] });
  await site.start();
  await site.delivers(1, 2, 4);

  await unlogged(5);
  await site.failure('PIPELINE_LOG_DOUBT');
  expect(site.ids).toEqual([1, 2, 4]);
});

test('a row that is deleted before an automatic repair reaches it stops the repair, until that is accepted', async () => {
  await using site = await Site.with(SERIAL);
  await site.dropSlot();
  await site.sql(row(2), row(3), row(4));
  // The plan is complete when the offset names it.
  site.beforeRead = async () => {
    if (site.offset.watermark.includes('repair')) await site.sql('delete from outbox where id = 3');
  };
  await site.start();
  expect((await site.failure('PIPELINE_LOG_DOUBT')).message).toContain('such as 3');
  expect(site.ids).toEqual([1]);
  {
    await using pipeline = site.define();
    expect(await pipeline.verify()).toMatchObject({ verdict: 'unknown' });
    expect(await pipeline.verify({ accept: true })).toMatchObject({ verdict: 'complete' });
  }
  await site.start();
  await site.delivers(1, 2, 4);
});

test('a repair shows its progress, and the next process continues its comparison', async () => {
  const ROWS = 6_000;
  await using site = await Site.with(SERIAL);
  await site.sql(`insert into outbox select n, 'k', 'p' from generate_series(2, ${String(ROWS)}) n`);
  await site.delivers(...range(1, ROWS));
  await site.dropSlot();
  await site.sql(row(ROWS + 1));

  // Each page seems to take ten seconds.
  vi.useFakeTimers({ toFake: ['Date'], shouldAdvanceTime: true });
  let [read, stopped] = [0, Promise.resolve()];
  let status: unknown;
  // Pages end with the history's chunks, whose sizes depend on when they were written.
  let entries = 0;
  site.onRead = (ids) => {
    vi.setSystemTime(Date.now() + 10_000);
    if (read >= ROWS / 2) {
      site.onRead = () => undefined;
      [entries, status, stopped] = [read, site.pipeline.status(), site.stop()];
    }
    read += ids;
  };
  await site.start();
  await stopped;
  expect(status).toMatchObject({ repairing: true, compared: expect.toSatisfy((n) => n > ROWS) as number });

  read = 0;
  site.onRead = (ids) => void (read += ids);
  await site.start();
  await site.delivers(...range(1, ROWS + 1));
  expect(site.log.fieldsOf('continuing an earlier comparison')).toEqual({ entries });
  expect(read).toBeLessThan(ROWS * 0.6);
});
