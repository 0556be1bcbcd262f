import { databaseKinds, sourceKinds, TestLog, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import * as strandline from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { PIPELINE } from '../../upgrade/fixtures.js';
import { ageHistory, deliver, untilExpired } from '../../upgrade/generate/stage.js';
import { OUTBOX_DDL, RecoveryPipeline, untilParked } from '../../upgrade/recovery-pipeline.js';
import { withoutHistory } from '../shared/history-stage.js';
import { gate } from '../shared/inbox-database.js';
import { ownDatabases } from '../shared/own-databases.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { VerifyProject } from '../shared/verify-project.js';

type Options = Partial<strandline.PipelineOptions>;

const database = ownDatabases();
const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const PAYLOADS: Options = { history: { payloads: true } };

async function emptyOutbox(
  kind: DatabaseKind,
  ddl = OUTBOX_DDL.replace('bigint', 'serial'),
): Promise<RecoveryPipeline> {
  const db = await database(kind);
  await db.run(ddl);
  return new RecoveryPipeline(db);
}

async function erase(
  shop: RecoveryPipeline,
  key: string,
  options: Options = {},
): Promise<strandline.EraseReport> {
  await using pipeline = shop.define(options);
  return await pipeline.erase({ key });
}

async function expireAll(shop: RecoveryPipeline): Promise<void> {
  await ageHistory(shop);
  await using pipeline = shop.define();
  await pipeline.start();
  await untilExpired(shop);
  await waitUntil(
    'the ids of deleted rows are forgotten',
    async () => (await shop.rememberedIds()).length <= (await rowIds(shop)).length,
  );
}

/** The ids that a complete rebuild delivers. */
async function rebuilt(shop: RecoveryPipeline, options: Options = {}): Promise<string[]> {
  await using pipeline = shop.rebuildable(options);
  const before = shop.events.length;
  expect(await (await pipeline.rebuild()).finished).toMatchObject({ complete: true });
  return shop.events
    .slice(before)
    .map(({ id }) => id)
    .sort();
}

async function rowIds({ db }: RecoveryPipeline): Promise<string[]> {
  return (await db.run('select id from outbox order by id')).map(({ id }) => String(id));
}

function sourceOf({ db: { kind, url } }: RecoveryPipeline, options: object): strandline.Pipeline['source'] {
  return (kind === 'postgres' ? strandline.postgres : strandline.mysql)({
    url,
    start: 'now',
    ...options,
  } as never);
}

/** Delivers a row that takes an earlier event's id. */
async function deliverReused(shop: RecoveryPipeline, id: number, key: string): Promise<void> {
  await shop.insert({ [id]: key });
  await using stopping = shop.define();
  await stopping.start();
  await expect(stopping.finished).rejects.toMatchObject({ code: 'HISTORY_IDS_REUSED' });
  await using pipeline = shop.define();
  await pipeline.verify({ acceptReused: 'new' });
  await pipeline.start();
  await shop.untilHandled(id);
}

describe.each(databaseKinds)('on %s, an erasure', { timeout: 120_000 }, (kind) => {
  test('leaves rebuilds, verify and the automatic repair working, also after the history has expired', async () => {
    const shop = await emptyOutbox(kind);
    await deliver(shop, { 1: 'a', 2: 'b' });
    await expireAll(shop);
    await deliver(shop, { 3: 'a', 4: 'b' });
    expect(await erase(shop, 'a')).toMatchObject({ ids: ['1', '3'], rows: 2, remainingRows: 0 });
    expect([await rowIds(shop), await rebuilt(shop)]).toEqual([
      ['2', '4'],
      ['2', '4'],
    ]);

    const repairs = async (id: number): Promise<void> => {
      await shop.insert({ [id]: 'a' });
      await shop.db.loseLog();
      await using pipeline = shop.define({ onGap: 'repair' });
      await pipeline.start();
      expect(await pipeline.waitFor({ id, key: 'a' })).toEqual({ state: 'delivered' });
      expect(await pipeline.waitFor({ id: 3, key: 'a', timeout: 0 })).toEqual({ state: 'delivered' });
      expect(await pipeline.verify()).toMatchObject({ verdict: 'complete', doubts: [] });
    };
    await repairs(5);
    await expireAll(shop);
    await repairs(6);
    expect(await rebuilt(shop)).toEqual(['2', '4', '5', '6']);

    await shop.db.run('delete from outbox where id = 2');
    await expireAll(shop);
    await expect(rebuilt(shop)).rejects.toMatchObject({ code: 'REPLAY_INCOMPLETE' });
  });

  test('covers a pipeline with other keys, whose parked followers go on in order', async () => {
    const shop = await emptyOutbox(kind);
    const other = new RecoveryPipeline(shop.db, shop.storage);
    await using first = shop.define(PAYLOADS);
    await using second = other.define({ ...PAYLOADS, name: 'other', source: other.source('type') });
    await first.start();
    await second.start();
    [shop.failing, other.failing] = [['1'], ['1']];
    await shop.insert({ 1: 'a', 2: 'b', 3: 'a', 4: 'c' });
    await untilParked(first, 2);
    await untilParked(second, 4);
    const plan = await first.erase({ key: 'a', dryRun: true });
    expect([plan.remainingRows, await rowIds(shop)]).toEqual([2, ['1', '2', '3', '4']]);
    // This row commits after the list was made.
    const report = await first.erase({ key: 'a', review: () => shop.insert({ 5: 'a' }) });
    expect(report.pipelines).toMatchObject(
      ['other', PIPELINE].map((name) => ({ name, entries: 2, deadLetters: 2 })),
    );
    await Promise.all([shop.untilHandled(5), other.untilHandled(5)]);
    expect([shop.idsOf('a'), other.live, await rowIds(shop)]).toEqual([
      ['5'],
      ['2', '4', '5'],
      ['2', '4', '5'],
    ]);
    expect(await shop.db.run("select 1 from strandline_dead_letters where event_id in ('1', '3')")).toEqual(
      [],
    );
    const contents = (await shop.entries()).slice(0, 4).map(({ content }) => content?.payloadText);
    expect(contents).toEqual([undefined, '{"n": 2}', undefined, '{"n": 4}']);
    expect(await rebuilt(other, { ...PAYLOADS, name: 'other', source: other.source('type') })).toEqual([
      '2',
      '4',
      '5',
    ]);
    expect((await first.history?.ofKey('a'))?.events.map(({ state }) => state).slice(0, 2)).toEqual([
      'erased',
      'erased',
    ]);
  });

  test('spares an equal row that takes an erased id', async () => {
    const shop = await emptyOutbox(kind);
    await deliver(shop, { 1: 'a', 2: 'b' });
    await erase(shop, 'a');
    shop.live.length = 0;
    await deliverReused(shop, 1, 'a');
    expect(await rebuilt(shop)).toEqual(['1', '2']);
  });

  test('records a key whose rows were deleted by hand', async () => {
    const shop = await emptyOutbox(kind);
    await deliver(shop, { 1: 'a', 2: 'b' });
    await shop.db.run("delete from outbox where k = 'a'");
    expect(await erase(shop, 'a')).toMatchObject({ ids: ['1'], rows: 0 });
    await expireAll(shop);
    expect(await rebuilt(shop)).toEqual(['2']);
    expect(await erase(shop, 'a')).toMatchObject({ ids: ['1'], remains: [] });
  });

  test('is refused while the log has an unread event of the key whose row is gone', async () => {
    const shop = await emptyOutbox(kind);
    await deliver(shop, { 1: 'a', 2: 'b' });
    await shop.insert({ 3: 'a' });
    await shop.db.run("delete from outbox where k = 'a'");
    await expect(erase(shop, 'a')).rejects.toThrow('has not handled or parked the event 3');
    await deliver(shop, { 4: 'b' });
    expect(await erase(shop, 'a')).toMatchObject({ ids: ['1', '3'], rows: 0 });
    expect(await rebuilt(shop)).toEqual(['2', '4']);
  });

  test('is refused if a row has lost its key, but not if a delivered event has reused its id', async () => {
    const shop = await emptyOutbox(kind);
    await deliver(shop, { 1: 'a', 2: 'a' });
    await shop.db.run('delete from outbox where id = 1');
    shop.live.length = 0;
    await deliverReused(shop, 1, 'b');
    await shop.db.run("update outbox set k = 'nobody' where id = 2");
    await expect(erase(shop, 'a')).rejects.toThrow('the row with its id 2 has another key');
    await shop.db.run("update outbox set k = 'a' where id = 2");
    expect(await erase(shop, 'a')).toMatchObject({ ids: ['2', '1'], rows: 1, remainingRows: 0 });
    expect(await rowIds(shop)).toEqual(['1']);
  });

  // It takes 20 seconds to overflow.
  test.runIf(kind === 'postgres')(
    'of a held key succeeds once its waiting events are discarded',
    async () => {
      const shop = await emptyOutbox(kind);
      await deliver(shop, { 4: 'b' });
      await using pipeline = shop.define();
      await pipeline.control.hold('a');
      await pipeline.start();
      await shop.insert({ 1: 'a', 2: 'a', 3: 'a' });
      await waitUntil(
        'the key has overflowed',
        async () => (await pipeline.deadLetters?.counts())?.waiting === 3,
        { deadlineMs: 60_000 },
      );
      await expect(pipeline.erase({ key: 'a' })).rejects.toThrow('dead-letters discard --key a');
      await pipeline.deadLetters?.discard('a');
      expect(await pipeline.erase({ key: 'a' })).toMatchObject({ rows: 3, remainingRows: 0 });
      await pipeline.control.release('a');
      await shop.insert({ 5: 'a' });
      await shop.untilHandled(5);
      expect(shop.idsOf('a')).toEqual(['5']);
    },
  );

  test('is refused while a pipeline has not passed an event of the key, or cannot be checked', async () => {
    const shop = await emptyOutbox(kind);
    const other = new RecoveryPipeline(shop.db, shop.storage);
    const refusal = (problem: string): object => ({
      code: 'PIPELINE_ERASE',
      message: expect.stringContaining(problem) as string,
    });
    // Pipelines that a process has defined count as one config, so no new one is taken for a rename.
    await using _first = shop.define();
    await using _second = other.define({ name: 'other' });
    await deliver(shop, { 1: 'b' });
    await deliver(other, { 2: 'a' }, { name: 'other' });
    await deliver(shop, { 3: 'c' });
    await expect(erase(shop, 'c')).rejects.toMatchObject(
      refusal('other has not handled or parked the event 3'),
    );
    // The stopped pipeline has passed this key, which is also older than its history.
    expect(await erase(shop, 'b')).toMatchObject({ remainingRows: 0 });

    await using running = other.define({ name: 'other' });
    await running.start();
    await running.control.pause();
    await deliver(shop, { 4: 'd' });
    await expect(erase(shop, 'd')).rejects.toMatchObject(refusal('the event 4'));
    await running.stop();

    await deliver(
      other,
      { 5: 'e' },
      { name: 'plain', deadLetters: withoutHistory(other.store()), history: undefined as never },
    );
    await expect(erase(shop, 'a')).rejects.toMatchObject(
      refusal('plain cannot be checked: it records no history'),
    );
    expect(await rowIds(shop)).toEqual(['2', '3', '4', '5']);
  });

  test('is refused during a replay', async () => {
    const shop = await emptyOutbox(kind);
    await deliver(shop, { 1: 'a', 2: 'b' });
    const slow = gate();
    await using pipeline = shop.define({ handlers: { slow: () => slow.promise } });
    const replay = await pipeline.replay({ from: 'earliest', handler: 'slow' });
    await expect(pipeline.erase({ key: 'a' })).rejects.toThrow('is running or unfinished');
    slow.open();
    await replay.finished;
    expect(await pipeline.erase({ key: 'a' })).toMatchObject({ remainingRows: 0 });
  });

  test('finds a key of several columns in several tables, by ids in the payload', async () => {
    const columns =
      'shard varchar(9), at timestamp(3) not null, k varchar(9), body text, primary key (shard, at)';
    const shop = await emptyOutbox(kind, `create table outbox (${columns})`);
    await shop.db.run(`create table second (${columns})`);
    const mapping = {
      id: { column: 'body', path: ['id'] },
      key: ['shard', 'k'],
      payload: 'body',
      snapshotOrder: ['at'],
    };
    const options = (): Options => ({
      source: sourceOf(shop, { outboxes: ['outbox', 'second'].map((table) => ({ table, ...mapping })) }),
    });
    await using pipeline = shop.define(options());
    await pipeline.start();
    const shard = kind === 'postgres' ? String.raw`'ä''\'` : String.raw`'ä''\\'`;
    for (const table of ['outbox', 'second'])
      for (const [id, key] of ['a', 'b'].entries())
        await shop.db.run(
          `insert into ${table} values (${shard}, '2020-01-01 00:00:0${String(id)}.5', '${key}', '{"id": "e${String(id)}"}')`,
        );
    await waitUntil('all are handled', () => shop.live.length === 4);
    const report = await pipeline.erase({ key: JSON.stringify(["ä'\\", 'a']) });
    expect(report).toMatchObject({ rows: 2, remainingRows: 0 });
    expect(await shop.db.run('select k from outbox union all select k from second')).toEqual([
      { k: 'b' },
      { k: 'b' },
    ]);
    expect(await rebuilt(shop, options())).toHaveLength(2);
  });
});

describe.each(sourceKinds)('on %s, erased events that the log still has', { timeout: 120_000 }, (kind) => {
  test('are not delivered or stored again by any pipeline that reads it', async () => {
    const shop = await emptyOutbox(kind);
    await deliver(shop, { 1: 'b' }, PAYLOADS);
    await using marking = shop.define(PAYLOADS);
    const { position } = await marking.bookmark('start');
    await deliver(shop, { 2: 'a', 3: 'b' }, PAYLOADS);
    await erase(shop, 'a', PAYLOADS);
    shop.events.length = 0;
    await (
      await marking.replay({ from: 'earliest' })
    ).finished;
    expect(shop.events.map(({ id }) => id)).toEqual(['1', '3']);

    const follower = new RecoveryPipeline(shop.db, shop.storage);
    await deliver(
      follower,
      { 4: 'a' },
      { ...PAYLOADS, name: 'follower', startFrom: { pipeline: PIPELINE, at: 'earliest' } },
    );
    expect(follower.idsOf('a')).toEqual(['4']);
    if (kind === 'postgres') return;

    const tailed: string[] = [];
    for await (const { id } of marking.tail({ from: { position } })) if (tailed.push(id) === 2) break;
    expect(tailed).toEqual(['3', '4']);
    for (const [name, key] of [
      [PIPELINE, 'k'],
      ['late', 'type'],
    ] as const) {
      const reader = new RecoveryPipeline(shop.db, shop.storage);
      // Otherwise `late` could be its new name.
      await using _ = follower.define({ ...PAYLOADS, name: 'follower' });
      const options = (): Options => ({ ...PAYLOADS, name, source: reader.source(key), log: new TestLog() });
      await using moving = reader.define(options());
      await moving.offset.set({ position }, () => undefined, { force: true });
      await using pipeline = reader.define(options());
      await pipeline.start();
      await pipeline.waitFor({ id: 4, key: key === 'k' ? 'a' : 'changed' });
      await reader.untilHandled(4);
      expect(reader.live.toSorted()).toEqual(['3', '4']);
      expect(await pipeline.verify()).toMatchObject({ verdict: 'complete' });
      // The history is written with the next commit.
      await pipeline.stop();
      const stored = await shop.withStore(async (store) => {
        const found: unknown[] = [];
        for await (const page of store.history?.('required').read(name, { span: 1, content: true }) ?? [])
          found.push(...page.filter(({ id }) => id === '2').map(({ content }) => content));
        return found;
      });
      expect(stored).toEqual([null]);
    }
  });
});

describe.each(databaseKinds)(
  'on %s, with the role that init creates, erase',
  { timeout: 120_000 },
  (kind) => {
    test('prints a statement that deletes only the erased rows, however late it is run', async () => {
      await using app = await VerifyProject.create(kind, servers);
      await app.init();
      await app.deliver([1, 2, 3, 4]);
      expect(await app.command('erase --key k1')).toMatchObject({
        code: 2,
        stderr: expect.stringContaining('--yes') as string,
      });
      expect(await app.command('erase --key K1 --yes')).toMatchObject({
        code: 1,
        stdout: expect.stringContaining('no event') as string,
      });
      const { code, stdout } = await app.command('erase --key k1 --yes --json');
      const { statements, ...report } = JSON.parse(stdout) as strandline.EraseReport;
      expect([code, report]).toMatchObject([5, { ids: ['1', '4'], remainingRows: 2 }]);
      expect((await app.command('erase --key k1 --yes')).stdout).toContain(`  ${statements.join()}\n`);
      expect(await app.verify()).toMatchObject({ code: 0, ids: [] });
      expect(await app.command('replay --from earliest --yes')).toMatchObject({ code: 0 });
      expect(app.handled('k1')).toEqual(['1', '4']);

      await app.sql('delete from outbox where id = 4');
      await app.insert([4], 'k2');
      for (const statement of statements) await app.sql(statement);
      expect((await app.sql('select id from outbox order by id')).map(({ id }) => Number(id))).toEqual([
        2, 3, 4,
      ]);
      await app.start();
      await app.acceptReuse();
      await app.stop();
      await app.deliver([5]);
      expect(await app.command('erase --key k1 --yes')).toMatchObject({ code: 0 });
    });
  },
);
