import { databaseKinds, sourceKinds, waitUntil } from '@strandline/test-kit';
import type { StrandlineError } from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { insertOf, range, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const texts = (ids: readonly number[]): string[] => ids.map(String);

/** Commits up to 3,000 rows with growing ids, until it is stopped. */
function writeFrom(app: VerifyProject, first: number): { stop(): Promise<number[]> } {
  const state = { writing: true, next: first };
  const done = (async () => {
    await using session = await app.session();
    for (; state.writing && state.next < first + 3_000; state.next += 1)
      await session.query(insertOf([state.next]));
  })();
  return {
    stop: async () => {
      state.writing = false;
      await done;
      return range(first, state.next - 1);
    },
  };
}

/** A killed process stays in the register for some seconds. */
async function repair(app: VerifyProject, flags = ''): Promise<string> {
  const { code, stdout, stderr } = await waitUntil('the repair is not refused', async () => {
    const answer = await app.command(`verify --repair${flags}`);
    return answer.stderr.includes('PIPELINE_RUNNING') ? null : answer;
  });
  expect(code, stderr).toBe(0);
  return stdout;
}

describe.each(databaseKinds)('on %s, with the config that init writes', (kind) => {
  test('after the log is lost under load, verify names the missed rows and the remedy delivers them once', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await app.insert([100, 101]);
    await app.init();
    await app.deliver(range(200, 209));
    const missed = [5, ...range(300, 549)];
    {
      // A small id that commits late, below those of the rows from before the start.
      await using late = await app.session();
      await late.query('begin');
      await late.query(insertOf([5]));
      await app.insert(missed.slice(1));
      expect(await app.verify()).toMatchObject({
        code: 0,
        delivered: 10,
        pending: 250,
        preexisting: 2,
        gap: null,
      });
      await late.query('commit');
    }
    await app.loseLog();
    const error = (await app.start().catch((thrown: unknown) => thrown)) as StrandlineError;
    expect(error.remedy).toContain('`strandline verify --repair');
    expect(await app.verify()).toMatchObject({
      code: 4,
      ids: texts(missed),
      gap: { kind: 'lost' },
      order: 'id',
    });

    const writer = writeFrom(app, 1_000);
    // The late row contradicts the counter, so the order needs a confirmation.
    expect(await repair(app, ' --yes')).toContain('listed and repaired in the order of id');
    expect(app.handled()).toEqual(expect.arrayContaining(texts(missed)));
    await app.start();
    expect(await app.verify()).toMatchObject({ code: 0, missing: 0 });
    const live = await writer.stop();
    await app.untilHandled(...live);
    await app.stop();

    const all = [...range(200, 209), ...missed, ...live];
    for (const key of [0, 1, 2])
      expect(app.handled(`k${String(key)}`)).toEqual(texts(all.filter((id) => id % 3 === key)));
    expect(await app.verify()).toMatchObject({ code: 0, delivered: all.length, pending: 0, preexisting: 2 });
    expect(await repair(app)).toContain('Nothing to repair');
  });

  if (kind !== 'mariadb')
    test('a filtered backfill that is killed has no gap and no overlap, and verify ignores the other rows', async () => {
      await using app = await VerifyProject.create(kind, servers);
      await app.insert(range(1, 60), 'a');
      await app.sql('update outbox set processed_at = now() where id % 2 = 0');
      await expect(app.init('--snapshot-where', 'processed is null')).rejects.toThrow('SETUP_CHOICE');
      await app.init('--snapshot-where', 'processed_at is null or id = 2 -- for the poller');
      await app.folder.start(['run'], { env: { KILL_AT: '31' } }).exitCode();
      // The stream delivers both, whether or not they match the condition.
      await app.insert([61, 62], 'a');
      await app.sql('update outbox set processed_at = now() where id in (33, 62)');
      await app.start();
      await app.untilHandled(62);
      await app.stop();

      const expected = range(1, 62).filter((id) => (id % 2 === 1 && id !== 33) || id === 2 || id === 62);
      expect([...new Set(app.handled())]).toEqual(texts(expected));
      expect(app.handled().filter((id) => Number(id) >= 31)).toEqual(
        texts(expected.filter((id) => id >= 31)),
      );
      expect(await app.verify()).toMatchObject({
        code: 0,
        delivered: expected.length,
        preexisting: 62 - expected.length,
      });
    });
});

