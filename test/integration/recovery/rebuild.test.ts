import { sourceKinds, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { readFileSync, writeFileSync } from 'node:fs';
import type { Pipeline, ReplaySummary } from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { range, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const HANDLE = '  async handle(event';
const HOOK = `  onReplayStart({ key = '*', handler }) { appendFileSync(FOLDER + 'handled', (handler ?? '') + key + ' 0\\n'); },
  handlers: { second(event) {
    if (readFileSync(FOLDER + 'fail', 'utf8').split(',').includes(event.id)) throw new PermanentError('fails');
    appendFileSync(FOLDER + 'handled', 'second' + event.key + ' ' + event.id + '\\n');
  } },\n`;

const OLD_MARKS = `function withOldMarks(store) {
  const prune = store.prune.bind(store);
  store.prune = (fence, isSettled, limit, mark) => prune(fence, isSettled, limit, (events) => mark(events));
  return store;
}`;

/** The config of init with a handler that has no inbox. A call with `ctx.replay` false is also recorded under the key `first`. */
async function project(kind: DatabaseKind, ...flags: string[]): Promise<VerifyProject> {
  const app = await VerifyProject.create(kind, servers);
  await app.init(...flags);
  app.edit(HANDLE, HOOK + HANDLE);
  app.edit(
    /appendFileSync\(FOLDER \+ 'handled', event\.key.*/,
    "$& if (!ctx.replay) appendFileSync(FOLDER + 'handled', 'first ' + event.id + '\\n');",
  );
  return app;
}

/** The ids that a key has been given since it was last cleared. */
function projection(app: VerifyProject, key: string, handler = ''): number[] {
  const lines = readFileSync(app.folder.file('handled'), 'utf8').split('\n');
  const cleared = lines.findLastIndex((line) => [`${handler}${key} 0`, `${handler}* 0`].includes(line));
  const own = lines.slice(cleared + 1).filter((line) => line.startsWith(`${handler}${key} `));
  return own.map((line) => Number(line.split(' ')[1]));
}

async function run(
  app: VerifyProject,
  line: string,
): Promise<Partial<ReplaySummary> & { code: number; stderr: string }> {
  const { code, stdout, stderr } = await app.command(`${line} --yes --json`);
  return { ...(JSON.parse(stdout || '{}') as ReplaySummary), code, stderr };
}

async function untilParked(pipeline: Pipeline, count: number): Promise<void> {
  await waitUntil(`${String(count)} events were parked`, () => pipeline.status().parkedEvents === count);
}

describe.each(sourceKinds)('on %s, a rebuild', (kind) => {
  test.each(kind === 'postgres' ? [''] : ['', ' --keys-changed-since 1h'])(
    'gives parked and pending events their effect once, and leaves discarded ones out:%s',
    async (flags) => {
      await using app = await project(kind);
      const owner = await app.start();
      app.fail(2, 5, 8);
      await app.insert([1, 2, 3], 'mended');
      await app.insert([4, 5, 6], 'broken');
      await app.insert([7, 8], 'discarded');
      await untilParked(owner, 5);
      expect((await app.command('dead-letters discard --key discarded --yes')).code).toBe(0);
      await app.insert([9], 'discarded');
      await app.untilHandled(9);
      await app.stop();
      await app.insert([10], 'mended');
      await app.insert([11], 'broken');
      await app.insert([12], 'pending');
      await app.sql("insert into outbox (id, payload) values (13, 'no key')");

      app.fail(5);
      const rebuilt = await run(app, `rebuild${flags}`);
      expect(rebuilt).toMatchObject({ code: 0, complete: true, unsettledKeys: ['broken'] });
      expect(rebuilt.stderr).toContain('Plan:');
      const all = (): number[][] =>
        ['mended', 'broken', 'discarded', 'pending'].map((key) => projection(app, key));
      expect(all()).toEqual([[1, 2, 3, 10], [4], [7, 9], [12]]);

      app.fail();
      await app.start();
      for (const key of ['mended', 'broken'])
        expect((await app.command(`dead-letters retry --key ${key} --yes`)).code).toBe(0);
      await app.command('dead-letters skip --key unordered:unknown --yes');
      await app.insert([14], 'mended');
      await app.insert([15], 'pending');
      await app.untilHandled(11, 14, 15);
      expect(all()).toEqual([
        [1, 2, 3, 10, 14],
        [4, 5, 6, 11],
        [7, 9],
        [12, 15],
      ]);
      expect(
        app
          .handled('first')
          .map(Number)
          .sort((a, b) => a - b),
      ).toEqual([1, 2, 3, 4, 5, 6, 7, 9, 10, 11, 12, 14, 15]);
    },
  );
});

describe.each(sourceKinds)('on %s, with discard marks as 0.4.0 wrote them, a rebuild', (kind) => {
  test('refuses a key with two events for one mark, and delivers a successor that is unread', async () => {
    await using app = await project(kind);
    // A store that does not pass the dead letters on gets marks without traits.
    app.edit(/deadLetters: (deadLetters\(.*\)),/, 'deadLetters: withOldMarks($1),');
    app.edit('export default', `${OLD_MARKS}\n$&`);
    const replace = async (id: number, key: string): Promise<void> => {
      await app.sql(`delete from outbox where id = ${String(id)}`);
      await app.insert([id], key);
    };
    const owner = await app.start();
    app.fail(2, 5);
    await app.insert([1, 2], 'twice');
    await app.insert([4, 5], 'unread');
    await untilParked(owner, 2);
    for (const key of ['twice', 'unread']) await owner.deadLetters?.discard(key);
    app.fail();
    await app.insert([3], 'twice');
    await replace(2, 'twice');
    await app.acceptReuse();
    await app.untilHandled(2);
    await waitUntil(
      'marks have replaced the dead letters',
      async () => (await app.sql(`select 1 from ${app.table('dead_letters')}`)).length === 0,
    );
    await app.stop();
    await replace(5, 'unread');

    const remedy = 'rebuild --key twice --allow-incomplete';
    for (const [scope, code] of [
      ['', 1],
      [' --key twice --key unread', 5],
    ] as const) {
      const refused = await run(app, `rebuild${scope}`);
      expect([refused.code, JSON.stringify(refused)]).toEqual([code, expect.stringContaining(remedy)]);
    }
    expect(app.handled('twice').join()).toBe('1,3,2');
    expect(app.handled('unread').join()).toBe('4,0,4,5');

    expect(await run(app, remedy)).toMatchObject({ complete: false });
    expect(app.handled('twice').join()).toBe('1,3,2,0,1,3,2');
  });
});

describe.each(sourceKinds)('on %s, an unfinished rebuild whose log is lost', (kind) => {
  // Each database has both repairs and both scopes, and together they have every pair.
  test.each([
    { repair: 'automatic', scope: kind === 'postgres' ? '' : ' --key k0' },
    { repair: 'manual', scope: kind === 'postgres' ? ' --key k0' : '' },
  ])(
    'delivers the rows of the $repair repair that its hold keeps waiting:$scope',
    async ({ repair, scope }) => {
      await using app = await project(kind);
      // The owner can read only a part of the repair while the keys are held.
      app.edit(
        '  history:',
        `  window: { events: 8 },${repair === 'automatic' ? " onGap: 'repair'," : ''}\n  history:`,
      );
      await app.deliver(range(1, 6));
      app.fail(6);
      expect((await run(app, `rebuild${scope}`)).code).toBe(1);
      app.fail();
      await app.insert(range(7, 150));
      await app.loseLog();
      const again = `rebuild --restart${scope}`;
      const refused = await run(app, again);
      expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('verify --repair')]);

      if (repair === 'automatic') await app.start();
      else await app.command('verify --repair --yes');
      const rebuilt = await run(app, again);
      expect(rebuilt, rebuilt.stderr).toMatchObject({ code: 0, complete: true });
      if (repair === 'manual') await app.start();
      await app.insert([151, 152, 153]);
      await app.untilHandled(151, 152, 153);

      const ids = range(1, 153);
      for (const key of [0, 1, 2])
        expect(projection(app, `k${String(key)}`)).toEqual(ids.filter((id) => id % 3 === key));
      expect(
        app
          .handled('first')
          .map(Number)
          .sort((a, b) => a - b),
      ).toEqual(ids);
      await app.stop();
      expect((await app.verify()).verdict).toBe('complete');
    },
  );
});

test('what would stop a rebuild is found before the hook runs', async () => {
  await using app = await project('postgres');
  const owner = await app.start();
  await app.insert([1], 'a');
  await owner.bookmark('deploy');
  await app.insert([2], 'a');
  await app.insert([3], 'b');
  await app.untilHandled(2, 3);
  await owner.control.hold('a');
  writeFileSync(app.folder.file('keys'), ' \n');
  writeFileSync(app.folder.file('padded'), ' b \n');
  const padded = await app.command(`rebuild --yes --keys-file ${app.folder.file('padded')}`);
  expect(padded.stdout + padded.stderr).toMatch(/spaces around it.*\n {2}" b "\n/);
  const before = app.handled();
  for (const [line, code, text] of [
    ['replay --from deploy', 1, 'strandline rebuild'],
    ['replay --from earliest --type paid --handler second', 1, 'REPLAY_INCOMPLETE'],
    ['replay --from earliest --key a', 1, 'strandline rebuild --key a'],
    ['rebuild --key A', 5, 'no event'],
    ['rebuild', 1, 'holds the keys "a"'],
    ['replay --from earliest', 1, 'REPLAY_REFUSED'],
    [`rebuild --keys-file ${app.folder.file('keys')}`, 1, 'empty'],
    ['rebuild --handler third', 1, 'no handler named'],
  ] as const) {
    const refused = await run(app, line);
    expect([line, refused.code, refused.stderr]).toEqual([line, code, expect.stringContaining(text)]);
    expect(app.handled()).toEqual(before);
  }
  expect(await run(app, 'rebuild --keys-changed-since deploy')).toMatchObject({
    code: 5,
    incompleteKeys: [{ key: 'a' }],
  });
  expect(app.handled('a')).toEqual(['1', '2']);

  expect((await run(app, 'rebuild --key a')).code).toBe(0);
  expect((await run(app, 'rebuild --handler second')).code).toBe(0);
  expect([app.handled('a'), projection(app, 'a', 'second')]).toEqual([
    ['1', '2', '0', '1', '2'],
    [1, 2],
  ]);
  expect((await run(app, 'replay --from deploy --key a --allow-incomplete')).code).toBe(0);
  expect(projection(app, 'a')).toEqual([1, 2, 2]);
  expect(await run(app, 'rebuild --key a --key b')).toMatchObject({ code: 0, keyCounts: { replayed: 2 } });
  expect(projection(app, 'a')).toEqual([1, 2]);
});

test.each(['', 'second'])(
  'a rebuild that another has overtaken starts over, with the handler "%s"',
  async (handler) => {
    await using app = await project('postgres');
    const flag = handler && ` --handler ${handler}`;
    await app.start();
    await app.insert([1, 2, 3], 'a');
    await app.untilHandled(3);
    await app.stop();
    app.fail(3);
    const all = `rebuild${flag}`;
    expect((await run(app, all)).code).toBe(1);
    expect((await run(app, all)).code).toBe(1);
    expect(app.handled(`${handler}*`)).toEqual(['0']);
    app.fail();
    if (handler === '')
      expect((await run(app, 'rebuild --key a --restart')).stderr).toContain('It holds all keys.');
    expect((await run(app, `rebuild --key a --as other${flag}`)).code).toBe(0);
    expect((await run(app, all)).code).toBe(0);
    expect(projection(app, 'a', handler)).toEqual([1, 2, 3]);
  },
);

test('a rebuild that was killed starts over, and the owner then removes its marks', async () => {
  await using app = await project('postgres');
  await app.deliver([3, 6]);
  await app.insert([9, 12]);
  await app.folder.start(['rebuild', '--yes'], { env: { KILL_AT: '12' } }).exitCode();
  expect(projection(app, 'k0')).toEqual([3, 6, 9]);
  expect((await run(app, 'rebuild')).code).toBe(0);
  const marks = `select 1 from ${app.table('id_lists')} where list_name like 'rebuilt:%'`;
  expect(await app.sql(marks)).not.toEqual([]);
  await app.start();
  await app.insert([15]);
  await waitUntil('the marks are removed', async () => (await app.sql(marks)).length === 0);
  await app.untilHandled(15);
  expect(projection(app, 'k0')).toEqual([3, 6, 9, 12, 15]);
});

test('events that a second snapshot has repeated are rebuilt once', async () => {
  await using app = await project('mysql', '--start', 'snapshot');
  app.edit('firstStart:', 'start:');
  app.edit("key: 'k',", "$& snapshotOrder: ['id'],");
  await app.insert([3]);
  await app.deliver([6]);
  await app.command('offsets reset --yes');
  await app.deliver([9]);
  expect(projection(app, 'k0')).toEqual([3, 6, 3, 6, 9]);
  for (const line of ['rebuild', 'rebuild --key k0']) {
    const { code, stderr } = await run(app, line);
    expect([line, code, projection(app, 'k0')], stderr).toEqual([line, 0, [3, 6, 9]]);
  }
});

test('a corrected row that was deleted after its delivery refuses the rebuild', async () => {
  await using app = await project('postgres');
  const owner = await app.start();
  await app.sql("insert into outbox (id, payload) values (1, 'no key')");
  await untilParked(owner, 1);
  await app.sql("update outbox set k = 'a'");
  await app.command('dead-letters retry --key unordered:unknown --yes');
  await app.insert([2], 'a');
  await app.untilHandled(1, 2);
  await app.stop();
  expect((await run(app, 'rebuild')).code).toBe(0);
  expect(projection(app, 'a')).toEqual([1, 2]);
  await app.sql('delete from outbox where id = 1');
  expect([(await run(app, 'rebuild')).code, (await run(app, 'rebuild --key a')).code]).toEqual([1, 5]);
  expect(projection(app, 'a')).toEqual([1, 2]);
});

test('older rows that only now() orders are refused, unless snapshotOrder names the column', async () => {
  const columns =
    'id uuid primary key default gen_random_uuid(), k text, payload text, created_at timestamptz default now()';
  await using app = await VerifyProject.create('postgres', servers, columns);
  await using slow = await app.session();
  await slow.query('begin');
  for (const key of ['raced', 'plain', 'plain'])
    await app.sql(`insert into outbox (k, payload) values ('${key}', 'p')`);
  await slow.query("insert into outbox (k, payload) values ('raced', 'p')");
  await slow.query('commit');
  await app.init();
  app.edit(HANDLE, HOOK + HANDLE);
  await app.start();
  await app.sql("insert into outbox (k, payload) values ('new', 'p')");
  await waitUntil('it is handled', () => app.handled('new').length === 1);
  await app.stop();
  expect((await run(app, 'rebuild')).stderr).toContain('snapshotOrder');
  for (const key of ['raced', 'plain'])
    expect([(await run(app, `rebuild --key ${key}`)).code, app.handled(key)]).toEqual([5, []]);
  app.edit("key: 'k',", "$& snapshotOrder: ['created_at'],");
  expect([(await run(app, 'rebuild --key plain')).code, app.handled('plain').length]).toEqual([0, 3]);
});

test('a half rebuilt key that has lost a row stays held, and the others are finished', async () => {
  await using app = await project('postgres');
  await app.deliver([1, 4, 2, 5]);
  writeFileSync(app.folder.file('keys'), 'k1\nk2\n');
  const line = `rebuild --keys-file ${app.folder.file('keys')}`;
  app.fail(4, 5);
  expect((await run(app, line)).code).toBe(1);
  app.fail();
  await app.sql('delete from outbox where id = 5');
  for (const flag of ['', ' --restart']) {
    const { code, stderr } = await run(app, line + flag);
    expect([code, projection(app, 'k1')]).toEqual([1, [1, 4]]);
    expect(stderr.includes('is continued')).toBe(flag === '');
  }
  expect((await app.command(`keys release replay:${app.name}-replay:k2`)).code).toBe(0);
  expect(await run(app, line)).toMatchObject({ code: 5, incompleteKeys: [{ key: 'k2' }] });
});

test('a rebuild that starts over repeats a pending event only as a replay', async () => {
  await using app = await project('postgres');
  await app.deliver([3]);
  await app.insert([6, 9]);
  const interrupt =
    "await new Promise((resolve) => { process.once('SIGINT', () => setImmediate(resolve)); process.kill(process.pid, 'SIGINT'); });";
  app.edit('if (event.id === process.env.KILL_AT)', `if (event.id === '6' && !ctx.replay) ${interrupt}\n$&`);
  expect(await app.folder.start(['rebuild', '--yes']).exitCode()).toBe(3);
  expect(await app.folder.start(['rebuild', '--yes']).exitCode()).toBe(0);
  expect([projection(app, 'k0'), app.handled('first')]).toEqual([
    [3, 6, 9],
    ['3', '6', '9'],
  ]);
});
