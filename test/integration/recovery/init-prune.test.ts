import type { Finding } from '@strandline/core';
import { databaseKinds, waitUntil } from '@strandline/test-kit';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { range, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const COLUMNS = `id bigint primary key, k varchar(20), payload text, inserted_at timestamp not null default '2020-01-01 00:00:00'`;

async function growth(app: VerifyProject): Promise<Finding | undefined> {
  const { code, stdout } = await app.command('doctor --json');
  expect(code, stdout).toBe(0);
  const { pipelines } = JSON.parse(stdout) as { pipelines: { findings: Finding[] }[] };
  return pipelines[0]?.findings.find(({ check }) => check.endsWith('-outbox-growth'));
}

/** The server's statistics lag behind its writes. */
async function untilGrowth(app: VerifyProject, found: RegExp): Promise<Finding> {
  // InnoDB saves the statistics of changed tables one at a time, ten seconds apart, and the SQL store's tables are in that queue too.
  if (!app.isPostgres) await app.sql('analyze table outbox');
  return waitUntil(`doctor finds ${found.source}`, async () => {
    const finding = await growth(app);
    return finding !== undefined && found.test(finding.found) ? finding : null;
  });
}

async function timeIndexes(app: VerifyProject): Promise<number> {
  const query = app.isPostgres
    ? "select 1 from pg_indexes where indexdef like '%(inserted_at)'"
    : "show index from outbox where column_name = 'inserted_at'";
  return (await app.sql(query)).length;
}

/** With payloads in the history, no replay needs the rows. */
async function expectPruned(app: VerifyProject): Promise<void> {
  app.edit('payloads: false', 'payloads: true');
  app.edit("prune: { keep: '", "prune: { every: 100, keep: '");
  await app.start();
  await app.sql("insert into outbox (id, k, payload, inserted_at) values (100, 'new', 'p', now())");
  await app.insert(range(101, 105));
  const left = (): Promise<unknown[]> => app.sql('select k from outbox where id >= 100');
  await app.untilHandled(...range(100, 105));
  await waitUntil('the old rows are deleted', async () => (await left()).length <= 1);
  expect(await left()).toEqual([{ k: 'new' }]);
}

describe.each(databaseKinds)('on %s', (kind) => {
  test('init --prune gives the role what pruning needs, and one index however often it runs', async () => {
    await using app = await VerifyProject.create(kind, servers, COLUMNS);
    await app.init('--prune', '36h');
    await app.init('--prune');
    expect(await timeIndexes(app)).toBe(1);
    expect(await growth(app)).toMatchObject({ result: 'pass' });
    await expectPruned(app);
  });

  test('without it nothing is granted, and doctor warns of the growth with a remedy that works', async () => {
    await using app = await VerifyProject.create(kind, servers, COLUMNS);
    await app.init();
    expect(await timeIndexes(app)).toBe(0);
    expect(await growth(app)).toMatchObject({ result: 'pass' });
    await app.deliver(range(1, 50));
    const { result, remedy } = await untilGrowth(app, /about \d+ rows, [\d.]+ KiB, and no sign/);
    expect([result, remedy]).toEqual(['warn', expect.stringContaining("prune: { keep: '7d' }")]);
    expect(remedy).toMatch(/If you rebuild.*pruning ends rebuilds/);

    app.edit('// prune:', 'prune:');
    expect(await growth(app)).toMatchObject({
      result: 'warn',
      found: expect.stringContaining('may not delete') as string,
    });
    await app.sql(/grant delete.*?;/.exec(remedy ?? '')?.[0] ?? '');
    expect(await growth(app)).toMatchObject({ result: 'pass' });
    await expectPruned(app);
  });

  test('doctor accepts a job that deletes the rows', async () => {
    await using app = await VerifyProject.create(kind, servers, COLUMNS);
    await app.init();
    await app.insert(range(1, 50));
    await app.sql('delete from outbox where id <= 20');
    expect(await untilGrowth(app, /rows get deleted/)).toMatchObject({ result: 'pass' });
  });
});

test('on Postgres, init --prune indexes each partition, and lifts row-level security for deletes', async () => {
  await using app = await VerifyProject.create('postgres', servers, COLUMNS);
  await app.init();
  await app.sql(`drop table outbox; create table outbox (${COLUMNS}) partition by hash (id);
    create table outbox_0 partition of outbox for values with (modulus 2, remainder 0);
    create table outbox_1 partition of outbox for values with (modulus 2, remainder 1);
    alter table outbox enable row level security; create policy reads on outbox for select using (true)`);
  await app.init('--prune');
  expect(await timeIndexes(app)).toBe(2);
  // The role exists already, so the policy is left to the user.
  const { remedy } = await untilGrowth(app, /may not delete/);
  await app.sql(remedy ?? '');
  await expectPruned(app);
});
