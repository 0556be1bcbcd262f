import { sourceKinds, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { writeFileSync } from 'node:fs';
import type { Pipeline, RebuildOptions, ReplayPlan } from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import type { Answered } from '../shared/strandline-command.js';
import { VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

/** The hook writes to the handler's file, and fails while the file `fail` has a 0. */
const HOOK = `  handlers: { copy: () => undefined },
  onReplayStart({ key = 'all' }) {
    appendFileSync(FOLDER + 'handled', key + ' cleared\\n');
    if (readFileSync(FOLDER + 'fail', 'utf8') === '0') throw new Error('the hook fails');
  },
  async handle(event`;

/** A running pipeline that has handled the events 1 to 3 of the key a, 4 and 5 of b, and 6 of c. */
async function project(kind: DatabaseKind): Promise<VerifyProject & { owner: Pipeline }> {
  const app = await VerifyProject.create(kind, servers);
  await app.init();
  app.edit('  async handle(event', HOOK);
  app.captureLog();
  const owner = await app.start();
  await owner.bookmark('first');
  await app.insert([1, 2, 3], 'a');
  await app.insert([4, 5], 'b');
  await app.insert([6], 'c');
  await app.untilHandled(1, 2, 3, 4, 5, 6);
  await saved(owner, 'c', 6);
  forget(app);
  return Object.assign(app, { owner });
}

async function saved(owner: Pipeline, key: string, id: number): Promise<void> {
  await waitUntil('the event is in the history', async () => {
    const found = await owner.history?.ofKey(key);
    return found?.events.some((one) => one.id === String(id) && one.state === 'delivered') === true;
  });
}

function forget(app: VerifyProject): void {
  writeFileSync(app.folder.file('handled'), '');
}

/** The commands in a message, without the flags that lead to the config. */
function commandsIn({ stdout, stderr }: Answered): string[] {
  return [...(stdout + stderr).matchAll(/`(?:npx )?strandline ([^`]+)`/g)].map(([, line = '']) =>
    line.replace(/ --(?:config|pipeline|dotenv)[ =]\S+/g, ''),
  );
}

async function planOf(owner: Pipeline, options: RebuildOptions): Promise<ReplayPlan> {
  const { plan } = await (await owner.rebuild({ ...options, dryRun: true })).finished;
  return plan ?? expect.fail('The dry run has no plan.');
}

async function problems(app: VerifyProject): Promise<string[]> {
  const { pipelines } = JSON.parse((await app.command('status --json')).stdout) as {
    pipelines: { problemDetails: { code: string }[] }[];
  };
  return pipelines.flatMap(({ problemDetails }) => problemDetails.map(({ code }) => code));
}

/** Leaves a rebuild of these keys unfinished, at the second event of the key a. */
async function failRebuild(app: VerifyProject, keys = '--key a'): Promise<void> {
  app.fail(2);
  expect((await app.command(`rebuild ${keys} --yes`)).code).toBe(1);
  expect(app.handled('a')).toEqual(['cleared', '1']);
  app.fail();
  forget(app);
}

describe.each(sourceKinds)('on %s', (kind) => {
  test('a replay clears nothing, and its refusal prints the rebuild that is meant', async () => {
    await using app = await project(kind);
    writeFileSync(app.folder.file('keys.txt'), 'a\nb\n');
    const meant = {
      '--from earliest --keys-file keys.txt': 'rebuild --keys-file keys.txt',
      '--from earliest': 'rebuild',
      '--from earliest --dry-run': 'rebuild',
      '--from earliest --handler copy --as mine': 'rebuild --handler copy --as mine',
      '--from earliest --key a --from-table --allow-incomplete': 'rebuild --key a --allow-incomplete',
      '--from earliest --key a --key b': 'rebuild --key a --key b',
      '--from first --key b': 'rebuild --key b',
      '--from 1h': 'rebuild --keys-changed-since 1h',
      '--from first': 'rebuild --keys-changed-since first',
    };
    for (const [flags, rebuild] of Object.entries(meant)) {
      const refused = await app.command(`replay ${flags} --yes`);
      expect([refused.code, commandsIn(refused)], refused.stderr).toEqual([1, [rebuild]]);
    }
    expect(app.handled()).toEqual([]);

    const resent = await app.command('replay --from first --key b --allow-incomplete --yes');
    expect(resent.stderr).toMatch(/clear +nothing\ndeliver +2 events.*\nkeys +b\n/);
    expect([resent.code, app.handled()]).toEqual([0, ['4', '5']]);
    forget(app);
    const rebuilt = await app.command('rebuild --keys-changed-since first --from-table --yes');
    expect(rebuilt.stderr).toMatch(/clear +3 of 3 keys\ndeliver +6 events.*\nkeys +a, b, c\n/);
    expect([rebuilt.code, app.handled('a')]).toEqual([0, ['cleared', '1', '2', '3']]);
  });

  test('a plan fixes the keys of a rebuild, and they get the events that have come since', async () => {
    await using app = await project(kind);
    const { owner } = app;
    await owner.bookmark('deploy');
    await app.insert([7], 'b');
    await saved(owner, 'b', 7);
    const options = { keysChangedSince: { bookmark: 'deploy' } };
    const plan = await planOf(owner, options);
    expect(plan).toMatchObject({ clears: true, keys: ['b'], events: 3, unfinished: null });
    await app.insert([8], 'b');
    await app.insert([9], 'c');
    await saved(owner, 'c', 9);
    forget(app);

    await expect(owner.rebuild({ key: 'c', plan })).rejects.toMatchObject({ code: 'PLAN_CHANGED' });
    const summary = await (await owner.rebuild({ ...options, plan })).finished;
    expect(summary).toMatchObject({ mode: 'rebuild', events: 4, plannedEvents: 3, complete: true });
    expect(app.handled()).toEqual(['cleared', '4', '5', '7', '8']);
  });

  test('an unfinished rebuild is not mixed into another, and each printed answer works', async () => {
    await using app = await project(kind);
    const plan = await planOf(app.owner, { key: 'b' });
    await failRebuild(app);
    await expect(app.owner.rebuild({ key: 'b', plan })).rejects.toMatchObject({ code: 'PLAN_CHANGED' });
    const name = `${app.name}-replay`;
    for (const flags of ['', ' --restart', ' --dry-run']) {
      const refused = await app.command(`rebuild --key b --yes${flags}`);
      expect(refused.stderr).toContain('It holds the key "a".');
      expect([refused.code, commandsIn(refused)]).toEqual([
        1,
        ['rebuild --key a', `rebuild --key b --as ${name}-2`, `keys release replay:${name}`],
      ]);
    }
    const overtaking = await app.command('replay --from first --allow-incomplete --restart --yes');
    expect(overtaking.stderr).toContain('REPLAY_UNFINISHED');
    expect(app.handled()).toEqual([]);

    expect((await app.command(`rebuild --key b --as ${name}-2 --yes`)).code).toBe(0);
    const finished = await app.command('rebuild --key a --yes');
    expect(finished.stderr).toContain(`${name} is continued`);
    expect(app.handled()).toEqual(['cleared', '4', '5', 'cleared', '1', '2', '3']);
    expect(await problems(app)).toEqual([]);
  });

  test('an abandoned key is a problem until it is rebuilt', async () => {
    await using app = await project(kind);
    await failRebuild(app);
    const abandoned = await app.command(`keys release replay:${app.name}-replay`);
    expect(abandoned.stdout).toContain('Key a may be half rebuilt.');
    expect((await app.command('rebuild --key b --yes')).code).toBe(0);
    expect(app.handled()).toEqual(['cleared', '4', '5']);
    expect(await problems(app)).toEqual(['KEYS_HALF_REBUILT']);
    await waitUntil('the owner reports it', () => app.owner.details().halfRebuilt === true);
    // The mark holds nothing, and is no hold of an operator that would refuse a rebuild of all keys.
    await app.insert([7], 'a');
    await app.untilHandled(7);
    expect((await app.command('rebuild --dry-run')).code).toBe(0);
    forget(app);

    expect(commandsIn(await app.command('status'))).toContain('rebuild --key a');
    expect((await app.command('rebuild --key a --yes')).stdout).toContain('completed: 4 events of 1 key');
    expect(app.handled()).toEqual(['cleared', '1', '2', '3', '7']);
    expect(await problems(app)).toEqual([]);
  });

  test('--keys-changed-since a time has the keys that were parked, held or read again since', async () => {
    await using app = await project(kind);
    app.fail(7);
    await app.insert([7], 'parked');
    await app.owner.waitFor({ key: 'parked', id: 7, timeout: '1m' });
    await app.owner.control.hold('held');
    await app.insert([8], 'held');
    await app.insert([9], 'overtook');
    await saved(app.owner, 'overtook', 9);
    await app.stop();
    // All entries were recorded an hour ago, and the last segment is closed.
    await app.sql(
      `update ${app.table('history_segments')} set opened_at = 0, written_at = written_at - 3600000`,
    );
    // MySQL logs whole seconds, and a time includes its own.
    const stopped = Date.now();
    await waitUntil('the next second has begun', () => Date.now() > stopped + 1_000);
    const since = { keysChangedSince: { time: new Date().toISOString() } };

    app.fail();
    const next = await app.start();
    await next.control.release('held');
    await next.deadLetters?.retry({ key: 'parked' });
    await saved(next, 'parked', 7);
    await saved(next, 'held', 8);
    await app.stop();
    await using idle = await app.define();
    const plan = await planOf(idle, since);
    expect(plan.keys).toEqual(expect.arrayContaining(['held', 'parked']));
    expect(plan.keys?.filter((key) => ['a', 'b', 'c'].includes(key))).toEqual([]);
    expect(plan.omissions).toEqual([]);

    // An owner of 0.7.0 notes nothing.
    await app.sql(`delete from ${app.table('id_lists')} where list_name like 'late%'`);
    const unsure = await app.command(`rebuild --keys-changed-since ${since.keysChangedSince.time} --yes`);
    expect([unsure.code, unsure.stdout]).toEqual([5, expect.stringContaining('An earlier release has run')]);
  });
});

test('a key that the plan leaves out is not cleared, although it has events by then', async () => {
  await using app = await project('postgres');
  const options = { keys: ['c', 'new'] };
  const plan = await planOf(app.owner, options);
  expect(plan).toMatchObject({ keys: ['c'], leftOut: [{ key: 'new' }] });
  await app.insert([7], 'new');
  await saved(app.owner, 'new', 7);
  forget(app);
  const summary = await (await app.owner.rebuild({ ...options, plan })).finished;
  expect(summary).toMatchObject({ complete: false, incompleteKeys: [{ key: 'new' }] });
  expect(app.handled()).toEqual(['cleared', '6']);
});

test('a failed key that was released alone is rebuilt after the others', async () => {
  await using app = await project('postgres');
  await failRebuild(app, '--key a --key b --key c');
  await app.command(`keys release replay:${app.name}-replay:a`);
  expect(await problems(app)).toContain('KEYS_HALF_REBUILT');
  expect((await app.command('rebuild --key a --key b --key c --yes')).code).toBe(0);
  expect(app.handled().slice(-4)).toEqual(['cleared', '1', '2', '3']);
  expect(await problems(app)).toEqual([]);
});

test('a half-rebuilt key stays held when its rebuild is repeated without --allow-incomplete', async () => {
  await using app = await project('postgres');
  await app.stop();
  await app.sql('delete from outbox where id = 3');
  await failRebuild(app, '--key a --allow-incomplete');
  expect((await app.command('rebuild --key a --yes')).stderr).toContain('stays held');
  expect(await problems(app)).toContain('REPLAY_HOLD');
});

test('another handler cannot take the name of an unfinished rebuild', async () => {
  await using app = await project('postgres');
  await failRebuild(app);
  const refused = await app.command('rebuild --handler copy --key b --restart --yes');
  expect([refused.stderr, app.handled()]).toEqual([expect.stringContaining('REPLAY_UNFINISHED'), []]);
});

test('--keys-changed-since has a key that was rebuilt since, and for a position one that was parked', async () => {
  await using app = await project('postgres');
  const { owner } = app;
  app.fail(7);
  await app.insert([7], 'parked');
  await owner.waitFor({ key: 'parked', id: 7, timeout: '1m' });
  await app.insert([8], 'c');
  await saved(owner, 'c', 8);
  const { position } = await owner.bookmark('deploy');
  app.fail();
  await owner.deadLetters?.retry({ key: 'parked' });
  await saved(owner, 'parked', 7);
  await (
    await owner.rebuild({ key: 'b' })
  ).finished;
  for (const keysChangedSince of [{ bookmark: 'deploy' }, { position }])
    expect((await planOf(owner, { keysChangedSince })).keys?.toSorted()).toEqual(['b', 'parked']);
});

test('a failed hook leaves a problem, which an operator can dismiss', async () => {
  await using app = await project('postgres');
  app.fail(0);
  for (const flags of ['--key a', '--handler copy --as other'])
    expect((await app.command(`rebuild ${flags} --yes`)).stderr).toContain('REPLAY_HOOK');
  const advised = commandsIn(await app.command('status'));
  expect(advised).toEqual(expect.arrayContaining(['rebuild --key a', 'rebuild --handler copy']));
  for (const line of advised.filter((one) => one.startsWith('keys release')))
    expect((await app.command(line)).stdout).toContain('Removed the mark');
  expect(await problems(app)).toEqual([]);
});

test('--allow-incomplete rebuilds keys whose rows are gone, and leaves a mistyped key alone', async () => {
  await using app = await project('postgres');
  await app.stop();
  await app.sql('delete from outbox where id in (2, 6)');
  expect((await app.command('rebuild --key a --key c --yes')).code).toBe(5);
  expect((await app.command('rebuild --key A --allow-incomplete --yes')).code).toBe(5);
  expect(app.handled()).toEqual([]);
  expect((await app.command('rebuild --key a --key c --allow-incomplete --yes')).code).toBe(0);
  expect([app.handled('a'), app.handled('c')]).toEqual([['cleared', '1', '3'], ['cleared']]);
});
