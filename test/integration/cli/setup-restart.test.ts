import { startPostgres } from '@strandline/servers';
import { runSql } from '@strandline/test-kit';
import pg from 'pg';
import { describe, expect, onTestFinished, test } from 'vitest';
import { loginAs, OUTBOX_TABLE, SetupProject } from '../shared/setup-project.js';

const LIMIT = 3;

/** A server on which others use this many slots and WAL senders. */
async function busy(slots: number, senders: number) {
  const settings = { max_replication_slots: String(LIMIT), max_wal_senders: String(LIMIT) };
  const server = await startPostgres({ settings });
  onTestFinished(() => server[Symbol.asyncDispose]());
  const url = await server.createDatabase('shop');
  await runSql(
    url,
    OUTBOX_TABLE,
    `select pg_create_physical_replication_slot('other' || n) from generate_series(1, ${String(slots)}) n`,
  );
  for (let count = 0; count < senders; count += 1) {
    const sender = new pg.Client({ connectionString: url, replication: 'database' } as pg.ClientConfig);
    await sender.on('error', () => undefined).connect();
    onTestFinished(() => sender.end());
  }
  const project = new SetupProject();
  const env = { STRANDLINE_DATABASE_URL: loginAs(url, 'strandline') };
  const setup = (...flags: string[]) => project.folder.ask(['setup', '--url', url, ...flags], env);
  return { url, project, env, setup };
}

const NOT_FINISHED = expect.stringMatching(/is not finished[^\n]*\n$/) as string;

describe('a limit that awaits a restart', { timeout: 120_000 }, () => {
  test.each([
    ['max_replication_slots', LIMIT, 0],
    ['max_wal_senders', 0, LIMIT],
  ])('%s leaves the set-up unfinished, also when it is repeated', async (name, slots, senders) => {
    const { url, project, setup } = await busy(slots, senders);
    project.configure('postgres', { orders: {} });
    const first = await setup();
    expect(first).toMatchObject({ code: 1, stdout: NOT_FINISHED });
    expect(first.stdout).toContain(`alter system set ${name}`);
    expect(JSON.parse((await setup('--json')).stdout)).toMatchObject({
      complete: false,
      canStart: false,
      steps: [{ by: 'a restart of the server', done: false }],
    });
    expect(await project.init(url, '--name', 'orders', '--force')).toMatchObject({
      code: 0,
      stdout: NOT_FINISHED,
    });
  });

  test('also without the checks, the exit code is 1', async () => {
    const { url, project, setup } = await busy(LIMIT, 0);
    project.configure('postgres', { orders: {} });
    await setup();
    // The role's password is unknown to these.
    const again = (...flags: string[]) => project.folder.ask(['setup', '--url', url, ...flags]);
    expect(await again()).toMatchObject({ code: 1, stdout: NOT_FINISHED });
    expect(JSON.parse((await again('--json')).stdout)).toMatchObject({ complete: false });
  });

  test('one free slot is not enough for two pipelines', async () => {
    const { project, setup } = await busy(LIMIT - 1, 0);
    project.configure('postgres', { orders: {}, mail: {} });
    expect(await setup()).toMatchObject({ code: 1, stdout: NOT_FINISHED });
  });

  test('a pipeline needs no restart for a spare sender', async () => {
    const { project, setup, env } = await busy(0, LIMIT - 1);
    project.configure('postgres', { orders: {} });
    const { steps, ...report } = JSON.parse((await setup('--json')).stdout) as { steps: { text: string }[] };
    expect(report).toMatchObject({ complete: true });
    expect(steps.find(({ text }) => text.includes('max_wal_senders'))).toMatchObject({ optional: true });
    expect(await project.starts(env)).toBe(true);
  });
});
