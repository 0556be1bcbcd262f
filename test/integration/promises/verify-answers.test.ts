import { sourceKinds, waitUntil } from '@strandline/test-kit';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { range, SERIAL_IDS, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

/** A store that keeps no history, as a custom one may. */
const WITHOUT_HISTORY = `const withoutHistory = (options) => new Proxy(deadLetters(options), {
  has: (store, name) => name !== 'history' && name in store,
  get: (store, name) => name === 'history' ? undefined : (store[name]?.bind?.(store) ?? store[name]),
});`;

const doubtOf = (code: string): unknown => [expect.objectContaining({ code })];

describe.each(sourceKinds)('on %s, with the config that init writes', (kind) => {
  test('a gap in an outbox that deletes its rows is unknown until it is accepted', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    await app.deliver([1]);
    await app.insert([2, 3]);
    await app.sql('delete from outbox where id < 3');
    expect(await app.verify()).toMatchObject({ code: 0, verdict: 'complete' });
    await app.loseLog();

    expect(await app.command('verify --repair')).toMatchObject({
      code: 5,
      stdout: expect.stringContaining('verify --accept') as string,
    });
    await app.deliver([4]);
    expect(app.handled()).toEqual(['1', '3', '4']);
    expect(await app.verify()).toMatchObject({
      code: 5,
      verdict: 'unknown',
      doubts: doubtOf('deleted-rows'),
    });
    expect((await app.command('verify --accept')).code).toBe(0);
    expect(await app.verify()).toMatchObject({ code: 0, doubts: [] });
    expect((await app.command('replay --from earliest --dry-run')).stderr).toContain('REPLAY_INCOMPLETE');
  });

  test('a new row does not hide one that was deleted while the repair was planned', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    await app.deliver([1]);
    await app.insert([2, 3]);
    await app.loseLog();

    const onMissing = async () => {
      await app.sql('delete from outbox where id = 2');
      await app.insert([4]);
    };
    await (await app.define()).repair({ onMissing });
    await app.stop();
    await app.deliver([7]);
    expect(app.handled().toSorted()).toEqual(['1', '3', '4', '7']);
    expect(await app.verify()).toMatchObject({ verdict: 'unknown', doubts: doubtOf('deleted-rows') });
  });

  test('rows that waited in the log when the history began are repaired', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    app.edit('deadLetters: deadLetters(', 'deadLetters: withoutHistory(');
    app.edit('export default', `${WITHOUT_HISTORY}\nexport default`);
    await app.deliver([1]);
    await (await app.define()).control.pause();
    await app.stop();
    await app.insert(range(2, 9));
    app.edit('deadLetters: withoutHistory(', 'deadLetters: deadLetters(');
    await app.start();
    await waitUntil('the existing rows are recorded', async () => (await app.command('verify')).code === 0);
    await app.stop();
    await app.loseLog();

    expect(await app.verify()).toMatchObject({ preexisting: 1, ids: range(2, 9).map(String) });
  });

  test('a row with a reused id is missing after a gap, and its repair asks first', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    await app.deliver([1, 2]);
    await app.sql('truncate outbox');
    await app.insert([1], 'other');
    await app.insert([2]);
    await app.loseLog();

    expect(await app.verify()).toMatchObject({ ids: ['1'], changed: 1, doubts: [{ code: 'reused-ids' }] });
    expect((await app.command('verify --repair')).stderr).toContain('CLI_CONFIRMATION');
    // Row 2 is new too, and equals the recorded one.
    expect((await app.command('verify --repair --yes')).code).toBe(5);
    expect(app.handled('other')).toEqual(['1']);
    expect((await app.command('replay --from earliest --key k1 --dry-run')).stderr).toContain(
      'REPLAY_INCOMPLETE',
    );
  });

  test('updated rows stop an automatic repair, until the printed command has accepted them', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await app.init();
    app.edit('  async handle(event', "  onGap: 'repair',\n$&");
    await app.deliver([1, 2, 3]);
    await app.sql("update outbox set payload = '' where id = 1");
    await app.sql("update outbox set k = 'anonymous' where id = 2");
    await app.sql('update outbox set processed_at = now()');
    await app.insert([4]);
    await app.loseLog();

    await expect(app.start()).rejects.toThrow('automatic repair was refused');
    const { code, stdout } = await app.command('verify');
    expect([code, stdout]).toEqual([
      4,
      expect.stringContaining('run `strandline verify --accept-changed 2`'),
    ]);
    expect((await app.command('verify --accept-changed 1')).code).toBe(1);
    await app.command('verify --accept');
    expect(await app.verify()).toMatchObject({ ids: ['1', '2', '4'], changed: 2 });
    await app.command('verify --accept-changed 2');
    await app.start();
    await app.untilHandled(4);
    await app.stop();
    expect(app.handled().toSorted()).toEqual(['1', '2', '3', '4']);
    expect(await app.verify()).toMatchObject({ code: 0 });
  });

  test.each(kind === 'postgres' ? ['json', 'jsonb'] : ['json'])(
    'unchanged rows of %s need no operator',
    async (type) => {
      await using app = await VerifyProject.create(kind, servers, SERIAL_IDS.replace('text', type));
      await app.init();
      app.edit('  async handle(event', "  onGap: 'repair',\n$&");
      const payloads = [
        '{"zz":1,"a":{"é":"😀</"}}',
        '[1.0, 1.50, 1e2, 1e-7, 1e21, 0.1, -0.0]',
        '{"n": 18446744073709551615, "m": -9007199254740993}',
        ' "text" ',
        'null',
      ];
      await app.start();
      for (const [n, payload] of payloads.entries())
        await app.sql(`insert into outbox (id, k, payload) values (${String(n + 1)}, 'a', '${payload}')`);
      await app.untilHandled(payloads.length);
      await app.stop();
      await app.sql('update outbox set processed_at = now()');
      await app.sql("insert into outbox (id, k, payload) values (9, 'a', '{}')");
      await app.loseLog();
      await app.start();
      await app.untilHandled(9);
      expect(app.handled('a').join()).toBe('1,2,3,4,5,9');
    },
  );

  if (kind === 'postgres')
    test('a repair asks before it delivers a row after newer events of its key', async () => {
      await using app = await VerifyProject.create(kind, servers);
      await app.init();
      await app.deliver([1]);
      await app.insert([4]);
      await app.command('offsets set now --yes');
      await app.deliver([2]);
      expect(await app.verify()).toMatchObject({ ids: ['4'], risks: [] });
      await app.deliver([7]);

      await expect((await app.define()).repair()).rejects.toMatchObject({ code: 'VERIFY_CONFIRMATION' });
      expect(app.handled('k1')).toEqual(['1', '7']);
      expect((await app.command('verify --repair --yes')).code).toBe(0);
      expect(app.handled('k1')).toEqual(['1', '7', '4']);
    });
});