describe.each(sourceKinds)('on %s', (kind) => {
  if (kind === 'postgres')
    test('a repair that is killed is finished by the next start, before live events', async () => {
      await using app = await VerifyProject.create(kind, servers);
      await app.init();
      await app.deliver([1]);
      await app.insert(range(10, 259), 'a');
      await app.loseLog();
      await app.folder.start(['verify', '--repair'], { env: { KILL_AT: '150' } }).exitCode();
      expect(app.handled('a')).toEqual(texts(range(10, 149)));
      await app.insert([2], 'a');
      expect(await app.verify()).toMatchObject({ missing: 0, gap: null });

      await app.start();
      await app.untilHandled(2);
      // What was handled after the last commit comes again, in order.
      const again = app.handled('a').slice(140);
      expect(again).toEqual(texts([...range(Math.min(Number(again[0]), 150), 259), 2]));
    });

  test('missing rows wait behind the dead letters of their key, and live events behind them', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    app.edit("onUndeliverable: 'park'", "onUndeliverable: 'stop'");
    app.fail(1, 4);
    const first = await app.start();
    await app.insert([1], 'a');
    await waitUntil('the key is parked', () => first.status().parkedEvents > 0);
    await app.stop();
    await app.insert([2], 'a');
    await app.insert([3, 4, 5], 'b');
    await app.sql('insert into outbox (id, k) values (6, null)');
    await app.loseLog();
    const { code, stdout } = await app.command('verify --repair');
    expect(stdout).toMatch(/id=6 +undeliverable=\w+_NULL_KEY/);
    expect([code, app.handled()]).toEqual([4, ['3']]);

    await app.insert([7], 'a');
    await app.insert([8], 'b');
    const second = await app.start();
    await waitUntil(
      'the live events are stored',
      async () => (await second.deadLetters?.counts())?.waiting === 6,
    );
    app.fail();
    await second.deadLetters?.retry();
    await app.untilHandled(7, 8);
    expect([app.handled('a'), app.handled('b')]).toEqual([texts([1, 2, 7]), texts([3, 4, 5, 8])]);
  });

  test('UUID rows that an operator skipped are repaired in the accepted order, before the unread log', async () => {
    await using app = await VerifyProject.create(
      kind,
      servers,
      'id char(36) primary key, k varchar(20), payload text, created_at timestamp',
    );
    const uuid = (n: number): string => `${String(9 - n).repeat(8)}-0000-4000-8000-000000000000`;
    const insert = (n: number): Promise<unknown> =>
      app.sql(`insert into outbox values ('${uuid(n)}', 'a', 'p', '2026-01-0${String(n)}')`);
    await insert(1);
    await app.init();
    await app.start();
    await app.stop();
    for (const n of [3, 2]) await insert(n);
    expect((await app.command('offsets set now --yes')).code).toBe(0);
    const pipeline = await app.start();
    expect(await pipeline.verify()).toMatchObject({
      missing: 2,
      preexisting: 1,
      gap: null,
      order: expect.stringMatching(/^created_at/) as string,
    });
    expect((await app.command('verify --repair')).stderr).toContain('PIPELINE_RUNNING');
    await app.stop();
    await insert(4);

    await repair(app, ' --yes');
    expect(app.handled()).toEqual([2, 3].map(uuid));
    await app.start();
    await app.untilHandled(uuid(4));
    expect(app.handled()).toEqual([2, 3, 4].map(uuid));
  });
});

