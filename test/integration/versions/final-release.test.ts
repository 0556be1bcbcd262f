import { startPostgres, type PostgresServer } from '@strandline/servers';
import { runSql, waitUntil } from '@strandline/test-kit';
import { cpSync } from 'node:fs';
import type { Pipeline } from 'strandline';
import { beforeAll, expect, test } from 'vitest';
import { runbookCommands } from '../shared/runbook.js';
import { VerifyProject } from '../shared/verify-project.js';

let server: PostgresServer;

beforeAll(async () => {
  server = await startPostgres({ version: '17', origin: 'local', settings: { autovacuum: 'off' } });
  await runSql(server.url, 'create extension pg_walinspect');
  return () => server[Symbol.asyncDispose]();
});

async function project(): Promise<VerifyProject> {
  const app = await VerifyProject.on(server, server.url);
  await app.init();
  return app;
}

/** The transactions that have ended at or after the slot's position. pg_upgrade refuses a slot that has any. */
async function unread(app: VerifyProject): Promise<number> {
  const slot = `pg_replication_slots where slot_name = '${app.slot}'`;
  await waitUntil(
    'the slot is free',
    async () => (await runSql(server.url, `select from ${slot} and active`)).length === 0,
  );
  const records = await runSql(
    server.url,
    'checkpoint',
    `select from pg_get_wal_records_info((select confirmed_flush_lsn from ${slot}), pg_current_wal_flush_lsn())
     where resource_manager = 'Transaction'`,
  );
  return records.length;
}

async function expectNoGap(app: VerifyProject, id: number): Promise<void> {
  expect(await app.verify()).toMatchObject({ code: 0, gap: null });
  expect(await app.command('replay --from earliest --dry-run')).toMatchObject({ code: 0 });
  await app.deliver([id]);
}

test('a stop leaves the slot nothing to read, and no gap even if the offset is lost, restored or reset', async () => {
  await using app = await project();
  const [offsets, backup] = [app.folder.file('offsets'), app.folder.file('backup')];
  await app.deliver([1]);
  expect(await unread(app)).toBe(0);
  await expectNoGap(app, 2);

  app.loseOffset();
  await expectNoGap(app, 3);

  // The backup has every event, and lacks only the release.
  const pipeline = await app.start();
  await app.insert([4]);
  await app.untilHandled(4);
  await waitUntil('the event is saved', async () => (await app.verify()).delivered === 4);
  const saved = (await pipeline.offsets.load(app.name)) ?? expect.fail('There is no offset.');
  await app.stop();
  cpSync(offsets, backup, { recursive: true });
  await app.editOffset((offset) => ({ ...saved, revision: offset.revision }));
  await expectNoGap(app, 5);

  app.loseOffset();
  cpSync(backup, offsets, { recursive: true });
  await expectNoGap(app, 6);

  for (const line of ['offsets reset --yes', 'offsets set earliest --yes'])
    expect(await app.command(line)).toMatchObject({ code: 0 });
  await app.deliver([7]);
  expect(await app.command('replay --from earliest --dry-run')).toMatchObject({ code: 0 });
  expect(app.handled()).toEqual(['1', '2', '3', '4', '5', '6', '7']);
});

test('a slot that was advanced past an event after the stop is a gap, also without the offset', async () => {
  await using app = await project();
  await app.deliver([1]);
  await app.insert([2]);
  await app.sql(`select pg_replication_slot_advance('${app.slot}', pg_current_wal_lsn())`);
  app.loseOffset();
  await expect(app.start()).rejects.toMatchObject({ code: 'PG_SLOT_ADVANCED' });
  expect(await app.verify()).toMatchObject({ code: 4, ids: ['2'] });
});

test('the slot stays before an event that waits for its key, until the runbook drops it', async () => {
  await using app = await project();
  await app.command('keys hold a');
  await app.start();
  await app.insert([1], 'a');
  await app.stop();
  expect(await unread(app)).toBeGreaterThan(0);
  app.loseOffset();
  expect(await app.verify()).toMatchObject({ code: 0, pending: 1 });

  const values = { strandline_orders__shop: app.slot };
  for (const { text } of runbookCommands('major-upgrade', 'If pg_upgrade refuses the slot', values))
    await app.sql(text);
  expect(await app.verify()).toMatchObject({ code: 4, ids: ['1'] });
});

test('the slot is released whether a standby stops before, after or with the owner', async () => {
  await using app = await project();
  const orders: ((owner: Pipeline, standby: Pipeline) => Promise<unknown>)[] = [
    (owner, standby) => standby.stop().then(() => owner.stop()),
    (owner, standby) => owner.stop().then(() => standby.stop()),
    (owner, standby) => Promise.all([owner.stop(), standby.stop()]),
  ];
  for (const [index, stop] of orders.entries()) {
    await using owner = await app.start();
    await using standby = await app.start();
    await app.insert([index]);
    await app.untilHandled(index);
    await stop(owner, standby);
    expect(await unread(app), `order ${String(index)}`).toBe(0);
    app.loseOffset();
  }
  await app.deliver([3]);
  expect(app.handled()).toEqual(['0', '1', '2', '3']);
});

test('the slot is released with synchronized_standby_slots', async () => {
  await using app = await project();
  const configure = (slots: string): Promise<unknown> =>
    runSql(server.url, `alter system set synchronized_standby_slots = '${slots}'`, 'select pg_reload_conf()');
  await app.deliver([1]);
  await runSql(server.url, "select pg_create_physical_replication_slot('standby', true)");
  await configure('standby');
  try {
    await app.start();
    let hasStopped = false;
    const stopping = app.stop().then(() => (hasStopped = true));
    // The primary knows a standby only by its physical slot, so advancing the slot stands for a flush.
    await using session = await app.session();
    await waitUntil('the pipeline has stopped', async () => {
      await session.query("select pg_replication_slot_advance('standby', pg_current_wal_flush_lsn())");
      return hasStopped;
    });
    await stopping;
    expect(await unread(app)).toBe(0);
  } finally {
    await configure('');
  }
});

test('a renamed database continues at the offset, and a slot made by hand in another cluster leaves a doubt', async () => {
  await using app = await project();
  await app.deliver([1]);
  const insertAndDelete = async (id: number): Promise<void> => {
    await app.insert([id]);
    await app.sql('delete from outbox');
  };
  await insertAndDelete(2);
  await app.savedElsewhere({ database: '1' });
  expect(await app.command('verify --repair --yes')).toMatchObject({ code: 0 });
  await app.deliver([3]);

  const slot = `'${app.slot}'`;
  await unread(app);
  await app.sql(`select pg_drop_replication_slot(${slot})`);
  await insertAndDelete(4);
  await app.sql(`select pg_create_logical_replication_slot(${slot}, 'pgoutput')`);
  await insertAndDelete(5);
  await app.savedElsewhere({ system: '1' });
  expect(await app.command('verify --repair --yes')).toMatchObject({ code: 5 });
  await app.deliver([6]);
  expect(app.handled().toSorted()).toEqual(['1', '2', '3', '5', '6']);
});

test('a slot in another cluster that has the loaded rows is replaced', async () => {
  await using app = await project();
  await app.deliver([1]);
  await app.sql('delete from outbox');
  await app.insert([1, 2]);
  await app.savedElsewhere({ system: '1' }, 'FFFF/0:0');
  expect(await app.command('verify --repair --yes')).toMatchObject({ code: 0 });
  await app.deliver([3]);
  expect(app.handled()).toEqual(['1', '2', '3']);
});
