import { renameSync, rmSync } from 'node:fs';
import { testDatabase, waitUntil } from '@strandline/test-kit';
import { deadLetters, postgres } from 'strandline';
import { expect, test } from 'vitest';
import { withoutHistory } from '../shared/history-stage.js';
import { Cluster, filler } from '../shared/postgres-cluster.js';
import { Deployment, row, run } from '../shared/postgres-deployment.js';

test('after a failover, pipelines continue on the standby unless it lacks an event that they handled', async () => {
  using cluster = new Cluster();
  await using primary = await cluster.start('primary');
  await primary.stop();
  cluster.copyAsStandby('primary', 'standby');
  await primary.start();
  await run(primary.url, "select pg_create_physical_replication_slot('standby', true)");
  await using standby = await cluster.start('standby', {
    primary_conninfo: primary.url,
    primary_slot_name: 'standby',
    hot_standby_feedback: 'on',
    sync_replication_slots: 'on',
  });
  await using running = await Deployment.create(primary);
  await using restarted = await Deployment.create(primary);
  await using ahead = await Deployment.create(primary);
  const apps = [running, restarted, ahead];
  const [first, second] = [new URL(primary.url).host, new URL(standby.url).host];
  for (const app of apps)
    await app.startWithRow({ url: app.options.url?.replace(first, `${first},${second}`) ?? '' });

  const request = {
    pipeline: running.name,
    offset: null,
    lag: null,
    log: running.log,
    signal: new AbortController().signal,
  };
  expect(await postgres(running.options).diagnose?.(request)).toContainEqual(
    expect.objectContaining({
      check: 'postgres-standby-slots',
      remedy: expect.stringContaining('synchronous_standby_names') as string,
    }),
  );

  for (const app of apps) await app.caughtUp();
  const [end] = await run(primary.url, 'select pg_current_wal_flush_lsn() as lsn');
  const synced = `select from pg_replication_slots where synced and not temporary and confirmed_flush_lsn >= '${end?.['lsn'] ?? ''}'`;
  await waitUntil(
    'the standby has the slots',
    async () => {
      await run(primary.url, 'select pg_current_xact_id()', 'select pg_log_standby_snapshot()');
      return (await run(standby.url, synced)).length === apps.length;
    },
    { deadlineMs: 60_000 },
  );
  await standby.stop();
  await ahead.sql(filler(500), row(2));
  for (const app of apps) await app.caughtUp();
  await restarted.stop();
  await primary.stop('immediate');
  await standby.start();
  await run(standby.url, 'select pg_promote()');
  for (const app of apps) {
    app.admin = app.admin.replace(first, second);
    await app.sql(row(3));
  }

  await running.delivers(1, 3);
  // Postgres has synchronized the slot itself.
  const recovery = await postgres(restarted.options).recovery?.({ ...request, pipeline: restarted.name });
  expect(await recovery?.isUnproven?.(restarted.offset)).toBe(false);
  await restarted.start();
  await restarted.delivers(1, 3);
  await restarted.stop();
  await restarted.start();
  await restarted.sql(row(4));
  await restarted.delivers(1, 3, 4);
  const lost = await ahead.failure('PG_TIMELINE');
  expect(await ahead.doctor()).toContainEqual(
    expect.objectContaining({
      result: 'fail',
      found: expect.stringMatching(/^PG_TIMELINE/) as string,
      remedy: lost.remedy,
    }),
  );
  await ahead.repair(lost);
  await ahead.delivers(1, 2, 3);
}, 120_000);

test('a crash is survived; a restored disk is found, also after its log has passed the offset', async () => {
  using cluster = new Cluster();
  await using server = await cluster.start('server');
  await using elsewhere = await testDatabase();
  await using running = await Deployment.create(server);
  await using idle = await Deployment.create(server);
  await using busy = await Deployment.create(server);
  const apps = [running, idle, busy];
  idle.hasHistory = false;
  // A store on the restored disk would go back too, and its checkpoint would let this one continue without a loss.
  idle.settings = {
    get deadLetters() {
      return withoutHistory(deadLetters({ postgres: { url: elsewhere.url } }));
    },
  };
  for (const app of apps) await app.startWithRow();
  for (const app of apps) await app.caughtUp();
  await server.stop('immediate');
  cluster.copy('server/data', 'backup');
  await server.start();
  await busy.sql(filler(500), row(2));
  await busy.delivers(1, 2);
  for (const app of apps) await app.caughtUp();
  await idle.stop();
  await busy.stop();
  await server.stop('immediate');
  rmSync(cluster.path('server', 'data'), { recursive: true });
  renameSync(cluster.path('backup'), cluster.path('server', 'data'));
  await server.start();

  await running.sql(row(3));
  await running.failure('PG_RESTORED');
  // One has a new row below its offset. The other has none there, but has lost its last event.
  await idle.sql(row(3), filler(2_000));
  await busy.sql(row(3));
  await idle.start();
  await busy.start();
  for (const app of apps) {
    const error = await app.failure('PG_RESTORED');
    expect(app.ids).not.toContain(3);
    await (app.hasHistory ? app.repair(error) : app.follow(error, 'the slot holds'));
    await waitUntil('the row after the restore is handled', () => app.ids.includes(3));
  }
}, 120_000);