test('rows that were delivered while history was off are not missing', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  await app.deliver([1]);
  // As a user's own store, which need not support a history.
  app.edit(/deadLetters: (.*),\n/, 'deadLetters: Object.assign($1, { history: undefined }),\n');
  await app.deliver([2]);
  expect((await app.command('verify')).stderr).toContain('keeps no history');
  app.edit('{ history: undefined }', '{}');
  expect((await app.command('verify')).stderr).toContain('did not record history');
  await app.deliver([3]);
  expect(await app.verify()).toMatchObject({ code: 0, delivered: 2, preexisting: 1 });
});

test('a repair waits for a pause and for a held key, and continues afterwards', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  await app.deliver([1]);
  await app.insert([2, 3], 'a');
  await app.insert([4], 'b');
  await app.loseLog();
  const { control } = await app.define();
  await control.pause();
  await control.hold('a');
  expect(await app.command('verify --repair')).toMatchObject({
    code: 3,
    stdout: expect.stringContaining('is paused') as string,
  });
  await control.resume();
  expect(await app.command('verify --repair')).toMatchObject({
    code: 3,
    stdout: expect.stringMatching(/Repaired 1 of 3 rows.*held or have failed/) as string,
  });
  expect(app.handled()).toEqual(texts([1, 4]));
  await control.release('a');
  await repair(app);
  expect(app.handled()).toEqual(texts([1, 4, 2, 3]));
});

test('rows that a filtered publication leaves to other pipelines are not missing', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  await app.sql(`alter publication strandline_${app.name} set table outbox where (k = 'a')`);
  app.edit("start: 'now',", 'filtered: true,');
  await app.start();
  await app.stop();
  await app.insert([1], 'a');
  await app.insert([2], 'b');
  await app.loseLog();
  expect(await app.verify()).toMatchObject({ rows: 1, ids: ['1'] });
});

test('a row that bypassed the binlog is repaired, and the history stays whole around the repair', async () => {
  await using app = await VerifyProject.create('mysql', servers);
  await app.init();
  await app.deliver([1]);
  await app.command('bookmark create before');
  const pipeline = await app.start();
  const { savedWatermark } = pipeline.status();
  await app.sql('create table other (id int primary key)');
  await waitUntil(
    'the offset has moved without events',
    () => pipeline.status().savedWatermark !== savedWatermark,
  );
  await app.stop();
  {
    await using session = await app.session();
    await session.query('set sql_log_bin = 0');
    await session.query(insertOf([2]));
  }
  expect(await app.verify()).toMatchObject({ ids: ['2'], gap: null });
  await repair(app);
  await app.start();
  await app.insert([3]);
  await app.command('bookmark create after');
  await app.insert([4]);
  await app.untilHandled(4);
  await app.stop();
  expect(app.handled()).toEqual(expect.arrayContaining(texts([1, 2, 3, 4])));
  await app.loseLog();
  const { code, stderr } = await app.command('replay --from before --to after --dry-run');
  expect(code, stderr).toBe(0);
});

test('rows whose history has expired are not missing', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  await app.deliver([1, 2]);
  await app.sql('update strandline.strandline_history_segments set opened_at = 0, written_at = 0');
  await app.start();
  await waitUntil(
    'the entries have expired',
    async () => (await app.sql('select from strandline.strandline_history')).length === 0,
  );
  expect(await app.verify()).toMatchObject({ code: 0, delivered: 2 });
});

