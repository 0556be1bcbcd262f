import { appendFileSync, writeFileSync } from 'node:fs';
import type { Finding } from '@strandline/core';
import { problemsOf } from '@strandline/pipeline';
import type { PostgresServer } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { collectState } from '../../../packages/cli/src/inspect/collect.js';
import { reportOf } from '../../../packages/cli/src/inspect/report.js';
import { Cluster } from '../shared/postgres-cluster.js';
import { Deployment, row, run } from '../shared/postgres-deployment.js';
import { runbookCommands } from '../shared/runbook.js';

const hostOf = ({ url }: PostgresServer): string => new URL(url).host;

async function check(app: Deployment, name: string): Promise<Finding> {
  return (await app.doctor()).find(({ check }) => check === name) ?? expect.fail(`no finding ${name}`);
}

function statementsOf({ remedy }: Finding): string[] {
  return remedy?.match(/(?:select|alter system) [^;]+/g) ?? [];
}

function runbook(app: Deployment, heading: string): string[] {
  return runbookCommands('failover', heading, { strandline_orders__shop: app.slot })
    .filter(({ kind }) => kind === 'sql')
    .map(({ text }) => text);
}

async function until(server: PostgresServer, query: string): Promise<void> {
  await waitUntil(query, async () => (await run(server.url, query)).length > 0);
}

/** A primary and a standby, with the settings that any of them needs as a standby. */
async function pair(cluster: Cluster, shared: string): Promise<[PostgresServer, PostgresServer]> {
  const first = await cluster.start('first');
  await first.stop();
  appendFileSync(
    cluster.path('first', 'data', 'postgresql.auto.conf'),
    `hot_standby_feedback = on\n${shared}\n`,
  );
  cluster.copyAsStandby('first', 'second');
  await first.start();
  await run(first.url, "select pg_create_physical_replication_slot('second', true)");
  const second = await cluster.start('second', { primary_conninfo: first.url, primary_slot_name: 'second' });
  await until(first, "select from pg_stat_replication where state = 'streaming'");
  return [first, second];
}

async function deploy(first: PostgresServer, second: PostgresServer): Promise<Deployment> {
  const app = await Deployment.create(first);
  await app.startWithRow({
    url: app.options.url?.replace(hostOf(first), `${hostOf(first)},${hostOf(second)}`) ?? '',
  });
  return app;
}

async function switchOver(app: Deployment, first: PostgresServer, second: PostgresServer): Promise<void> {
  await first.stop();
  await run(second.url, 'select pg_promote()');
  app.admin = app.admin.replace(hostOf(first), hostOf(second));
}

/** The former primary becomes a standby, without being rewound or cloned. */
async function rejoin(cluster: Cluster, first: PostgresServer, second: PostgresServer): Promise<void> {
  await run(second.url, "select pg_create_physical_replication_slot('first', true)");
  writeFileSync(cluster.path('first', 'data', 'standby.signal'), '');
  appendFileSync(
    cluster.path('first', 'data', 'postgresql.auto.conf'),
    `primary_conninfo = '${second.url}'\nprimary_slot_name = first\n`,
  );
  await first.start();
  await until(second, "select from pg_replication_slots where slot_name = 'first' and active");
}

test('a promoted standby that waits for its own slot, and the slot left on the former primary', async () => {
  using cluster = new Cluster();
  const servers = await pair(cluster, 'sync_replication_slots = on\nsynchronized_standby_slots = second');
  await using first = servers[0];
  await using second = servers[1];
  await using app = await deploy(first, second);
  await waitUntil(
    'the standby has the slot',
    async () => {
      await run(first.url, 'select pg_current_xact_id()', 'select pg_log_standby_snapshot()');
      // Wakes the synchronization worker, which sleeps for up to 30 s.
      await run(second.url, 'select pg_reload_conf()');
      return (
        (await run(second.url, 'select from pg_replication_slots where synced and not temporary')).length > 0
      );
    },
    { deadlineMs: 60_000 },
  );
  const healthy = (await app.doctor()).filter(({ check }) => /failover|leftover|standby-slots/.test(check));
  expect(healthy.map(({ result }) => result)).toEqual(['pass', 'warn', 'pass']);
  expect(healthy[1]?.remedy).toContain(hostOf(second));

  // The copy of the slot is behind this row, so the next start has to decode it again.
  await app.sql(row(2));
  await app.delivers(1, 2);
  await app.stop();
  await switchOver(app, first, second);
  await app.start();
  await app.sql(row(3));
  const cause = 'synchronized_standby_slots lists second (missing)';
  const problem = {
    code: 'SOURCE_WITHHOLDING',
    severity: 'critical',
    message: expect.stringContaining(cause) as string,
  };
  const health = (): unknown[] => problemsOf({ ...app.pipeline.status(), details: app.pipeline.details() });
  expect(health()).toMatchObject([problem]);
  expect(app.log.has(cause)).toBe(true);
  await expect
    .poll(async () => reportOf(await collectState(app.pipeline)).problemDetails, { timeout: 30_000 })
    .toMatchObject([problem]);
  expect(await check(app, 'postgres-standby-slots')).toMatchObject({
    result: 'fail',
    found: expect.stringContaining(cause) as string,
  });

  // A new slot, as a repair creates it, does not wait.
  await using newcomer = await Deployment.create(second);
  await newcomer.start();
  expect(newcomer.pipeline.status().source?.withheld).toBe(cause);

  expect(app.ids).toEqual([1, 2]);
  await run(second.url, ...runbook(app, 'No events arrive'));
  await app.delivers(1, 2, 3);
  await waitUntil('the problem has ended', () => health().length === 0);

  await rejoin(cluster, first, second);
  const leftover = await check(app, 'postgres-slot-leftover');
  expect(leftover).toMatchObject({
    result: 'fail',
    remedy: expect.stringContaining(hostOf(first)) as string,
  });
  await run(second.url, ...runbook(app, 'The former primary keeps the slot'));
  await run(first.url, ...runbook(app, 'The former primary keeps the slot'));
  expect((await check(app, 'postgres-slot-leftover')).result).toBe('pass');

  await run(second.url, "alter system set synchronized_standby_slots = 'first'", 'select pg_reload_conf()');
  await first.stop();
  await waitUntil('the standby is missed', () =>
    app.pipeline.status().source?.withheld?.includes('first (inactive)'),
  );
  await app.sql(row(4));
  await run(second.url, ...statementsOf(await check(app, 'postgres-standby-slots')));
  await app.delivers(1, 2, 3, 4);
}, 120_000);

test('on Postgres 16, doctor predicts the lost slot, and finds it on the former primary', async () => {
  using cluster = new Cluster('16');
  const servers = await pair(cluster, '');
  await using first = servers[0];
  await using second = servers[1];
  await using app = await deploy(first, second);
  expect(await check(app, 'postgres-slot-failover')).toMatchObject({
    result: 'warn',
    remedy: expect.stringContaining("Set onGap: 'repair'") as string,
  });
  await app.stop();
  await switchOver(app, first, second);
  await rejoin(cluster, first, second);
  const leftover = await check(app, 'postgres-slot-leftover');
  expect(leftover).toMatchObject({ result: 'fail', found: expect.stringContaining(hostOf(first)) as string });
  await run(first.url, ...statementsOf(leftover));
  expect((await check(app, 'postgres-slot-leftover')).result).toBe('pass');
}, 120_000);
