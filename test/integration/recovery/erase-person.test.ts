import { shortKey } from '@strandline/delivery';
import { databaseKinds, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { writeFileSync } from 'node:fs';
import * as strandline from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { planText } from '../../../packages/cli/src/commands/erase/text.js';
import { PIPELINE } from '../../upgrade/fixtures.js';
import { ageHistory, deliver, untilExpired } from '../../upgrade/generate/stage.js';
import { OUTBOX, RecoveryPipeline, untilParked } from '../../upgrade/recovery-pipeline.js';
import { ownDatabases } from '../shared/own-databases.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { placesOf } from '../shared/stored-text.js';
import { VerifyProject } from '../shared/verify-project.js';

type Options = Partial<strandline.PipelineOptions>;

const database = ownDatabases();
const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const [ANN, AMY, BOB] = ['ann@example.org', 'amy@example.org', 'bob@example.org'];
const PAYLOADS: Options = { history: { payloads: true } };

async function emptyOutbox(kind: DatabaseKind, payload = 'payload text'): Promise<RecoveryPipeline> {
  const db = await database(kind);
  await db.run(`create table outbox (id bigint primary key, k varchar(400), type varchar(40), ${payload})`);
  return new RecoveryPipeline(db);
}

/** The payload has the key and the customer. */
async function order({ db }: RecoveryPipeline, id: number, key: string, customer = 'shared'): Promise<void> {
  await db.run(
    `insert into outbox values (${String(id)}, '${key}', 'placed', '{"to": "${key}", "customer": "${customer}"}')`,
  );
}

async function expireAll(shop: RecoveryPipeline): Promise<void> {
  await ageHistory(shop);
  await using pipeline = shop.define();
  await pipeline.start();
  await untilExpired(shop);
}

function sourceOf({ db: { kind, url } }: RecoveryPipeline, options: object): strandline.Pipeline['source'] {
  return (kind === 'postgres' ? strandline.postgres : strandline.mysql)({
    url,
    start: 'now',
    ...options,
  } as never);
}

function keyedByCustomer(shop: RecoveryPipeline): Options {
  const key = { column: 'payload', path: ['customer'] };
  return { name: 'other', source: sourceOf(shop, { outbox: { ...OUTBOX, key } }) };
}

function problemsOf({ remains }: strandline.EraseReport): string {
  return remains.map(({ problem }) => problem).join('\n');
}

describe.each(databaseKinds)('on %s, erasing a person', { timeout: 120_000 }, (kind) => {
  test.each(['running', 'stopped'])(
    'leaves neither payload nor key of a %s pipeline, and rebuilds each by its own keys',
    async (state) => {
      const shop = await emptyOutbox(kind);
      const other = new RecoveryPipeline(shop.db, shop.storage);
      const byCustomer = (): Options => ({
        ...PAYLOADS,
        name: 'other',
        source: sourceOf(shop, { outbox: { ...OUTBOX, key: { column: 'payload', path: ['customer'] } } }),
      });
      await using first = shop.rebuildable(PAYLOADS);
      await using second = other.rebuildable(byCustomer());
      await Promise.all([first.start(), second.start()]);
      shop.failing = ['4'];
      await order(shop, 1, ANN);
      await order(shop, 2, BOB);
      await order(shop, 3, AMY, `customer ${AMY}`);
      await order(shop, 4, ANN);
      await Promise.all([untilParked(first, 1), other.untilHandled(4)]);
      await first.bookmark('deploy');
      await waitUntil('the report and the history have the key', async () =>
        new Set(await placesOf(shop, ANN)).isSupersetOf(new Set(['instances', 'history'])),
      );
      expect(await placesOf(shop, ANN)).toEqual([
        'dead_letters',
        'history',
        'id_lists',
        'instances',
        'outbox',
        'parked_keys',
      ]);
      if (state === 'stopped') await Promise.all([first.stop(), second.stop()]);

      await using erasing = shop.rebuildable(PAYLOADS);
      await using beside = other.rebuildable(byCustomer());
      const plans: strandline.EraseReport[] = [];
      const report = await erasing.erase({
        keys: [ANN, AMY, 'nobody'],
        pipelines: [erasing, beside],
        review: (plan) => void plans.push(plan),
      });
      const pipelines = (rebuilt: string): object[] => [
        {
          name: 'other',
          delivered: ['1', '3', '4'],
          rebuild: { keys: ['shared', `customer ${AMY}`], state: rebuilt },
        },
        {
          name: PIPELINE,
          delivered: ['1', '3'],
          mayHaveDelivered: ['4'],
          rebuild: { keys: [ANN, AMY], state: rebuilt },
        },
      ];
      expect(plans).toMatchObject([
        { ids: ['1', '3', '4'], unknownKeys: ['nobody'], pipelines: pipelines('planned') },
      ]);
      expect(report).toMatchObject({ remains: [], pipelines: pipelines('completed') });
      expect([shop.cleared.toSorted(), other.cleared.toSorted(), shop.replayed, other.replayed]).toEqual([
        [AMY, ANN],
        [`customer ${AMY}`, 'shared'],
        [],
        ['2'],
      ]);
      expect([await placesOf(shop, ANN), await placesOf(shop, AMY)]).toEqual([[], []]);
      expect(await placesOf(shop, BOB)).toEqual(['history', 'outbox']);
      const states = async (pipeline: strandline.Pipeline, key: string): Promise<unknown> =>
        (await pipeline.history?.ofKey(key, { describe: true }))?.events.map(
          ({ id, state, wasDelivered }) => [id, state, wasDelivered],
        );
      expect(await states(erasing, ANN)).toEqual([
        ['1', 'erased', true],
        ['4', 'erased', undefined],
      ]);
      expect(await states(beside, 'shared')).toEqual([
        ['1', 'erased', true],
        ['2', 'delivered', undefined],
        ['4', 'erased', true],
      ]);
      expect(await erasing.waitFor({ id: 4, key: ANN, timeout: 0 })).toEqual({ state: 'skipped' });

      // A repetition has nothing left to rebuild, and a later event of the key is delivered.
      const again = await erasing.erase({ keys: [ANN, AMY], pipelines: [beside] });
      expect(again).toMatchObject({
        remains: [],
        pipelines: [{ rebuild: null }, { rebuild: null, delivered: ['1', '3'] }],
      });
      for (const options of [{ key: ANN }, { keysChangedSince: { bookmark: 'deploy' } }])
        expect(await (await erasing.rebuild(options)).finished).toMatchObject({
          complete: true,
          incompleteKeys: [],
        });
      expect(await erasing.verify()).toMatchObject({ verdict: 'complete', doubts: [] });
      if (state === 'stopped') await erasing.start();
      await order(shop, 5, ANN);
      await shop.untilHandled(5);
    },
  );

  test('clears a key whose older rows were pruned, and keeps a rebuild that was refused for the next attempt', async () => {
    const shop = await emptyOutbox(kind);
    const other = new RecoveryPipeline(shop.db, shop.storage);
    await deliver(shop, { 1: ANN, 2: AMY, 3: BOB });
    await shop.db.run('delete from outbox where id < 3');
    await expireAll(shop);
    await deliver(shop, { 4: ANN });
    // Row 4 is older than this pipeline's history, so only its mapping shows its key there.
    const options = (): Options => ({ name: 'other', source: other.source('type') });
    // Without the first pipeline in its config, the new one would be taken for a rename.
    await using _first = shop.define();
    await deliver(other, { 5: BOB }, options());
    await deliver(shop, { 6: BOB });
    await deliver(other, { 7: BOB }, options());
    await using erasing = shop.rebuildable();
    await using failing = other.define({
      ...options(),
      onReplayStart: () => Promise.reject(new Error('closed')),
    });
    const report = await erasing.erase({ keys: [ANN, AMY], pipelines: [failing] });
    expect(report).toMatchObject({
      keys: [
        { key: ANN, events: 1 },
        { key: AMY, events: 0 },
      ],
      remainingRows: 0,
      pipelines: [
        { mayHaveDelivered: ['4'], rebuild: { keys: ['changed'], state: 'unfinished' } },
        { rebuild: { state: 'completed' } },
      ],
      remains: ['may still have older events', 'could not be rebuilt'].map((text) => ({
        pipeline: 'other',
        problem: expect.stringContaining(text) as string,
      })),
    });
    expect(shop.cleared.toSorted()).toEqual([AMY, ANN]);
    await using working = other.rebuildable(options());
    expect(await erasing.erase({ keys: [ANN, AMY], pipelines: [working] })).toMatchObject({ remains: [] });
    expect([other.cleared, shop.cleared.length]).toEqual([['changed'], 2]);
    // The other keys are judged as before.
    expect((await (await erasing.rebuild({ keys: [ANN, BOB] })).finished).incompleteKeys).toMatchObject([
      { key: BOB },
    ]);
  });

  test('refuses a plan that no longer holds, and names what it has left alone', async () => {
    const shop = await emptyOutbox(kind);
    await using pipeline = shop.define({
      handle({ id }) {
        if (shop.failing.includes(id))
          throw new strandline.PermanentError(id === '3' ? `${ANN} has no friend` : 'no');
        shop.live.push(id);
      },
    });
    await pipeline.start();
    // The event 2 is never attempted, so the plan says that it has not reached the destination.
    shop.failing = ['1', '3'];
    await shop.insert({ 1: ANN, 2: ANN, 3: BOB });
    await untilParked(pipeline, 3);
    const changes = [
      () => shop.db.run("update outbox set k = 'other' where id = 1"),
      async () => {
        shop.failing = ['3'];
        await pipeline.deadLetters?.retry({ key: ANN });
        await untilParked(pipeline, 1);
      },
    ];
    for (const change of changes) {
      await expect(
        pipeline.erase({
          key: ANN,
          review: async () => {
            await change();
          },
        }),
      ).rejects.toMatchObject({ code: 'PLAN_CHANGED' });
      await shop.db.run(`update outbox set k = '${ANN}' where id = 1`);
    }
    expect((await pipeline.history?.ofKey(ANN))?.events.map(({ state }) => state)).toEqual([
      'delivered',
      'delivered',
    ]);

    await pipeline.control.hold('someone', { note: `asked by ${ANN}` });
    const report = await pipeline.erase({ key: ANN, review: () => shop.insert({ 4: ANN }) });
    expect(problemsOf(report)).toMatch(
      /not in the plan, and are not erased: 4\.\nDead letters of other events.*\nHolds/,
    );
    expect(await shop.db.run('select id from outbox where id <> 3')).toHaveLength(1);
    await pipeline.control.release('someone');
    await pipeline.deadLetters?.discard(BOB);
    await waitUntil(
      'the dead letter is deleted',
      async () => !(await placesOf(shop, ANN)).includes('dead_letters'),
    );
    expect(await pipeline.erase({ key: ANN })).toMatchObject({ rows: 1, remains: [] });
    expect(await placesOf(shop, ANN)).toEqual([]);
  });

  test('tells two key functions apart', async () => {
    const shop = await emptyOutbox(kind);
    const other = new RecoveryPipeline(shop.db, shop.storage);
    const keyedBy = (name: string, prefix: string): Options => ({
      ...PAYLOADS,
      name,
      source: sourceOf(shop, { outbox: { ...OUTBOX, key: (row: { k: string }) => prefix + row.k } }),
    });
    await using first = shop.define(keyedBy(PIPELINE, ''));
    await using second = other.rebuildable(keyedBy('other', 'to:'));
    await Promise.all([first.start(), second.start()]);
    await order(shop, 1, ANN);
    await Promise.all([shop.untilHandled(1), other.untilHandled(1)]);
    expect(await first.erase({ key: ANN, pipelines: [second] })).toMatchObject({ remains: [] });
    expect([other.cleared, await placesOf(shop, ANN)]).toEqual([[`to:${ANN}`], []]);
  });

  test('names a trigger that copies the deleted rows', async () => {
    const shop = await emptyOutbox(kind);
    const copy = 'insert into archive values (old.payload)';
    await shop.db.run('create table archive (payload text)');
    if (kind === 'postgres')
      await shop.db.run(
        `create function keep() returns trigger language plpgsql as $$ begin ${copy}; return old; end $$`,
      );
    await shop.db.run(
      `create trigger keeps after delete on outbox for each row ${kind === 'postgres' ? 'execute function keep()' : copy}`,
    );
    await deliver(shop, { 1: ANN });
    await using pipeline = shop.define();
    expect(problemsOf(await pipeline.erase({ key: ANN }))).toContain('the trigger keeps');
  });

  test('by the command takes keys as rebuild does, and ends with 0 for rows that are older than the history', async () => {
    await using app = await VerifyProject.create(
      kind,
      servers,
      'id bigint primary key, k varchar(400), payload text',
    );
    const long = 'x'.repeat(300);
    await app.insert([1], 'old');
    await app.init();
    await app.deliver([3]);
    await app.insert([2], long);
    await app.deliver([4, 5]);
    const abbreviation = /key (\S+…\w+)/.exec((await app.command(`history --key ${long}`)).stdout)?.[1] ?? '';
    const file = app.folder.file('keys');
    writeFileSync(file, `old\nk0\n\n${abbreviation}\n`);
    expect(await app.command('erase --yes')).toMatchObject({ code: 2 });
    const planned = await app.command(`erase --keys-file ${file} --dry-run`);
    expect(planned.stdout).toMatch(/^3 events.*delivered 2 events.*cannot tell whether 1 event reached/s);
    const first = await app.command(`erase --key old --key k0 -k ${abbreviation} --yes --json`);
    expect(first.code).toBe(5);
    for (const statement of (JSON.parse(first.stdout) as strandline.EraseReport).statements)
      await app.sql(statement);
    expect(await app.command(`erase --keys-file ${file} --yes`)).toMatchObject({ code: 0 });
    expect((await app.sql('select id from outbox order by id')).map(({ id }) => Number(id))).toEqual([4, 5]);
    expect((await app.command('history --key k0')).stdout).toContain('erased (delivered)');
    expect(await app.command('erase --key old --key mistyped --yes')).toMatchObject({ code: 5 });
  });
});

describe('on postgres, an erasure', { timeout: 120_000 }, () => {
  test('names a dead letter without a key, until its row shows whose it is', async () => {
    const shop = await emptyOutbox('postgres');
    await using pipeline = shop.define();
    await pipeline.start();
    await order(shop, 1, ANN);
    await shop.db.run(`insert into outbox values (2, null, 'paid', '{"card": "4242"}')`);
    await Promise.all([shop.untilHandled(1), untilParked(pipeline, 1)]);
    expect(problemsOf(await pipeline.erase({ key: ANN }))).toContain('Dead letters without a key');

    await shop.db.run(`update outbox set k = '${ANN}' where id = 2`);
    await pipeline.retryAll();
    await shop.untilHandled(2);
    await waitUntil('its dead letter is gone', async () => (await pipeline.deadLetters?.parkedKeys()) === 0);
    expect((await pipeline.erase({ key: ANN })).remains).toEqual([]);
    expect(await placesOf(shop, '4242"')).toEqual([]);
  });

  test('unlinks the large objects of its rows, unless another row has them too', async () => {
    const shop = await emptyOutbox('postgres', 'payload oid, meta oid');
    const object = (text: string): string => `lo_from_bytea(0, '{"to": "${text}"}')`;
    await using pipeline = shop.define();
    await pipeline.start();
    for (const [id, key] of [ANN, AMY, 'pruned-key'].entries())
      await shop.db.run(
        `insert into outbox values (${String(id)}, '${key}', 'a', ${object(key)}, ${object(key)})`,
      );
    await shop.db.run(`insert into outbox select 3, '${BOB}', 'a', payload, null from outbox where id = 1`);
    await shop.untilHandled(0, 1, 2, 3);
    expect(await placesOf(shop, ANN)).toContain('pg_largeobject');
    expect(await pipeline.erase({ key: ANN })).toMatchObject({ largeObjects: 2, remains: [] });
    expect(await placesOf(shop, ANN)).toEqual([]);

    expect(problemsOf(await pipeline.erase({ key: AMY }))).toContain(
      'Large objects of the rows of public.outbox remain: 1.',
    );
    await shop.db.run('delete from outbox where id = 3');
    expect((await pipeline.erase({ key: AMY })).remains).toEqual([]);
    expect(await placesOf(shop, AMY)).toEqual([]);

    await shop.db.run('delete from outbox');
    expect(problemsOf(await pipeline.erase({ key: 'pruned-key' }))).toContain(
      'may have left their large objects',
    );
    await shop.db.run('select lo_unlink(oid) from pg_largeobject_metadata');
    expect((await pipeline.erase({ key: 'pruned-key' })).remains).toEqual([]);
  });

  test('names a projection whose keys for pruned events are unknown, once for each such loss', async () => {
    const shop = await emptyOutbox('postgres');
    const other = new RecoveryPipeline(shop.db, shop.storage);
    const options = (): Options => ({ name: 'other', source: other.source('id') });
    const erase = async (hasOther: boolean, dryRun = false): Promise<strandline.EraseReport> => {
      await using erasing = shop.define();
      await using beside = other.rebuildable(options());
      return await erasing.erase({ key: ANN, dryRun, pipelines: hasOther ? [beside] : [] });
    };
    for (const id of [1, 2]) {
      {
        await using beside = other.define(options());
        await beside.start();
        await deliver(shop, { [id]: ANN });
        await other.untilHandled(id);
        await shop.db.run('delete from outbox');
      }
      await using expiring = other.define(options());
      await ageHistory(shop);
      await expiring.start();
      await expireAll(shop);
      await expiring.stop();
      const plan = await erase(true, true);
      expect(plan).toMatchObject({
        prunedKeys: [ANN],
        pipelines: [{ mayLackKeys: true }, { mayLackKeys: false }],
      });
      expect(planText(plan)).toMatch(/pipeline other.*\n.*cannot tell whether.*\n.*cannot tell which keys/);
      expect(planText(plan)).not.toContain('no event reached');
      // An erasure that does not know the projection cannot name it.
      expect((await erase(false)).remains).toEqual([]);
      expect((await erase(true)).remains).toMatchObject([{ pipeline: 'other' }]);
      expect((await erase(true)).remains).toEqual([]);
    }
  });

  test.each([{ key: 'shared' }, {}])(
    'is complete once an operator has rebuilt an incomplete key with %o',
    async (keys) => {
      const shop = await emptyOutbox('postgres');
      const other = new RecoveryPipeline(shop.db, shop.storage);
      await using first = shop.define();
      await using second = other.rebuildable(keyedByCustomer(shop));
      await Promise.all([first.start(), second.start()]);
      await order(shop, 1, BOB);
      await order(shop, 2, ANN);
      await Promise.all([shop.untilHandled(2), other.untilHandled(2)]);
      await shop.db.run('delete from outbox where id = 1');
      const erase = async (key: string): Promise<unknown> =>
        (await first.erase({ key, pipelines: [second] })).remains;
      const refused = [
        {
          pipeline: 'other',
          remedy: expect.stringMatching(/rebuild --key shared --allow-incomplete.*This gives up/) as string,
        },
      ];
      expect([await erase(ANN), await erase(ANN)]).toMatchObject([refused, refused]);
      await (
        await second.rebuild({ ...keys, allowIncomplete: true })
      ).finished;
      expect(await erase(ANN)).toEqual([]);
      // That rebuild does not count for a later erasure.
      await order(shop, 3, AMY);
      await Promise.all([shop.untilHandled(3), other.untilHandled(3)]);
      expect([await erase(AMY), await erase(AMY)]).toMatchObject([refused, refused]);
    },
  );

  test.each(['new', 'late', 'late and expired'])(
    'without a rebuild is reported by a rebuild of the changed keys, for an event that was %s',
    async (event) => {
      const shop = await emptyOutbox('postgres');
      const other = new RecoveryPipeline(shop.db, shop.storage);
      await using first = shop.define();
      await using before = other.rebuildable(keyedByCustomer(shop));
      await Promise.all([first.start(), before.start()]);
      await order(shop, 1, BOB);
      if (event !== 'new') await order(shop, 2, ANN);
      await Promise.all([shop, other].map((one) => one.untilHandled(event === 'new' ? 1 : 2)));
      await before.stop();
      if (event === 'late and expired') {
        await first.stop();
        await ageHistory(shop);
      }
      await using second = other.rebuildable(keyedByCustomer(shop));
      await second.start();
      if (event === 'late and expired') await expireAll(shop);
      await second.bookmark('deploy');
      // A rebuild notes only the last event of the key.
      if (event !== 'new')
        expect(await (await second.rebuild({ key: 'shared', allowIncomplete: true })).finished).toMatchObject(
          {
            events: 2,
          },
        );
      else {
        await order(shop, 2, ANN);
        await Promise.all([shop.untilHandled(2), other.untilHandled(2)]);
      }
      await using erasing = shop.define();
      expect(await erasing.erase({ key: ANN })).toMatchObject({ ids: ['2'], remains: [] });
      const changed = async (): Promise<unknown> =>
        (await second.rebuild({ keysChangedSince: { bookmark: 'deploy' } })).finished;
      expect(await changed()).toMatchObject({
        complete: false,
        omissions: [expect.stringContaining('erased with its key')],
      });
      await (
        await second.rebuild(event === 'late and expired' ? { allowIncomplete: true } : { key: 'shared' })
      ).finished;
      expect(await changed()).toMatchObject({ complete: true });
    },
  );

  test('leaves its key complete after the retention, until a later event of it is pruned', async () => {
    const shop = await emptyOutbox('postgres');
    const incomplete = async (): Promise<unknown> => {
      await using pipeline = shop.rebuildable();
      return (await (await pipeline.rebuild({ keys: [ANN, AMY] })).finished).incompleteKeys;
    };
    const pruned = async (rows: Record<number, string>): Promise<void> => {
      await deliver(shop, rows);
      await shop.db.run('delete from outbox');
      await expireAll(shop);
    };
    await pruned({ 1: ANN, 2: AMY });
    await deliver(shop, { 3: ANN });
    await using erasing = shop.rebuildable();
    expect(await erasing.erase({ keys: [ANN, AMY] })).toMatchObject({ remains: [] });
    await pruned({ 4: BOB });
    expect(await incomplete()).toEqual([]);
    await pruned({ 5: AMY });
    expect(await incomplete()).toMatchObject([{ key: AMY }]);
  });

  test('names a short key that another key function gave too, for as long as it is stored', async () => {
    const shop = await emptyOutbox('postgres');
    const other = new RecoveryPipeline(shop.db, shop.storage);
    const source = (): strandline.Pipeline['source'] =>
      sourceOf(shop, { outbox: { ...OUTBOX, key: (row: { k: string }) => row.k } });
    await using first = shop.define({ source: source() });
    await using second = other.define({ name: 'other', source: source() });
    await Promise.all([first.start(), second.start()]);
    await order(shop, 1, '42');
    await Promise.all([shop.untilHandled(1), other.untilHandled(1)]);
    await second.control.hold('42');
    await second.stop();
    for (const _ of ['first', 'repeated'])
      expect(problemsOf(await first.erase({ key: '42' }))).toContain('Holds');
    await using releasing = other.define({ name: 'other', source: source() });
    await releasing.control.release('42');
    expect((await first.erase({ key: '42' })).remains).toEqual([]);
  });

  test('finds events in the history of an older pipeline that shares its key function', async () => {
    const shop = await emptyOutbox('postgres');
    const other = new RecoveryPipeline(shop.db, shop.storage);
    const outbox = { ...OUTBOX, key: (row: { k: string }) => row.k };
    await using older = other.define({ name: 'other', source: sourceOf(shop, { outbox }) });
    await older.start();
    await order(shop, 1, ANN);
    await other.untilHandled(1);
    await shop.db.run('delete from outbox');
    await using newer = shop.define({ source: sourceOf(shop, { outbox }) });
    await newer.start();
    expect(await newer.erase({ key: ANN, pipelines: [older] })).toMatchObject({ ids: ['1'], remains: [] });
    expect(await placesOf(shop, ANN)).toEqual([]);
  });

  test('by an abbreviation prints the command with the full key', async () => {
    await using app = await VerifyProject.create(
      'postgres',
      servers,
      'id bigint primary key, k varchar(400), payload text',
    );
    const long = 'x'.repeat(300);
    await app.init();
    await app.insert([1], long);
    await app.deliver([2]);
    const first = await app.command(`erase --key ${shortKey(long)} --yes`);
    expect(first.code).toBe(5);
    const again = /Afterwards run `.*?strandline (erase [^`]*)`/.exec(first.stdout)?.[1] ?? '';
    expect(again).toContain(`--key ${long}`);
    await app.sql('delete from outbox where id = 1');
    expect(await app.command(`${again} --yes`)).toMatchObject({ code: 0 });
  });

  test('names a pipeline of the config that has other stores, until it has erased the events too', async () => {
    const shop = await emptyOutbox('postgres');
    const apart = new RecoveryPipeline(shop.db);
    const deadLetters = (): strandline.DeadLetterStore =>
      strandline.deadLetters({ postgres: { url: shop.db.url }, prefix: 'apart_' });
    await using first = shop.define();
    await using second = apart.define({ name: 'apart', deadLetters: deadLetters() });
    await Promise.all([first.start(), second.start()]);
    await order(shop, 1, ANN);
    await Promise.all([shop.untilHandled(1), apart.untilHandled(1)]);
    expect((await first.erase({ key: ANN, pipelines: [second] })).remains).toMatchObject([
      { pipeline: 'apart' },
    ]);
    expect((await second.erase({ key: ANN, pipelines: [first] })).remains).toEqual([]);
    expect((await first.erase({ key: ANN, pipelines: [second] })).remains).toEqual([]);
    expect(await placesOf(shop, ANN)).toEqual([]);
  });
});