test('after a move to another cluster, a confirmed repair continues behind the dead letters', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  app.fail(1);
  const first = await app.start();
  await app.insert([1], 'a');
  await waitUntil('the key is parked', () => first.status().parkedEvents > 0);
  await app.stop();
  await app.insert([2], 'a');
  await app.insert([3], 'b');
  await app.loseLog();
  // The old cluster had another identifier, and its log was further on.
  await app.sql("update strandline.strandline_dead_letters set log_position = 'FFFF/0:1'");
  await app.savedElsewhere({ system: '1' }, 'FFFF/10:0');
  const error = (await app.start().catch((thrown: unknown) => thrown)) as StrandlineError;
  expect(error).toMatchObject({
    code: 'PG_OFFSET_FOREIGN',
    remedy: expect.stringContaining('verify --repair') as string,
  });
  expect((await app.command('verify --repair')).stderr).toContain('CLI_CONFIRMATION');

  await repair(app, ' --yes');
  await app.insert([4], 'a');
  const second = await app.start();
  await waitUntil(
    'the live event is stored',
    async () => (await second.deadLetters?.counts())?.waiting === 3,
  );
  app.fail();
  await second.deadLetters?.retry();
  await app.untilHandled(4);
  expect(app.handled()).toEqual(texts([3, 1, 2, 4]));
});

test('new rows that take the ids of an unfinished repair wait for their turn', async () => {
  await using app = await VerifyProject.create('mysql', servers);
  await app.init();
  await app.deliver([1]);
  await app.insert([2, 3, 4], 'a');
  await app.loseLog();
  expect((await app.command('pause')).code).toBe(0);
  await app.command('verify --repair --yes');
  await app.sql("update outbox set payload = 'corrected' where id = 2");
  await app.sql('delete from outbox where id > 2');
  await app.insert([5], 'b');
  await app.insert([4, 3], 'b');

  const stopping = await app.start();
  await stopping.control.resume();
  await expect(stopping.finished).rejects.toMatchObject({ code: 'PIPELINE_LOG_DOUBT' });
  expect(app.handled()).toEqual(['1']);
  expect(await app.verify()).toMatchObject({ verdict: 'unknown', doubts: [{ code: 'deleted-rows' }] });

  expect((await app.command('verify --accept')).code).toBe(0);
  await app.start();
  await app.insert([6], 'b');
  await app.untilHandled(2, 6);
  expect([app.handled('a'), app.handled('b')]).toEqual([['2'], ['5', '4', '3', '6']]);
});

/** Adds an event to the dead letters of the key `a`, and returns its position. */
async function park(app: VerifyProject, id: number): Promise<string> {
  const { deadLetters } = await app.start();
  await app.insert([id], 'a');
  const find = async () => (await deadLetters?.list({}))?.find(({ event }) => event.id === String(id));
  await waitUntil('it is parked', find);
  const letter = await find();
  await app.stop();
  return letter?.event.position ?? '';
}

test('a parked key gets the events that were skipped in their places, once the skip is undone', async () => {
  await using app = await VerifyProject.create('mysql', servers);
  await app.init();
  app.fail(1);
  await park(app, 1);
  await app.insert([2], 'a');
  expect((await app.command('offsets set now --yes')).code).toBe(0);
  await park(app, 3);
  await park(app, 4);
  expect((await app.command('offsets undo --yes')).code).toBe(0);
  await park(app, 5);

  app.fail();
  await (await app.start()).deadLetters?.retry({ key: 'a' });
  await app.untilHandled(5);
  expect(app.handled('a')).toEqual(['1', '2', '3', '4', '5']);
});

test('repaired rows keep their places among dead letters, and a move back over them is refused', async () => {
  await using app = await VerifyProject.create('mysql', servers);
  await app.init();
  app.fail(1);
  const first = await park(app, 1);
  for (const id of [2, 4]) {
    await app.insert([id], 'a');
    expect((await app.command('offsets set now --yes')).code).toBe(0);
    await app.command('verify --repair --yes');
    await park(app, id + 1);
  }
  expect(await app.command(`offsets set ${first} --yes`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('lies before the repair') as string,
  });
  await park(app, 6);

  app.fail();
  await (await app.start()).deadLetters?.retry({ key: 'a' });
  await app.untilHandled(6);
  expect(app.handled('a')).toEqual(texts([1, 2, 3, 4, 5, 6]));
});
