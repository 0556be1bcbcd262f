import { startReplica, type MysqlServer } from '@strandline/servers';
import { TcpProxy } from '@strandline/test-kit';
import { deadLetters } from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { bothKinds } from '../shared/mysql-follower.js';
import { InitProject } from '../shared/mysql-init-project.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { Cluster } from '../shared/postgres-cluster.js';
import { Deployment, row } from '../shared/postgres-deployment.js';

const primaries = new OwnMysqlServers();
afterAll(() => primaries[Symbol.asyncDispose]());

const ON_REPLICA = 'a server that replicates from another one';

describe.each(bothKinds)('the reader of a replica of %s', (kind) => {
  /** Whether the server has logged a transaction that it did not get from its primary. */
  async function hasOwnWrites(app: InitProject, server: MysqlServer): Promise<boolean> {
    const query =
      kind === 'mysql'
        ? 'select 1 from dual where locate(@@server_uuid, @@gtid_executed)'
        : "select 1 from dual where locate(concat('-', @@server_id, '-'), @@gtid_binlog_state)";
    return (await app.sqlOn(server, query)).length > 0;
  }

  test('stops without deadLetters, and loses nothing once they name the primary', async () => {
    const primary = await primaries.fresh(kind);
    await using replica = await startReplica(primary, { origin: 'local' });
    await using app = await InitProject.create(primary);
    const refused = async (): Promise<void> => {
      await replica.catchUp();
      [app.server, app.port] = [primary, replica.port];
      await app.start();
      expect((await app.failure('LETTERS_UNAVAILABLE')).remedy).toContain(
        `deadLetters, with the options { mysql: { url }, schema: 'strandline_${app.name}' }`,
      );
      [app.server, app.port] = [replica, null];
    };
    await refused();
    await app.deliver(1);
    await app.insert(2);
    await refused();

    await app.start();
    await app.insert(3);
    await app.delivered(1, 2, 3);
    expect(await (await app.define()).verify()).toMatchObject({ verdict: 'complete', delivered: 3 });
    expect([app.log.has(ON_REPLICA), app.log.has('cannot be recorded')]).toEqual([false, false]);
    expect(await hasOwnWrites(app, replica)).toBe(false);
  });

  test('without a set-up begins as the error says, and warns only if it writes to a writable one', async () => {
    const primary = await primaries.fresh(kind);
    await using replica = await startReplica(primary, { origin: 'local' });
    await using app = await InitProject.create(primary);
    await app.loseStore();
    await replica.catchUp();
    app.server = replica;
    await app.start();
    const error = await app.failure('MYSQL_OFFSET_MISSING');
    await app.sqlOn(replica, 'set global read_only = OFF');
    await app.follow(error, 'set');
    await app.insert(1);
    await app.delivered(1);
    await app.stop();
    expect([app.log.has(ON_REPLICA), await hasOwnWrites(app, replica)]).toEqual([false, false]);

    await replica.catchUp();
    // In strict mode, the store's writes would stop the replication.
    if (kind === 'mariadb') await app.sqlOn(replica, 'set global gtid_strict_mode = OFF');
    [app.server, app.port] = [primary, replica.port];
    await app.deliver(2);
    expect(app.log.fieldsOf(ON_REPLICA)).toMatchObject({
      remedy: expect.stringContaining('deadLetters') as string,
    });
    expect(await hasOwnWrites(app, replica)).toBe(true);
  });
});

test('a Postgres standby cannot be read, and the primary then continues', async () => {
  using cluster = new Cluster();
  await using primary = await cluster.start('primary');
  await using app = await Deployment.create(primary);
  await app.startWithRow();
  await app.stop();
  await app.sql(row(2));
  await using address = await TcpProxy.start(primary.url);
  await app.recordAddress(address.url);
  await primary.stop();
  cluster.copyAsStandby('primary', 'standby');
  await primary.start();
  await using standby = await cluster.start('standby');
  address.redirect(standby.url);
  const { url = '' } = app.options;

  await app.start({ url: url.replace(new URL(primary.url).host, new URL(address.url).host) });
  expect((await app.failure('LETTERS_UNAVAILABLE')).remedy).toMatch(
    /^Check that the address leads to a writable primary\. A/,
  );
  app.settings = { deadLetters: deadLetters({ postgres: { url }, schema: 'strandline' }) };
  await app.start();
  expect((await app.failure('PG_READ_ONLY')).remedy).toMatch(/^Connect to the primary/);
  app.settings = {};
  await app.start({ url });
  await app.delivers(1, 2);
});
