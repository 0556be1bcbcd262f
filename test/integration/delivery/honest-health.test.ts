import { writeFileSync } from 'node:fs';
import { ADMIN_TOKEN, adminFetch, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { startAdmin } from 'strandline/admin';
import { expect, test } from 'vitest';
import { loadConfig } from '../../../packages/cli/src/config/load-config.js';
import { shop } from '../shared/foreign-outbox.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';
import { VerifyProject } from '../shared/verify-project.js';

const HUGE = `${'k'.repeat(3_000)}ü`;

test.each<DatabaseKind>(['postgres', 'mysql', 'mariadb'])(
  'parked keys on %s fail the checks, are grouped by error, and are retried by abbreviation or all at once',
  async (kind) => {
    await using db = await shop(kind);
    await using folder = new CommandFolder();
    await db.run('create table outbox (id bigint primary key, k text not null)');
    const source = kind === 'postgres' ? 'postgres' : 'mysql';
    const config = `
      import { definePipeline, fileOffsets, PermanentError, ${source} } from 'strandline';
      const url = ${JSON.stringify(db.url)};
      const log = { debug() {}, info() {}, warn() {}, error() {}, child: () => log };
      export default definePipeline({
        name: '${db.name}',
        source: ${source}({ url, outbox: { table: 'outbox', id: 'id', key: 'k' } }),
        offsets: fileOffsets({ directory: ${JSON.stringify(folder.file('offsets'))} }),
        parking: { poll: 20 },
        log,
        handle({ key, id }) {
          if (globalThis.broken.has(url)) throw new PermanentError('no account for ' + key + ' in event ' + id);
        },
      });`;
    for (const name of [CONFIG, 'owner.mjs']) writeFileSync(folder.file(name), config);
    const broken = new Set([db.url]);
    Object.assign(globalThis, { broken });
    const [loaded] = await loadConfig(folder.file('owner.mjs'));
    if (loaded === undefined) throw new Error('The config has no pipeline.');
    await using pipeline = loaded;
    const admin = await startAdmin({
      pipelines: [pipeline],
      address: '0',
      token: ADMIN_TOKEN,
      stalledAfter: 1,
    });
    await using _ = { [Symbol.asyncDispose]: () => admin.stop() };
    const api = async (path: string): Promise<unknown> =>
      (await adminFetch(`${admin.url}/api/v1/pipelines/${db.name}${path}`)).json();
    const healthz = async (): Promise<number> => (await fetch(`${admin.url}/healthz`)).status;
    await pipeline.start();
    await db.run(`insert into outbox values (1, '${HUGE}'), (2, 'ann'), (3, 'bob'), (4, 'bob')`);
    await waitUntil('all are parked', () => pipeline.status().parkedEvents === 4);

    await waitUntil('/healthz fails', async () => (await healthz()) === 503);
    expect((await fetch(`${admin.url}/livez`)).status).toBe(200);
    // The owner's report, which the command reads, is up to a second old.
    const status = await waitUntil('the report has the parked keys', async () => {
      const answer = await folder.ask(['status', '--verbose']);
      return answer.stdout.includes('key bob (parked)') ? answer : null;
    });
    expect(status.code).toBe(1);
    expect(status.stdout).toContain('3 keys parked');
    const answers =
      /key bob \(parked\).*\n.*no account for bob in event 3\n +Resumes by itself: +No\n.*\n.*retry .*--key bob`/;
    expect(status.stdout).toMatch(answers);
    const codes = [
      { code: 'NOTHING_SUCCEEDS', severity: 'critical' },
      { code: 'KEYS_PARKED', severity: 'warning' },
    ];
    expect(await api('')).toMatchObject({ health: { problems: codes } });
    const report = await waitUntil('the report has the failures', async () => {
      const { stdout } = await folder.ask(['status', '--json']);
      return (
        stdout.includes('NOTHING_SUCCEEDS') &&
        !stdout.includes('KEYS_FAILING') &&
        (JSON.parse(stdout) as object)
      );
    });
    expect(report).toMatchObject({ pipelines: [{ problemDetails: codes }] });
    expect(await api('/errors')).toMatchObject({ groups: [{ parked: 3 }], partial: false });

    const listing = (await folder.ask(['dead-letters', 'list'])).stdout;
    expect(listing).toMatch(answers);
    const [short = ''] = /k+…[0-9a-f]{16}/.exec(listing) ?? [];
    expect(short).toHaveLength(64);
    expect(await api(`/key?key=${encodeURIComponent(short)}`)).toMatchObject({
      key: short,
      letters: [{ event: { id: '1' } }],
    });
    broken.clear();
    expect((await folder.ask(['dead-letters', 'retry', '--key', short])).stdout).toContain(
      `1 key released: ${short}`,
    );
    await waitUntil('the huge key is live again', () => pipeline.status().parked === 2);
    expect(JSON.parse((await folder.ask(['retry-all', '--json'])).stdout)).toMatchObject({
      parked: 2,
      complete: true,
    });
    await waitUntil('all have succeeded', () => pipeline.status().succeeded === 4);
    await waitUntil('/healthz passes', async () => (await healthz()) === 200);
    await waitUntil('status passes', async () => (await folder.ask(['status'])).code === 0);
  },
);

test('during a repair at a start, only /livez passes', async () => {
  await using servers = new OwnMysqlServers();
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  app.edit('  history:', "  onGap: 'repair',\n  history:");
  await app.deliver([1]);
  await app.insert([2]);
  await app.loseLog();
  // The repair's new slot waits for this transaction.
  await using open = await app.session();
  await open.query('begin');
  await open.query('select pg_current_xact_id()');
  await using pipeline = await app.define();
  const admin = await startAdmin({ pipelines: [pipeline], address: '0' });
  await using _ = { [Symbol.asyncDispose]: () => admin.stop() };
  const probe = async (name: string): Promise<[number, boolean]> => {
    const response = await fetch(`${admin.url}/${name}`);
    return [response.status, (await response.text()).includes('REPAIRING')];
  };
  const started = pipeline.start();
  await waitUntil('it repairs', () => pipeline.status().repairing);
  expect(await Promise.all(['livez', 'readyz', 'healthz'].map(probe))).toEqual([
    [200, false],
    [503, true],
    [503, true],
  ]);
  await open.query('commit');
  await started;
  await app.untilHandled(2);
  expect(await probe('readyz')).toEqual([200, false]);
});
