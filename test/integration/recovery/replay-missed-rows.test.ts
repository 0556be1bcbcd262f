import { startMariadb, startReplica, type MysqlReplica } from '@strandline/servers';
import { sourceKinds, waitUntil } from '@strandline/test-kit';
import { writeFileSync } from 'node:fs';
import type { ReplayOptions, ReplaySummary } from 'strandline';
import { afterAll, expect, test } from 'vitest';
import { InitProject } from '../shared/mysql-init-project.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { unstreamed } from '../shared/postgres-deployment.js';
import { insertOf, SERIAL_IDS, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

/** Commits a row that the log does not have, and of which no signal of the server tells. */
async function insertUnlogged(app: VerifyProject, id: number, key: string): Promise<void> {
  await using session = await app.session();
  for (const statement of app.isPostgres
    ? [unstreamed(insertOf([id], key))]
    : ['set sql_log_bin = 0', insertOf([id], key)])
    await session.query(statement);
}

test.each(sourceKinds)(
  'on %s, a row that was never delivered does not pass for an older one',
  async (kind) => {
    await using app = await VerifyProject.create(kind, servers);
    if (app.isPostgres)
      await app.sql(`drop table outbox; create table outbox (${SERIAL_IDS}) partition by list (id);
      create table rest partition of outbox default`);
    await app.insert([10], 'old');
    await app.init();
    app.edit(
      '  async handle(event',
      "  onReplayStart({ key = '*' }) { appendFileSync(FOLDER + 'handled', key + ' cleared\\n'); },\n$&",
    );
    await app.start();
    await app.insert([1, 2], 'order');
    await insertUnlogged(app, 3, 'order');
    await app.insert([4], 'order');
    await app.insert([11], 'old');
    await app.untilHandled(4, 11);

    writeFileSync(app.folder.file('keys.txt'), 'order\nold\n');
    for (const scope of ['--key order', '', '--keys-file keys.txt']) {
      const { code, stdout, stderr } = await app.command(`rebuild --yes ${scope}`.trim());
      expect(code, scope).not.toBe(0);
      expect(stdout + stderr).toMatch(/row 3 was\s+never\s+delivered/);
    }
    expect([app.handled('order'), app.handled('*')]).toEqual([['1', '2', '4'], []]);
    expect(app.handled('old')).toEqual(['11', 'cleared', '10', '11']);
    expect(await app.verify()).toMatchObject({ code: 4, ids: ['3'] });
  },
);

/** Delivers row 1 from a MariaDB primary, and then inserts row 2. */
async function replicate(app: InitProject, replica: MysqlReplica, omitsRow: boolean): Promise<void> {
  await app.sql('create table notes (id serial)');
  await app.deliver(1);
  await replica.catchUp();
  await app.sqlOn(replica, 'stop slave');
  const [inserted] = await app.sql("insert into outbox values (2, 'a', 'p')", 'select @@last_gtid as gtid');
  const gtid = String(inserted?.['gtid']);
  const [, server, sequence] = gtid.split('-');
  // As an administrator does who applies a transaction by hand, and logs another one under its GTID.
  if (omitsRow)
    await app.sqlOn(
      replica,
      ...['set sql_log_bin = 0', "insert into outbox values (2, 'a', 'p')", 'set sql_log_bin = 1'],
      ...[
        `set server_id = ${String(server)}, gtid_seq_no = ${String(sequence)}`,
        'insert into notes values ()',
        `set global gtid_slave_pos = '${gtid}'`,
      ],
    );
  await app.sqlOn(replica, 'start slave');
}

/** Delivers the rows 1 to 3 from the primary, and row 4 from its promoted replica. */
async function failOver(app: InitProject, replica: MysqlReplica, omitsRow: boolean): Promise<void> {
  await replicate(app, replica, omitsRow);
  await app.start();
  await app.insert(3);
  await app.delivered(1, 2, 3);
  await app.stop();
  await replica.catchUp();
  await replica.promote();
  app.server = app.primary = replica;
  await app.deliver(4);
}

async function replayed(
  app: InitProject,
  options: Partial<ReplayOptions> = {},
): Promise<{ ids: number[] } & Pick<ReplaySummary, 'complete' | 'omissions'>> {
  const { length } = app.ids;
  const pipeline = await app.define();
  const { complete, omissions } = await (await pipeline.replay({ from: 'earliest', ...options })).finished;
  return {
    ids: app.handled
      .splice(length)
      .map(({ id }) => Number(id))
      .sort((a, b) => a - b),
    complete,
    omissions,
  };
}

test.each([true, false])(
  "a replay of a new server's log is complete only if it has every event (one omitted: %s)",
  async (omitsRow) => {
    await using primary = await startMariadb({ origin: 'local', exclusive: true });
    await using replica = await startReplica(primary, { origin: 'local' });
    await using app = await InitProject.createWithHistory(primary);
    await failOver(app, replica, omitsRow);
    const whole = { ids: [1, 2, 3, 4], complete: true, omissions: [] };
    expect(await replayed(app)).toEqual(whole);

    app.edit(/retention: [^,}]*/, "retention: '1s'");
    const pipeline = await app.start();
    await waitUntil(
      'the history has expired',
      async () => (await pipeline.history?.ofKey('a'))?.events.length === 0,
    );
    await app.stop();
    expect(await replayed(app)).toEqual(
      omitsRow
        ? { ids: [1, 3, 4], complete: false, omissions: [expect.stringContaining('former server')] }
        : whole,
    );
    expect(await replayed(app, { fromTable: true })).toEqual(whole);

    // The check of version 0.4.0 could pass although the log omitted a row that nobody had read.
    const lists = `strandline_${app.name}.strandline_id_lists`;
    await app.sql(
      `insert into ${lists} select pipeline_hash, page, 'table mark', version, '{}' from ${lists} where list_name = 'origin'`,
      'set sql_log_bin = 0',
      "insert into outbox values (5, 'b', 'p')",
    );
    app.edit('handle(event', 'onReplayStart() {}, $&');
    const { incompleteKeys } = await (await (await app.define()).rebuild({ key: 'b' })).finished;
    expect(incompleteKeys).toEqual([
      { key: 'b', reason: expect.stringContaining('row 5 was never delivered') as string },
    ]);
  },
);

test("neither a rebuild of keys nor startFrom trusts a new server's log that no owner has checked", async () => {
  await using primary = await startMariadb({ origin: 'local', exclusive: true });
  await using replica = await startReplica(primary, { origin: 'local' });
  await using app = await InitProject.createWithHistory(primary);
  await replicate(app, replica, true);
  await app.insert(3);
  await replica.catchUp();
  await replica.promote();
  app.server = app.primary = replica;
  app.edit('handle(event', 'onReplayStart() {}, $&');
  await expect((await app.define()).rebuild({ key: 'a' })).rejects.toMatchObject({
    code: 'PIPELINE_LOG_INCOMPLETE',
  });

  const name = `${app.name}-outbox`;
  app.edit(`name: '${name}',`, `name: 'second', startFrom: { pipeline: '${name}', at: 'earliest' },`);
  const second = await app.start();
  expect(JSON.stringify(second.status())).toContain('PIPELINE_LOG_UNCHECKED');
  expect(app.ids).toEqual([1]);

  app.edit(/name: 'second'.*/, `name: '${name}',`);
  await app.start();
  await waitUntil('both pipelines have every row', () => app.ids.length === 6);
  expect(app.ids.toSorted((a, b) => a - b)).toEqual([1, 1, 2, 2, 3, 3]);
});
