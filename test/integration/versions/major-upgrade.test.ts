import { dumpPostgres, startPostgres, upgradePostgres, type PostgresServer } from '@strandline/servers';
import { FailoverStage } from '@strandline/test-kit';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Cluster } from '../shared/postgres-cluster.js';
import { runbookCommands } from '../shared/runbook.js';
import { range } from '../shared/verify-project.js';

// The tests run one after another on one deployment.
const folders = new Cluster();
const servers: PostgresServer[] = [];
let stage: FailoverStage;
/** The version of `order-0` when the bookmark was created. */
let bookmarked: number;

const clusterOf = (version: string, name = version) => ({ version, persistTo: folders.path(name) });

async function start(version: string, name = version): Promise<PostgresServer> {
  const options = { ...clusterOf(version, name), settings: { autovacuum: 'off', wal_writer_delay: '200ms' } };
  const server = await startPostgres({ ...options, origin: 'local' });
  servers.push(server);
  return server;
}

const current = (): PostgresServer => servers.at(-1) ?? expect.fail('No server was started.');

beforeAll(async () => {
  stage = await FailoverStage.start(await start('16', 'first'));
  const record = "({ payload }) => appendFileSync('replayed', `${String(payload)} `)";
  stage.project.edit('  history:', `  handlers: { record: ${record} },\n  history:`);
  stage.project.edit('import { existsSync', 'import { appendFileSync, existsSync');
  await stage.writer.stop();
  await stage.project.succeed('bookmark', 'create', 'before');
  bookmarked = await versionOfOrder();
  await writeTo(current());
});

afterAll(async () => {
  await stage[Symbol.asyncDispose]();
  await Promise.all(servers.map((server) => server[Symbol.asyncDispose]()));
  folders[Symbol.dispose]();
});

async function stopEverything(): Promise<void> {
  await stage.writer.stop();
  await stage.untilDelivered();
  for (const { code, stderr } of await stage.stopProcesses()) expect(code, stderr).toBe(0);
}

/** The application is the first to use the new server. */
async function writeTo(server: PostgresServer): Promise<void> {
  stage.moveTo(server);
  stage.writer.start();
  await stage.untilWritten();
}

/** Runs the runbook's one command, and starts the pipeline. Returns the command's exit code. */
async function continueOnNewServer(): Promise<number | null> {
  const [command, ...others] = runbookCommands('major-upgrade', 'After the upgrade');
  expect(others).toEqual([]);
  const args = command?.kind === 'strandline' ? command.args : expect.fail('The runbook has no command.');
  const { code, stdout, stderr } = await stage.project.start(...args, '--yes').exited;
  expect([0, 3], stdout + stderr).toContain(code);
  await stage.startProcesses();
  await stage.check();
  return code;
}

async function versionOfOrder(): Promise<number> {
  const [order] = await stage.sql("select version from orders where k = 'order-0'");
  return Number(order?.['version']);
}

test('a dump and restore needs one command', async () => {
  await stopEverything();
  const old = current();
  await dumpPostgres('16', 'shop', old.url, (await start('16')).url);
  await old.stop();
  await writeTo(current());
  await continueOnNewServer();
});

test('pg_upgrade from 16 needs one command', async () => {
  await stopEverything();
  await current().stop();
  await upgradePostgres(clusterOf('16'), clusterOf('17'));
  await writeTo(await start('17'));
  await continueOnNewServer();
});

test('pg_upgrade from 17 keeps the slot, whose events arrive although their rows were deleted', async () => {
  // Waiting events would keep the slot back. The hold itself stays, and its key begins again at version 1.
  await stage.writer.stop();
  await stage.project.succeed('keys', 'release', 'held');
  const isReleased = "select from orders join effects using (k, version) where k = 'held'";
  await stage.until('the held key has caught up', async () => (await stage.sql(isReleased)).length > 0);
  await stage.project.succeed('keys', 'hold', 'held');
  await stage.sql("delete from effects where k = 'held'", "update orders set version = 0 where k = 'held'");

  await stopEverything();
  await current().stop();
  await upgradePostgres(clusterOf('17'), clusterOf('18'));
  await writeTo(await start('18'));
  await stage.sql("delete from outbox where k <> 'order-0'");
  expect(await continueOnNewServer()).toBe(0);
});

test('the parked and the held key then get all their events', () => stage.finish());

test('a replay from a bookmark crosses all upgrades', async () => {
  await stage.project.succeed(
    'replay',
    '--from',
    'before',
    '--key',
    'order-0',
    '--handler',
    'record',
    '--yes',
  );
  const versions = readFileSync(stage.project.file('replayed'), 'utf8').trim().split(' ').map(Number);
  expect(versions).toEqual(range(bookmarked + 1, await versionOfOrder()));
});
