import { databaseKinds, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from './own-mysql-servers.js';
import { insertOf, VerifyProject } from './verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const REST = 'k varchar(20) not null, payload text';

function columnsOf(kind: DatabaseKind, ids: 'serial' | 'uuid' | 'assigned'): string {
  const time =
    kind === 'postgres'
      ? 'created_at timestamptz not null default clock_timestamp()'
      : 'created_at datetime(6) not null default current_timestamp(6)';
  if (ids === 'assigned') return `id bigint primary key, ${REST}, ${time}`;
  if (ids === 'uuid') return `id varchar(36) primary key, ${REST}, ${time}`;
  return `id ${kind === 'postgres' ? 'bigserial' : 'bigint auto_increment'} primary key, ${REST}`;
}

/** With the generated config and role. */
async function project(kind: DatabaseKind, ids: 'serial' | 'uuid' | 'assigned'): Promise<VerifyProject> {
  const app = await VerifyProject.create(kind, servers, columnsOf(kind, ids));
  if (kind !== 'postgres') await app.sql("set global time_zone = '+00:00'");
  if (ids === 'uuid') await app.sql('create index by_time on outbox (created_at)');
  await app.init();
  app.edit('  history:', "  onGap: 'repair',\n  history:");
  app.captureLog();
  return app;
}

/** A row with its own key, whose id the server assigns if the table has a counter. */
function row(ids: 'serial' | 'uuid', key: string, createdAt?: string): string {
  const values = {
    k: key,
    payload: 'p',
    ...(ids === 'uuid' && { id: `id-${key}` }),
    ...(createdAt && { created_at: createdAt }),
  };
  return `insert into outbox (${Object.keys(values).join()}) values ('${Object.values(values).join("', '")}')`;
}

async function note(app: VerifyProject, name: string): Promise<string> {
  const [found] = await app.sql(
    `select data from ${app.table('id_lists')} where page = -1 and list_name = '${name}'`,
  );
  return (found?.['data'] as Buffer | undefined)?.toString() ?? '';
}

async function untilHandled(app: VerifyProject, ...keys: string[]): Promise<void> {
  await waitUntil(`${keys.join()} are handled`, () => keys.every((key) => app.handled(key).length > 0));
}

/** Delivers a row, and waits until the mark is at it. */
async function markAt(app: VerifyProject, ids: 'serial' | 'uuid', key: string): Promise<void> {
  await app.sql(row(ids, key));
  await untilHandled(app, key);
  const id = `"id":"${app.handled(key)[0] ?? ''}"`;
  await waitUntil('the mark has advanced', async () => (await note(app, 'table mark')).includes(id));
}

describe.each(databaseKinds)('a repair on %s', (kind) => {
  test.each(['serial', 'uuid'] as const)('reads only the rows above the mark, with %s ids', async (ids) => {
    await using app = await project(kind, ids);
    expect((await app.command('doctor')).stdout).toContain('a repair reads only the newest rows');
    await app.sql(row(ids, 'old'));
    await app.start();
    await markAt(app, ids, 'first');
    await app.stop();
    for (const key of ['a', 'b']) await app.sql(row(ids, key));
    await app.loseLog();

    await app.start();
    await untilHandled(app, 'a', 'b');
    expect(app.log.fieldsOf('repairing the gap')).toMatchObject({ rows: 2, isBounded: true });
    expect(await app.verify()).toMatchObject({ verdict: 'complete', preexisting: 1, delivered: 3 });
  });

  test.each(['serial', 'uuid'] as const)(
    'finds a row whose transaction was open for long, with %s ids',
    async (ids) => {
      await using app = await project(kind, ids);
      await app.start();
      await markAt(app, ids, 'first');
      // Another pipeline's mark is the clock: it has had as long as this one would need.
      await using other = await project('postgres', ids);
      await other.start();
      await using slow = await app.session();
      await slow.query('begin');
      await slow.query(row(ids, 'slow'));
      for (const key of ['a', 'b']) await app.sql(row(ids, key));
      await untilHandled(app, 'a', 'b');
      await markAt(other, ids, 'first');
      await app.stop();
      await slow.query('commit');
      await app.loseLog();

      await app.start();
      await untilHandled(app, 'slow');
      expect(app.log.fieldsOf('repairing the gap')).toMatchObject({ rows: 1, isBounded: true });
    },
  );

  test('reads everything once a row has arrived with an old time, and doctor says so', async () => {
    await using app = await project(kind, 'uuid');
    await app.start();
    await markAt(app, 'uuid', 'first');
    await app.sql(row('uuid', 'backdated', '2020-01-01 00:00:00'));
    await waitUntil('it has noticed', () => app.log.has('a row has arrived with an old value'));
    await app.stop();
    expect((await app.command('doctor')).stdout).toMatch(/row id-backdated .* older than its transaction/);
    await app.sql(row('uuid', 'missed', '2020-01-02 00:00:00'));
    await app.loseLog();

    await app.start();
    await untilHandled(app, 'missed');
    expect(app.log.fieldsOf('repairing the gap')).toMatchObject({ isBounded: false });
  });

  test('reads everything if the ids have started over in the gap', async () => {
    await using app = await project(kind, 'serial');
    await app.start();
    await markAt(app, 'serial', 'first');
    await app.stop();
    await app.sql(`truncate table outbox${app.isPostgres ? ' restart identity' : ''}`);
    for (const key of ['a', 'b']) await app.sql(row('serial', key));
    await app.loseLog();

    await expect(app.start()).rejects.toThrow(/The automatic repair was refused/);
    expect(app.log.fieldsOf('comparing the whole outbox')).toMatchObject({
      reason: expect.stringMatching(/gone or has changed/) as string,
    });
  });

  test('doctor names the index or the column that would avoid a scan, and its remedies work', async () => {
    await using app = await project(kind, 'assigned');
    const remedy = async (): Promise<string> => {
      const { pipelines } = JSON.parse((await app.command('doctor --json')).stdout) as {
        pipelines: { findings: { check: string; found: string; remedy: string | null }[] }[];
      };
      const { found, remedy: statement } =
        pipelines[0]?.findings.find(({ check }) => check === 'pipeline-repair-cost') ?? {};
      expect(found).toMatch(
        statement === null ? /only the newest rows/ : /reads all of .* about \d+ s at \d+ rows/,
      );
      return statement?.replace(/^At a quiet time.*?: /, '') ?? '';
    };
    expect(await remedy()).toMatch(/index.*created_at/);
    await app.sql(await remedy());
    expect(await remedy()).toBe('');
    await app.sql('alter table outbox drop column created_at');
    expect(await remedy()).toMatch(/add column insert_order/);
    await app.sql(await remedy());
    expect(await remedy()).toBe('');
  });

  describe('of ids that are taken in blocks', () => {
    async function lose(app: VerifyProject, delivered: number[], missed: number[]): Promise<void> {
      await app.start();
      await app.insert([1_000], 'other');
      for (const id of delivered) await app.sql(insertOf([id], 'k'));
      await app.untilHandled(1_000, ...delivered);
      await app.stop();
      for (const id of missed) await app.sql(insertOf([id], 'k'));
      await app.loseLog();
    }

    test.each([
      ['the history', [1, 51, 2], [52, 3, 53, 4]],
      ['a missing row', [1, 51], [2, 52, 3, 53]],
    ])('goes by the time if %s shows that the id is out of order', async (_, delivered, missed) => {
      await using app = await project(kind, 'assigned');
      await lose(app, delivered, missed);
      await app.start();
      await app.untilHandled(...missed);
      expect(app.handled('k').map(Number)).toEqual([...delivered, ...missed]);
    });

    test.each([
      ['the id and the time disagree', [1, 2], [3, 51, 4], false, /id and created_at disagree/],
      ['no other column is left', [1, 51], [2, 52], true, /Rows 51 and 2 .* but id sorts them the other way/],
      [
        'nothing has shown its order',
        [],
        [1, 2],
        true,
        /no delivered rows show that it follows commit order/,
      ],
    ])('stops if %s', async (_, delivered, missed, dropsTime, reason) => {
      await using app = await project(kind, 'assigned');
      if (dropsTime) await app.sql('alter table outbox drop column created_at');
      await lose(app, delivered, missed);
      await expect(app.start()).rejects.toThrow(reason);
      expect(app.handled('k')).toHaveLength(delivered.length);
    });
  });
});

test.each(['cache 20', 'increment 50'])('a sequence with %s gives no mark', async (setting) => {
  await using app = await project('postgres', 'serial');
  await app.sql(`alter sequence outbox_id_seq ${setting}`);
  expect((await app.command('doctor')).stdout).toMatch(/a repair reads all of public\.outbox/);
});

test('an explicit id ahead of its sequence gives no mark, and the remedies of doctor work', async () => {
  await using app = await project('postgres', 'serial');
  await using other = await project('postgres', 'serial');
  await app.start();
  await markAt(app, 'serial', 'first');
  await app.insert([900], 'imported');
  await untilHandled(app, 'imported');
  await app.stop();
  // A session marks its first events at once, and the other pipeline shows when that has had its time.
  await Promise.all([app.start(), other.start()]);
  await app.insert([901], 'imported');
  await markAt(other, 'serial', 'first');
  await app.stop();
  await app.sql(row('serial', 'missed'));
  await app.loseLog();
  await app.start();
  await untilHandled(app, 'missed');

  await app.sql(`revoke all on sequence outbox_id_seq from ${new URL(app.url).username}`);
  for (const remedy of [/grant select on sequence .*?;/, /select setval.*?;/])
    await app.sql(remedy.exec((await app.command('doctor')).stdout)?.[0] ?? expect.fail(remedy.source));
  expect((await app.command('doctor')).stdout).toContain('a repair reads only the newest rows');
});

test.each(['mysql', 'mariadb'] as const)(
  'on %s, the mark stays behind an insert that waits for a table',
  async (kind) => {
    await using app = await project(kind, 'uuid');
    await using other = await project('postgres', 'uuid');
    await app.sql("create table orders select 'slow' as k");
    await Promise.all([app.start(), other.start()]);
    await markAt(app, 'uuid', 'first');
    await using locker = await app.session();
    await locker.query('lock tables orders write');
    const slow = app.sql("insert into outbox (id, k, payload) select k, k, 'p' from orders");
    const waiting = "select 1 from information_schema.processlist where info like 'insert%from orders'";
    await waitUntil('it waits', async () => (await app.sql(waiting)).length > 0);
    for (const key of ['a', 'b']) await app.sql(row('uuid', key));
    await untilHandled(app, 'a', 'b');
    for (const key of ['first', 'second']) await markAt(other, 'uuid', key);
    await app.stop();
    await locker.query('unlock tables');
    await slow;
    await app.loseLog();

    await app.start();
    await untilHandled(app, 'slow');
    expect(app.log.fieldsOf('repairing the gap')).toMatchObject({ rows: 1, isBounded: true });
  },
);

test('a counter that disagrees with the creation time is followed, with a warning', async () => {
  await using app = await project('postgres', 'serial');
  await app.sql('alter table outbox add created_at timestamptz default now()');
  await app.start();
  await app.sql(row('serial', 'kept'));
  await untilHandled(app, 'kept');
  await app.stop();
  await using early = await app.session();
  await early.query('begin');
  await app.sql(row('serial', 'k'));
  await early.query(`${row('serial', 'k')}; commit`);
  await app.loseLog();

  await app.start();
  await app.untilHandled(2, 3);
  expect(app.handled('k')).toEqual(['2', '3']);
  expect(app.log.has('a repair follows the counter')).toBe(true);
});

test('a MySQL user that cannot see open transactions is told the grant', async () => {
  await using app = await project('mysql', 'serial');
  await app.sql(`revoke process on *.* from '${new URL(app.url).username}'@'%'`);
  const [, grant = ''] = /(grant process on .*?;)/.exec((await app.command('doctor')).stdout) ?? [];
  await app.sql(grant);
  expect((await app.command('doctor')).stdout).toContain('a repair reads only the newest rows');
});
