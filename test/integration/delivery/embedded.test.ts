import { readFileSync, writeFileSync } from 'node:fs';
import { ADMIN_TOKEN, adminFetch, waitUntil } from '@strandline/test-kit';
import { startAdmin } from 'strandline/admin';
import { afterAll, describe, expect, test } from 'vitest';
import { shop } from '../shared/foreign-outbox.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';
import { VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

/** The config of init, as an application whose container starts and stops its pipelines in hooks. */
async function application(kind: 'postgres' | 'mysql'): Promise<VerifyProject> {
  const app = await VerifyProject.create(kind, servers);
  await app.init();
  app.edit('export default definePipeline({', 'const options = () => ({');
  app.edit(
    /$/,
    `const note = (text) => appendFileSync(FOLDER + 'notes', text + ' ');
    function define(load) { const { handle, ...rest } = options(); return definePipeline({ ...rest, load }); }
    const pipeline = define(async () => {
      note('boot');
      const own = define(() => note('embedded'));
      await Promise.all([own.start(), pipeline.start()]);
      return {
        handle: options().handle,
        onReplayStart: ({ key }) => note('clear:' + key),
        close: () => Promise.all([own.stop(), pipeline.stop()]).then(() => note('close')),
      };
    });
    if (process.env.START) await pipeline.start();
    export default pipeline;`,
  );
  writeFileSync(app.folder.file('notes'), '');
  return app;
}

function takeNotes(app: VerifyProject): string {
  const notes = readFileSync(app.folder.file('notes'), 'utf8').trim();
  writeFileSync(app.folder.file('notes'), '');
  return notes;
}

describe.each(['postgres', 'mysql'] as const)('on %s', (kind) => {
  test('a command starts no pipeline of the application, and boots it only if it needs the handler', async () => {
    await using app = await application(kind);
    const command = async (line: string): Promise<[number | null, string]> => {
      const started = app.folder.start([...line.split(' '), '--config', CONFIG], { env: { START: '1' } });
      return [await started.exitCode(), takeNotes(app)];
    };
    const run = app.folder.start(['run', '--config', CONFIG]);
    await run.says('ready: running');
    await app.insert([1, 2], 'a');
    await app.untilHandled(1, 2);
    run.child.kill('SIGTERM');
    expect([await run.exitCode(), takeNotes(app)]).toEqual([0, 'boot close']);

    await app.insert([3], 'b');
    expect(await command('status')).toEqual([1, '']);
    for (const line of ['doctor', 'verify', 'dead-letters list'])
      expect(await command(line), line).toEqual([0, '']);
    expect(await command('rebuild --dry-run')).toEqual([0, 'boot close']);
    expect(await command('rebuild --key a --yes')).toEqual([0, 'boot clear:a close']);
    expect(app.handled()).toEqual(['1', '2', '1', '2']);

    await app.loseLog();
    expect(await command('verify --repair --yes')).toEqual([0, 'boot close']);
    expect(app.handled('b')).toEqual(['3']);
  });

  test('the admin API plans a rebuild, and runs it in the process that has the handler', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    app.edit(
      '  async handle(event',
      "  onReplayStart({ key }) { appendFileSync(FOLDER + 'handled', key + ' 0\\n'); },\n$&",
    );
    const pipeline = await app.start();
    await using admin = await startAdmin({
      pipelines: [pipeline],
      address: '0',
      token: ADMIN_TOKEN,
      log: app.log,
    });
    await app.insert([1, 2], 'a');
    await app.insert([3], 'b');
    await app.untilHandled(1, 2, 3);
    const api = `${admin.url}/api/v1/pipelines/${app.name}`;
    const rebuild = async (body: object): Promise<unknown> => {
      const headers = { 'content-type': 'application/json' };
      const started = await adminFetch(`${api}/rebuilds`, {
        method: 'POST',
        headers,
        body: JSON.stringify(body),
      });
      expect(await started.json()).toMatchObject({ continues: false });
      let replays: { state: string }[] = [];
      await waitUntil('it has ended', async () => {
        ({ replays } = (await (await adminFetch(`${api}/replays`)).json()) as { replays: typeof replays });
        return replays[0]?.state !== 'running';
      });
      return replays[0];
    };
    const result = { state: 'completed', events: 2, keyCounts: { total: 1, replayed: 1 } };
    expect(await rebuild({ key: 'a', dryRun: true })).toMatchObject({ ...result, dryRun: true });
    expect(app.handled('a')).toEqual(['1', '2']);
    expect(await rebuild({ key: 'a' })).toMatchObject({ ...result, dryRun: false });
    expect([app.handled('a'), app.handled('b')]).toEqual([['1', '2', '0', '1', '2'], ['3']]);
  });
});

test('a second start in one process warns, unless the first was told to stop', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  app.captureLog();
  const warnings = (): unknown[] => app.log.lines.filter(({ message }) => message.includes('started twice'));
  await using first = await app.start();
  await using second = await app.start();
  expect(warnings()).toMatchObject([{ level: 'warn' }]);
  const stopped = Promise.all([first.stop(), second.stop()]);
  await app.start();
  await stopped;
  expect(warnings()).toHaveLength(1);
});

test.each([
  ['ends the process if nobody observes it', '', 1],
  ['reaches a start hook that catches it', 'pipeline.finished.catch(() => process.exit(7));', 7],
])('a failure %s, and is logged through a replaced stderr', async (_, hook, code) => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  app.edit("onUndeliverable: 'park'", "onUndeliverable: 'stop'");
  writeFileSync(
    app.folder.file('main.mjs'),
    `import pipeline from './${CONFIG}';
    process.stderr.write = (text) => process.stdout.write(text);
    setInterval(() => {}, 1000);
    await pipeline.start();
    ${hook}`,
  );
  const main = app.folder.start([], { program: [process.execPath, 'main.mjs'] });
  await waitUntil('it runs', () => main.stdout.includes('"running"'));
  await app.sql("insert into outbox (id, payload) values (1, 'no key')");
  expect(await main.exitCode()).toBe(code);
  expect(main.stdout).toContain('the pipeline was stopped by an error');
});

test('init finds the table of @nestjs/outbox, and knows that its rows do not stay', async () => {
  await using db = await shop('postgres');
  await using folder = new CommandFolder();
  const message =
    'id text not null unique, topic text not null, payload jsonb, headers jsonb not null, key text, created_at bigint not null';
  await db.run(`create schema nest_outbox;
    create table nest_outbox.messages (seq bigint generated by default as identity primary key, ${message},
      available_at bigint not null, attempts integer not null default 0, last_error text, history jsonb not null default '[]',
      lease_owner text, lease_until bigint);
    create table nest_outbox.dead_letters (${message}, seq bigint not null, history jsonb not null, reason text not null)`);
  const { stdout, stderr } = await folder.ask(['init', '--url', db.url, '--dry-run', '--json']);
  expect(JSON.parse(stdout || JSON.stringify(stderr))).toMatchObject({
    outbox: { framework: '@nestjs/outbox' },
    history: { payloads: true },
    onGap: { action: 'stop' },
    config: {
      text: expect.stringMatching(
        /nest_outbox\.messages'[^]*key: 'key',\s+type: 'topic',\s+payload: 'payload'/,
      ) as string,
    },
  });
});