test('ids that start over below the history make a gap unknown', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.insert([1]);
  await app.init();
  await app.start();
  await app.stop();
  await app.sql("truncate outbox; insert into outbox (id, k, payload) values (1, 'a', 'new')");
  await app.loseLog();
  expect((await app.command('verify --repair --yes')).code).toBe(5);
  expect(app.handled()).toEqual(['1']);
});

test('a table that the pipeline has not started with is not called complete', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  await app.deliver([1]);
  app.edit("start: 'now',", "outboxes: { table: 'mistyped', id: 'id', key: 'k', payload: 'payload' },");
  expect(await app.command('verify')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('outboxes has changed') as string,
  });
});

test('an offset that was moved forward is a gap before any start', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  await app.deliver([1]);
  await app.insert([2]);
  await app.sql('delete from outbox');
  await app.command('offsets set now --yes');
  expect(await app.verify()).toMatchObject({ code: 5, doubts: doubtOf('deleted-rows') });
  await app.command('verify --accept');
  await app.deliver([3]);
  expect(await app.verify()).toMatchObject({ code: 0 });
});

test('rows whose ids have changed their type are unknown, and are not delivered again', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  await app.deliver([1, 2]);
  await app.sql('alter table outbox alter id type uuid using gen_random_uuid()');

  expect(await app.verify()).toMatchObject({
    code: 5,
    unknown: 2,
    missing: 0,
    doubts: doubtOf('changed-ids'),
  });
  expect((await app.command('verify --repair --yes')).code).toBe(5);
  expect((await app.command('verify --accept')).code).toBe(0);
  expect(await app.verify()).toMatchObject({ code: 0, preexisting: 2 });
  expect(app.handled()).toHaveLength(2);
});
