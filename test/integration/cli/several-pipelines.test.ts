import { waitUntil } from '@strandline/test-kit';
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { loadConfig } from '../../../packages/cli/src/config/load-config.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { CONFIG } from '../shared/strandline-command.js';
import { VerifyProject } from '../shared/verify-project.js';

test('without --pipeline, commands cover the consumers of one outbox', { timeout: 120_000 }, async () => {
  await using servers = new OwnMysqlServers();
  await using app = await VerifyProject.create('postgres', servers);
  const { folder, name } = app;
  const [shop, mails] = [`${name}-shop`, `${name}-mails`];
  /** Only `mails` fails, at the event 2. */
  const configure = (file: string, key: string, names = [shop, mails]): string => {
    writeFileSync(
      folder.file(file),
      `import { definePipeline, fileOffsets, PermanentError, postgres } from 'strandline';
      const shared = (row) => row.k;
      export default ${JSON.stringify(names)}.map((name) => definePipeline({
        name,
        log: { debug() {}, info() {}, warn() {}, error() {}, child() { return this; } },
        source: postgres({
          url: ${JSON.stringify(app.adminUrl)},
          outbox: { table: 'outbox', id: 'id', key: ${key}, payload: 'payload', payloadFormat: 'text' },
        }),
        offsets: fileOffsets({ directory: ${JSON.stringify(folder.file('offsets'))} }),
        handle({ id }) {
          if (name.endsWith('mails') && id === '2') throw new PermanentError('fails');
        },
      }));`,
    );
    return folder.file(file);
  };
  const ok = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await app.command(line);
    expect(code, `${line}: ${stderr}`).toBe(0);
    return stdout;
  };
  const json = async (line: string): Promise<unknown> => JSON.parse(await ok(`${line} --json`));

  configure(CONFIG, 'shared');
  expect(await ok('migrate')).toMatch(
    /^-- pipeline .*-shop\n.*create table.*-mails\n-- The same as for \S+\n$/is,
  );
  await ok('setup');
  const run = async (events: number): Promise<void> => {
    await using running = new AsyncDisposableStack();
    const pipelines = await loadConfig(configure(`run-${String(events)}.mjs`, 'shared'));
    for (const pipeline of pipelines) await running.use(pipeline).start();
    await waitUntil('the events have settled', () =>
      pipelines.every((one) => one.status().settled === events),
    );
  };
  await run(0);
  expect(await ok('bookmark create before')).toMatch(/for pipeline ".*-shop".*for pipeline ".*-mails"/s);
  await app.insert([1, 2, 3], 'ann');
  await app.insert([4], 'bob');
  const tail = await ok('tail --from before --limit 4');
  expect(tail.match(/ann|bob/g), 'each event once').toEqual(['ann', 'ann', 'ann', 'bob']);
  const apart = configure('apart.mjs', '(row) => row.k');
  expect(await ok(`tail --from before --limit 1 -c ${apart}`)).toMatch(/^\S+-mails .* ann /m);
  await run(4);

  expect(await ok('verify')).toMatch(
    /-shop: 4 rows.*\n +4 +delivered.*\n +0 +missing[^]*-mails: 4 rows.*\n +2 +delivered.*\n +2 +parked.*--pipeline \S+-mails/,
  );
  expect(await json('verify')).toMatchObject({
    pipelines: [
      { pipeline: shop, delivered: 4 },
      { pipeline: mails, delivered: 4, parked: 2 },
    ],
  });
  expect(await ok('history --key ann')).toMatch(
    /-shop +\S+-mails\n.* 1 +delivered \S+Z +delivered .*\n.* 2 +delivered \S+ +parked\n.* 3 +delivered \S+ +parked\n[^]*event 2 in \S+-mails: parked, 1 attempt\n.*failed with PermanentError.*fails\n[^]*-mails: key ann \(parked\)/,
  );
  expect(await json('history --key bob')).toMatchObject({
    events: [{ id: '4', consumers: [shop, mails].map((pipeline) => ({ pipeline, state: 'delivered' })) }],
  });
  expect(await ok('dead-letters list --limit 1')).toContain(`next page: --pipeline ${mails} --after 1`);
  expect(await json('dead-letters show 1')).toMatchObject({ pipelines: [{ pipeline: mails }] });
  expect(await app.command('dead-letters show 9')).toMatchObject({ code: 1 });
  const letters = (await ok('dead-letters export')).trim().split('\n');
  expect(letters.map((line): unknown => JSON.parse(line))).toMatchObject([
    { pipeline: mails, event: { id: '2' } },
    { pipeline: mails, event: { id: '3' } },
  ]);
  writeFileSync(folder.file('backup'), await ok('offsets export'));
  await ok(`offsets import ${folder.file('backup')} --pipeline ${mails} --yes`);
  expect(await app.command('rebuild --dry-run')).toMatchObject({ code: 2 });
  await ok(`dead-letters skip --key ann --pipeline ${mails} --yes`);
  expect(await ok(`verify --pipeline ${mails}`)).toMatch(/2 +delivered.*\n +1 +parked.*\n +1 +skipped/);

  const refused = await app.command(`erase --key bob --yes -c ${apart}`);
  expect([refused.code, refused.stderr]).toEqual([2, expect.stringContaining('with code of its own')]);
  const added = configure('added.mjs', 'shared', [shop, mails, `${name}-new`]);
  expect((await app.command(`erase --key bob --yes -c ${added}`)).stderr).toContain('-new has never run');
  expect(await app.sql('select from outbox')).toHaveLength(4);
  expect(await json('erase --key bob --yes')).toMatchObject({
    remains: [],
    pipelines: [
      { name: mails, entries: 1 },
      { name: shop, entries: 1 },
    ],
  });
  expect(await app.sql('select from outbox')).toHaveLength(3);
  expect(await json('retry-all')).toMatchObject({ pipelines: [{ pipeline: shop }, { pipeline: mails }] });
});
