import { startMariadb, startReplica } from '@strandline/servers';
import { sourceKinds, TcpProxy, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { afterAll, describe, expect, test } from 'vitest';
import { COUNTER_START } from '../../../packages/outbox/src/ddl.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

async function init(app: VerifyProject, ...flags: string[]): Promise<void> {
  await app.init(...flags);
  app.edit('  async handle(event', "  onGap: 'repair',\n  onReplayStart() {},\n$&");
}

/** An empty outbox with the standard one's counter. */
async function project(kind: DatabaseKind): Promise<VerifyProject> {
  const counter = kind === 'postgres' ? 'generated always as identity' : 'not null auto_increment unique';
  const columns = `id varchar(9) primary key, seq bigint ${counter}, k varchar(20), payload text`;
  const app = await VerifyProject.create(kind, servers, columns);
  if (!app.isPostgres) await app.sql(`alter table outbox auto_increment = ${String(COUNTER_START)}`);
  return app;
}

/** The first letter of an id is its key. */
async function insert(app: VerifyProject, ...ids: string[]): Promise<void> {
  const rows = ids.map((id) => `('${id}', '${id.charAt(0)}', 'p')`);
  await app.sql(`insert into outbox (id, k, payload) values ${rows.join()}`);
}

/** The held key keeps the offset in the snapshot. */
async function stopInSnapshot(app: VerifyProject, held: string, delivered: string | number): Promise<void> {
  expect((await app.command(`keys hold ${held}`)).code).toBe(0);
  await app.start();
  await app.untilHandled(delivered);
  await app.stop();
  expect(await app.isInSnapshot()).toBe(true);
}

describe.each(sourceKinds)('on %s, a log that is lost', (kind) => {
  test.each(['repaired', 'refused, if a row was inserted and deleted'])(
    'before the first event is %s',
    async (outcome) => {
      await using app = await project(kind);
      await init(app);
      await app.start();
      await app.stop();
      await app.sql('create table other (n integer)');
      if (outcome !== 'repaired') await insert(app, 'gone').then(() => app.sql('delete from outbox'));
      await app.loseLog();
      // On MySQL the remaining log has them all.
      if (!app.isPostgres) await insert(app, 'a2');

      const refusal = await app.start().then(() => null, String);
      expect(refusal).toEqual(outcome === 'repaired' ? null : expect.stringContaining('keeps its rows'));
      if (refusal !== null) return;
      await insert(app, 'b1');
      await app.untilHandled('b1', ...(app.isPostgres ? [] : ['a2']));
      expect(await app.verify()).toMatchObject({ code: 0 });
    },
  );

  test('during a start snapshot is followed by a new one', async () => {
    await using app = await project(kind);
    await insert(app, 'a3', 'b3', 'a2', 'b2');
    await init(app, '--start', 'snapshot');
    await stopInSnapshot(app, 'b', 'a2');
    await insert(app, 'a1', 'b1');
    await app.loseLog();
    expect((await app.command('keys release b')).code).toBe(0);

    await app.start();
    await insert(app, 'a0');
    await app.untilHandled('a0', 'b1');
    await waitUntil('it has left the snapshot', async () => !(await app.isInSnapshot()));
    await app.stop();
    expect([app.handled('a').slice(-4).join(), app.handled('b').join()]).toEqual(['a3,a2,a1,a0', 'b3,b2,b1']);
    expect(await app.verify()).toMatchObject({ code: 0 });
    const rebuilt = await app.command('rebuild --key b --yes');
    expect([rebuilt.code, app.handled('b').slice(3).join()], rebuilt.stderr).toEqual([0, 'b3,b2,b1']);
  });

  test.each([
    ['rows get deleted', [], /needs the missing rows to be in the table/],
    ['it has a filter', ['--snapshot-where', "payload = 'p'"], /snapshotWhere/],
  ])('during a start snapshot stops the pipeline if %s', async (_, flags, reason) => {
    await using app = await project(kind);
    await insert(app, 'a3', 'b3');
    await init(app, '--start', 'snapshot', ...flags);
    await stopInSnapshot(app, 'b', 'a3');
    await insert(app, 'a1');
    if (flags.length === 0) await app.sql("delete from outbox where k = 'a'");
    await app.loseLog();

    await expect(app.start()).rejects.toThrow(reason);
  });
});

test('a new server whose log cannot be checked during a start snapshot gets a new snapshot', async () => {
  await using primary = await startMariadb({ origin: 'local', exclusive: true });
  await using replica = await startReplica(primary, {
    origin: 'local',
    settings: { 'log-slave-updates': 'ON' },
  });
  await using address = await TcpProxy.start(primary.url);
  await using app = await VerifyProject.on(primary, address.url);
  await app.insert([1, 2, 4]);
  await init(app, '--start', 'snapshot');
  await stopInSnapshot(app, 'k2', 4);
  expect((await app.command('keys release k2')).code).toBe(0);
  await app.insert([5, 7]);
  await replica.catchUp();
  await primary.kill();
  await replica.promote();
  address.redirect(replica.url);

  await app.start();
  await app.untilHandled(5, 7);
  expect([app.handled('k1').slice(-3).join(), app.handled('k2').join()]).toEqual(['1,4,7', '2,5']);
});
