import { databaseKinds, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { insertOf, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const REST = 'k varchar(20) not null, payload text';

function columnsOf(kind: DatabaseKind, ids: 'serial' | 'uuid'): string {
  const time =
    kind === 'postgres'
      ? 'created_at timestamptz not null default clock_timestamp()'
      : 'created_at datetime(6) not null default current_timestamp(6)';
  if (ids === 'uuid') return `id varchar(36) primary key, ${REST}, ${time}`;
  return `id ${kind === 'postgres' ? 'bigserial' : 'bigint auto_increment'} primary key, ${REST}`;
}

/** With the generated config and role. */
async function project(kind: DatabaseKind, ids: 'serial' | 'uuid'): Promise<VerifyProject> {
  const app = await VerifyProject.create(kind, servers, columnsOf(kind, ids));
  if (kind !== 'postgres') await app.sql("set global time_zone = '+00:00'");
  if (ids === 'uuid') await app.sql('create index by_time on outbox (created_at)');
  await app.init('--start', 'now');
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

async function untilHandled(app: VerifyProject, ...keys: string[]): Promise<void> {
  await waitUntil(`${keys.join()} are handled`, () => keys.every((key) => app.handled(key).length > 0));
}

async function repairCost(
  app: VerifyProject,
): Promise<{ result: string; found: string; remedy: string | null }> {
  const { pipelines } = JSON.parse((await app.command('doctor --json')).stdout) as {
    pipelines: { findings: { check: string; result: string; found: string; remedy: string | null }[] }[];
  };
  return (
    pipelines[0]?.findings.find(({ check }) => check === 'pipeline-repair-cost') ?? expect.fail('no check')
  );
}

const LATE_ROWS = {
  time: ['uuid', row('uuid', 'late', '2020-01-01 00:00:00')],
  id: ['serial', "insert into outbox (id, k, payload) values (-1, 'late', 'p')"],
} as const;

test.each([
  ['postgres', 'time'],
  ['postgres', 'id'],
  ['mysql', 'time'],
  ['mariadb', 'id'],
] as const)(
  'a repair on %s finds a new row with an old %s, although the column has a default',
  async (kind, value) => {
    const [ids, late] = LATE_ROWS[value];
    await using app = await project(kind, ids);
    await app.sql(row(ids, 'old'));
    await app.start();
    await app.sql(row(ids, 'first'));
    await untilHandled(app, 'first');
    await app.stop();
    for (const statement of [late, row(ids, 'next')]) await app.sql(statement);
    await app.loseLog();

    await app.start();
    await untilHandled(app, 'late', 'next');
    expect(app.log.fieldsOf('repairing the gap')).toMatchObject({ rows: 2, isBounded: false });
    // An event counts as delivered once its offset is saved.
    await app.stop();
    expect(await app.verify()).toMatchObject({ verdict: 'complete', preexisting: 1, delivered: 3 });
  },
);

describe.each(databaseKinds)('a repair on %s', (kind) => {
  // on-gap.test.ts has this case on Postgres.
  if (kind !== 'postgres')
    test('is refused if the ids have started over in the gap', async () => {
      await using app = await project(kind, 'serial');
      await app.start();
      await app.sql(row('serial', 'first'));
      await untilHandled(app, 'first');
      await app.stop();
      await app.sql(`truncate table outbox${app.isPostgres ? ' restart identity' : ''}`);
      for (const key of ['a', 'b']) await app.sql(row('serial', key));
      await app.loseLog();

      await expect(app.start()).rejects.toThrow(/The automatic repair was refused/);
    });

  test('has its time stated by doctor, whose remedy for an id without an index works', async () => {
    await using app = await project(kind, 'serial');
    await app.sql(
      `alter table outbox drop ${app.isPostgres ? 'constraint outbox_pkey' : 'primary key, modify id bigint not null'}`,
    );
    const { result, found, remedy } = await repairCost(app);
    expect([result, found]).toEqual(['warn', expect.stringContaining('no index finds a row by id')]);
    await app.sql(remedy ?? '');
    expect(await repairCost(app)).toMatchObject({
      result: 'pass',
      found: expect.stringMatching(
        app.isPostgres
          ? /whole outbox, which takes about 1 s at 0 rows.* not got to that yet$/
          : /whole outbox, which takes about 1 s at 0 rows.* prune/,
      ) as string,
    });
  });
});

describe('a repair of ids that are taken in blocks', () => {
  async function lose(
    app: VerifyProject,
    delivered: readonly number[],
    missed: readonly number[],
  ): Promise<void> {
    await app.start();
    await app.insert([1_000], 'other');
    for (const id of delivered) await app.sql(insertOf([id], 'k'));
    await app.untilHandled(1_000, ...delivered);
    await app.stop();
    for (const id of missed) await app.sql(insertOf([id], 'k'));
    await app.loseLog();
  }

  test.each([
    ['postgres', 'the history', [1, 51, 2], [52, 53]],
    ['mysql', 'the history', [1, 51, 2], [52, 53]],
    ['mariadb', 'a missing row', [1, 51], [2, 52]],
  ] as const)(
    'on %s stops if %s shows that the counter is out of order',
    async (kind, _, delivered, missed) => {
      await using app = await project(kind, 'serial');
      await lose(app, delivered, missed);
      await expect(app.start()).rejects.toThrow(/Rows 51 and 2 .* but id sorts them the other way/);
      expect(app.handled('k')).toHaveLength(delivered.length);
    },
  );
});

test('doctor warns of the time that a large table takes, and names the remedies', async () => {
  await using app = await project('postgres', 'serial');
  await app.sql("update pg_class set reltuples = 2e6 where oid = 'outbox'::regclass");
  expect(await repairCost(app)).toMatchObject({
    result: 'warn',
    found: expect.stringContaining('about 200 s at 2000000 rows') as string,
    remedy: expect.stringContaining('It checks the rows beforehand') as string,
  });
  app.edit('  history:', '  prune: { keep: 0 },\n  history:');
  expect((await repairCost(app)).remedy).toMatch(/prune.* synchronized/);
});

test('a counter that disagrees with the creation time is followed', async () => {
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
});
