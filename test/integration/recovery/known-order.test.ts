import { sourceKinds, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { afterAll, describe, expect, test } from 'vitest';
import { addCounter } from '../../../packages/outbox/src/ddl.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const COLUMNS = 'id varchar(9) primary key, k varchar(20), payload text, created_at timestamp(6) null';
const HANDLE = '  async handle(event';

/** The first letter of an id is its key, and the digit is the second of its creation time. */
async function insert(app: VerifyProject, ...ids: string[]): Promise<void> {
  const rows = ids.map((id) => `('${id}', '${id.charAt(0)}', 'p', '2026-01-01 10:00:0${id.slice(-1)}')`);
  await app.sql(`insert into outbox (id, k, payload, created_at) values ${rows.join()}`);
}

/** Runs the command of a remedy that has this flag. */
async function follow(app: VerifyProject, text: string, flag: string, more = ''): Promise<number> {
  const [, line] =
    new RegExp(`\`[^\`]*?((?:setup|rebuild|replay) [^\`]*${flag}[^\`]*)\``).exec(text) ?? expect.fail(text);
  return (await app.command(`${line ?? ''}${more}`)).code;
}

/** Expects a start to stop before any event, and runs the command that it names. */
async function acceptAtStop(app: VerifyProject): Promise<void> {
  const run = app.folder.start(['run']);
  await waitUntil('it ends or delivers', () => run.child.exitCode !== null || app.handled().length > 0);
  expect(app.handled()).toEqual([]);
  expect([await run.exitCode(), run.stderr]).toEqual([1, expect.stringContaining('PIPELINE_ORDER_UNKNOWN')]);
  expect(await follow(app, run.stderr, '--accept-order')).toBe(0);
}

async function project(kind: DatabaseKind, before: string[], ...flags: string[]): Promise<VerifyProject> {
  const app = await VerifyProject.create(kind, servers, COLUMNS);
  if (before.length > 0) await insert(app, ...before);
  await app.init(...flags);
  app.edit(HANDLE, `  onReplayStart() {},\n${HANDLE}`);
  return app;
}

describe.each(sourceKinds)('rows without a known order on %s', (kind) => {
  test('stop a first start, until one command accepts those since the set-up', async () => {
    await using app = await project(kind, ['a-z1', 'a-y2']);
    expect((await app.command(`setup --url ${app.adminUrl}`)).code).toBe(0);
    await insert(app, 'b-z1', 'b-y2');
    await acceptAtStop(app);
    await app.start();
    await app.untilHandled('b-z1', 'b-y2');
    expect(app.handled()).toEqual(['b-z1', 'b-y2']);
  });

  test('are accepted only once a stop has shown them, and later rows come from the log', async () => {
    await using app = await project(kind, []);
    const early = await app.command(`setup --accept-order --url ${app.adminUrl}`);
    expect([early.code, early.stdout]).toEqual([0, expect.stringContaining('has accepted nothing')]);
    await insert(app, 'a-z1', 'a-y2');
    const shown = await app.command(`setup --url ${app.adminUrl}`);
    expect([shown.code, await follow(app, shown.stdout, '--accept-order')]).toEqual([1, 0]);
    await insert(app, 'b-z1', 'b-y2');
    await acceptAtStop(app);
    // The accepted order would reverse these.
    await insert(app, 'c-z2', 'c-y1');
    await app.start();
    await app.untilHandled('a-y2', 'b-y2', 'c-y1', 'c-z2');
    expect(['a', 'b', 'c'].flatMap((key) => app.handled(key)).join()).toBe('a-z1,a-y2,b-z1,b-y2,c-z2,c-y1');
  });

  test('stop a snapshot, and its acceptance does not cover a repair', async () => {
    await using app = await project(kind, ['c-z0', 'a-z1', 'a-y2'], '--start', 'snapshot');
    await acceptAtStop(app);
    await app.start();
    await insert(app, 'd-z3');
    await app.untilHandled('a-y2', 'd-z3');
    await app.stop();
    expect(app.handled('a')).toEqual(['a-z1', 'a-y2']);

    await insert(app, 'b-z1', 'b-y2');
    await app.loseLog();
    const refused = await app.command('verify --repair');
    expect([refused.code, app.handled('b')]).toEqual([1, []]);
    expect(refused.stderr).toMatch(/no column gives their order.*in the order of created_at, id/);
    expect([(await app.command('verify --repair --yes')).code, app.handled('b')]).toEqual([
      0,
      ['b-z1', 'b-y2'],
    ]);
  });

  test.each(['our statements', "a tool's own"])('come before those of a counter from %s', async (by) => {
    await using app = await project(kind, ['a-z1', 'a-y2', 'b-z5']);
    if (by === 'our statements')
      for (const statement of addCounter(kind, { schema: null, name: 'outbox' })) await app.sql(statement);
    else await app.sql('alter table outbox add seq serial');
    if (by !== 'our statements') expect((await app.command(`setup --url ${app.adminUrl}`)).code).toBe(0);
    // Neither the ids nor the times of these rows have their order. The pipeline begins after them.
    await insert(app, 'a-x0', 'b-y4', 'b-x3');
    app.edit(/(postgres|mysql)\(\{/, `$& ${kind === 'postgres' ? 'start' : 'firstStart'}: 'now',`);
    await app.start();
    await insert(app, 'c-z1');
    await app.untilHandled('c-z1');
    await waitUntil('it can be verified', async () => (await app.command('verify')).code === 0);
    await app.stop();

    const refused = await app.command('rebuild --yes');
    expect([refused.code, app.handled()]).toEqual([1, ['c-z1']]);
    expect(refused.stderr).toMatch(/older than the counter seq/);
    const keyed = await app.command('rebuild --key a --key b --yes');
    expect([keyed.code, app.handled('a'), app.handled('b')]).toEqual([5, [], ['b-z5', 'b-y4', 'b-x3']]);
    expect(keyed.stdout + keyed.stderr).toContain('rebuild --key a --accept-order');
    expect(await follow(app, refused.stderr, '--accept-order', ' --yes')).toBe(0);
    expect(app.handled('a')).toEqual(['a-z1', 'a-y2', 'a-x0']);

    await insert(app, 'd-z2', 'd-y1');
    await app.loseLog();
    app.edit(HANDLE, `  onGap: 'repair',\n${HANDLE}`);
    await app.start();
    await app.untilHandled('d-y1');
    expect(app.handled('d')).toEqual(['d-z2', 'd-y1']);
  });

  test('fail setup and doctor if the history contradicts the counter', async () => {
    const columns = 'id serial primary key, k varchar(20), payload text, n integer';
    await using app = await VerifyProject.create(kind, servers, columns);
    await app.init();
    app.edit(HANDLE, `  onGap: 'repair',\n${HANDLE}`);
    const setup = `setup --url ${app.adminUrl}`;
    // Two instances of the application have each taken a block of ids.
    const write = async (...ids: number[]): Promise<void> => {
      for (const id of ids)
        await app.sql(
          `insert into outbox (id, k, n) values (${String(id)}, 'a', ${String(2 * (id % 50) + Number(id > 50))})`,
        );
    };
    await app.start();
    await write(1, 51);
    await app.untilHandled(51);
    await app.stop();
    expect((await app.command(setup)).code).toBe(0);
    await app.start();
    await write(2);
    await app.untilHandled(2);
    await app.stop();

    const found = { code: 1, stdout: expect.stringMatching(/Rows 51 and 2 [^]*snapshotOrder: \[/) as string };
    expect(await app.command('doctor')).toMatchObject(found);
    const refused = await app.command(setup);
    expect(refused).toMatchObject(found);
    if (app.isPostgres) await app.sql(/alter table.*;/.exec(refused.stdout)?.[0] ?? '');
    app.edit("key: 'k',", `snapshotOrder: ['${app.isPostgres ? 'strandline_seq' : 'n'}'], $&`);
    expect((await app.command(setup)).code).toBe(0);
    await write(52, 3);
    await app.loseLog();
    await app.start();
    await app.untilHandled(3, 52);
    expect(app.handled()).toEqual(['1', '51', '2', '52', '3']);
  });

  test('stop a snapshot after a reset if the history contradicts the counter', async () => {
    const columns = 'id serial primary key, k varchar(20), payload text';
    await using app = await VerifyProject.create(kind, servers, columns);
    await app.init();
    await app.start();
    for (const id of [1, 51, 2]) await app.insert([id], 'a');
    await app.untilHandled(2);
    await app.stop();
    await app.loseLog();
    expect((await app.command('offsets reset --yes')).code).toBe(0);
    app.edit(/(postgres|mysql)\(\{/, "$& start: 'snapshot',");
    expect((await app.command(`setup --url ${app.adminUrl}`)).code).toBe(0);

    const run = app.folder.start(['run']);
    await waitUntil('it ends or delivers', () => run.child.exitCode !== null || app.handled().length > 3);
    expect(app.handled()).toEqual(['1', '51', '2']);
    expect([await run.exitCode(), run.stderr]).toEqual([1, expect.stringContaining('Rows 51 and 2 ')]);
  });

  test.each(['its primary key', 'its id'])('stay so when a counter becomes %s', async (what) => {
    const isId = what === 'its id';
    const id = isId ? 'id integer primary key' : 'id varchar(9) not null unique';
    await using app = await VerifyProject.create(kind, servers, `${id}, k varchar(20), payload text`);
    await app.init('--id', 'id');
    app.edit(HANDLE, `  onGap: 'repair',\n${HANDLE}`);
    await app.start();
    await app.sql("insert into outbox values ('1', 'a', 'p')");
    await app.untilHandled('1');
    await app.stop();
    for (const row of ['51', '2']) await app.sql(`insert into outbox values ('${row}', 'b', 'p')`);
    const idCounter =
      kind === 'postgres'
        ? 'alter id add generated by default as identity (start 52)'
        : 'modify id integer auto_increment';
    await app.sql(`alter table outbox ${isId ? idCounter : 'add seq serial primary key'}`);
    await app.loseLog();

    const setup = await app.command(`setup --url ${app.adminUrl}`);
    expect(setup.stdout).toMatch(/older than the counter[^]*verify --repair/);
    expect([setup.code, (await app.command('verify --repair')).code, app.handled('b')]).toEqual([1, 1, []]);
    expect((await app.command('verify --repair --yes')).code).toBe(0);
    expect(app.handled('b')).toEqual(['2', '51']);
  });
});
