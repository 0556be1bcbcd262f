import { startMariadb, startMysql, startPostgres } from '@strandline/servers';
import { Cluster, runSql, testDatabase, waitUntil } from '@strandline/test-kit';
import { deadLetters } from 'strandline';
import { beforeAll, describe, expect, test } from 'vitest';
import { readIds } from '../../../packages/recovery/src/repair/unread-ids.js';
import { allIds, ScannedOutbox } from '../shared/scanned-outbox.js';
import { insertOf } from '../shared/verify-project.js';

/** Milliseconds after which a primary would stop waiting for its replica. */
const NEVER = '3600000';
const WAITING = "select 1 from information_schema.processlist where state like 'Waiting for semi-sync ACK%'";
/** It fills a binlog file of the smallest size. */
const LARGE_ROW = "insert into outbox (id, k, payload) values (2, 'k2', repeat('p', 5000))";

const mysqlServer = (settings: Record<string, string>) => ({
  start: () =>
    startMysql({
      exclusive: true,
      settings: {
        'plugin-load-add': 'semisync_source.so',
        'rpl-semi-sync-source-timeout': NEVER,
        ...settings,
      },
    }),
  hold: 'set global rpl_semi_sync_source_enabled = on',
  held: WAITING,
  show: 'set global rpl_semi_sync_source_enabled = off',
});

const mariadbServer = (settings: Record<string, string>) => ({
  start: () =>
    startMariadb({
      exclusive: true,
      settings: {
        'rpl-semi-sync-master-timeout': NEVER,
        'rpl-semi-sync-master-wait-point': 'AFTER_SYNC',
        ...settings,
      },
    }),
  hold: 'set global rpl_semi_sync_master_enabled = on',
  held: WAITING,
  show: 'set global rpl_semi_sync_master_enabled = off',
});

/** After `hold`, a commit waits for a replica that does not exist. */
const SERVERS = {
  postgres: {
    start: () =>
      startPostgres({
        exclusive: true,
        settings: { synchronous_standby_names: 'nobody', synchronous_commit: 'local' },
      }),
    hold: 'set synchronous_commit = on',
    held: "select 1 from pg_stat_activity where wait_event = 'SyncRep'",
    show: "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep' and query like 'insert%'",
  },
  mysql: mysqlServer({}),
  'mysql without GTIDs': mysqlServer({ 'gtid-mode': 'OFF' }),
  mariadb: mariadbServer({}),
  'mariadb that begins a new file': mariadbServer({ 'max-binlog-size': '4096' }),
};

describe.each(Object.entries(SERVERS))('on %s, a commit that waits for a replica', (name, kind) => {
  let server: { readonly url: string } & AsyncDisposable;
  beforeAll(async () => {
    server = await kind.start();
    return () => server[Symbol.asyncDispose]();
  });

  /** Row 1 is visible, and row 2 only in the log, until `work` has ended or reports a wait. */
  async function beside<T>({ project, log }: ScannedOutbox, work: () => Promise<T>): Promise<T> {
    await project.insert([1]);
    const committed = runSql(project.adminUrl, kind.hold, LARGE_ROW);
    await waitUntil('the commit waits', async () => (await project.sql(kind.held)).length > 0);
    let hasEnded = false;
    const result = work().finally(() => (hasEnded = true));
    result.catch(() => undefined);
    try {
      await waitUntil(
        'the work has ended or waits',
        () => hasEnded || JSON.stringify(log.lines).includes('PIPELINE_OPEN_TRANSACTION'),
      );
    } finally {
      await project.sql(kind.show);
      await committed;
    }
    return result;
  }

  test('is in the scan, or in the log that a first start or a repair begins', async () => {
    await using outbox = await ScannedOutbox.on(server);
    const [source, reader, { request }] = [outbox.source(), await outbox.reader(), outbox];
    const recovery = (await source.recovery?.(request)) ?? expect.fail('There is no recovery.');
    const { seed, ids } = await beside(outbox, async () => ({
      seed: await recovery.restart(),
      ids: await allIds(reader.scan('insertion')),
    }));
    await outbox.project.insert([3]);
    const from = { after: seed.watermark, identity: seed.identity };
    const log = await source.reader({ ...request, from });
    await readIds(
      log,
      await reader.logEnd(),
      (more) => Promise.resolve(void ids.push(...more)),
      request.signal,
    );
    expect(ids).toEqual(['1', '2', '3']);
  });

  test('is delivered once after a start snapshot', async () => {
    // On this server, the commits of the SQL store would wait too.
    await using elsewhere = await testDatabase();
    await using outbox = await ScannedOutbox.on(server);
    await beside(outbox, async () => {
      await outbox
        .pipeline({ start: 'snapshot', deadLetters: deadLetters({ postgres: { url: elsewhere.url } }) })
        .start();
      await waitUntil('the snapshot has begun', () => outbox.handled.includes('1'));
    });
    await outbox.project.insert([5]);
    await waitUntil('the next row of its key is handled', () => outbox.handled.includes('5'));
    expect(outbox.handled.toSorted()).toEqual(['1', '2', '5']);
  });

  // With GTIDs, a position on MySQL does not include such a commit.
  test.skipIf(name === 'mysql')('is in the scan of verify, which follows an earlier position', async () => {
    await using outbox = await ScannedOutbox.on(server);
    const reader = await outbox.reader();
    expect(await beside(outbox, () => allIds(reader.scan('insertion')))).toEqual(['1', '2']);
    expect(outbox.log.has('waiting until the table shows every commit')).toBe(true);
    await waitUntil(
      'no commit of ours waits',
      async () => (await outbox.project.sql(kind.held)).length === 0,
    );
  });
});

test('with a synchronous standby that answers, a scan does not wait for an open transaction', async () => {
  using cluster = new Cluster();
  await using primary = await cluster.start('primary');
  await using outbox = await ScannedOutbox.on(primary);
  await primary.stop();
  cluster.copyAsStandby('primary', 'standby');
  await primary.start();
  await using _ = await cluster.start('standby', { primary_conninfo: primary.url });
  await runSql(
    primary.url,
    "alter system set synchronous_standby_names = '*'",
    'select pg_reload_conf()',
    'checkpoint',
  );
  await outbox.project.insert([1]);
  await using open = await outbox.project.session();
  await open.query(`begin; ${insertOf([2])}`);
  expect(await allIds((await outbox.reader()).scan('all'))).toEqual(['1']);
});
