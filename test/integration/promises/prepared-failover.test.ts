import { startMariadb, startMysql, startReplica, withConnection } from '@strandline/servers';
import { TcpProxy, waitUntil } from '@strandline/test-kit';
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { Cluster } from '../shared/postgres-cluster.js';
import { run } from '../shared/postgres-deployment.js';
import { VerifyProject } from '../shared/verify-project.js';

interface Failover {
  /** Resolves when the standby could take over the running pipeline. */
  ready?(): Promise<unknown>;
  /** The standby gets everything so far, and nothing more. */
  cutStandby(): Promise<void>;
  promote(): Promise<void>;
}

/** Events of the keys `a` and `b` wait while the file `slow` has content. Each event adds a row to `effects`, in an inbox. */
async function withInbox(app: VerifyProject): Promise<void> {
  await app.init();
  const serial = app.isPostgres ? 'serial' : 'int auto_increment';
  await app.sql(`create table effects (n ${serial} primary key, k varchar(20), id int)`);
  await app.sql(
    app.isPostgres
      ? `grant all on effects, effects_n_seq to ${app.name}`
      : `grant all on ${app.name}.* to ${app.name}`,
  );
  if (app.isPostgres) await app.sql(`grant create on schema public to ${app.name}`);
  writeFileSync(app.folder.file('slow'), '');
  const driver = JSON.stringify(import.meta.resolve(app.isPostgres ? 'pg' : 'mysql2/promise'));
  const url = JSON.stringify(app.url);
  const pool = app.isPostgres
    ? `new driver.Pool({ connectionString: ${url}, allowExitOnIdle: true }).on('error', () => {}).on('connect', (c) => c.on('error', () => {}))`
    : `driver.createPool({ uri: ${url}, allowPublicKeyRetrieval: true })`;
  app.edit('import { PermanentError,', `import driver from ${driver};\nimport { inbox, PermanentError,`);
  app.edit(
    'export default',
    `const pool = ${pool};
const effect = inbox(pool, (tx, { key, id }) => tx.query(\`insert into effects (k, id) values ('\${key}', \${id})\`));
export default`,
  );
  app.edit(
    "if (readFileSync(FOLDER + 'fail'",
    `while (event.key < 'c' && readFileSync(FOLDER + 'slow', 'utf8') !== '') await new Promise((resolve) => setTimeout(resolve, 20));
    if (readFileSync(FOLDER + 'fail'`,
  );
  app.edit(
    "    appendFileSync(FOLDER + 'handled'",
    "    await effect(event, ctx);\n    appendFileSync(FOLDER + 'handled'",
  );
}

/** The standby has the events 1 and 2, but neither the dead letter of one, the effect of the other, nor a hold. */
async function loseOwnWrites(app: VerifyProject, failover: Failover): Promise<void> {
  const pipeline = await app.start();
  await failover.ready?.();
  writeFileSync(app.folder.file('slow'), 'yes');
  app.fail(1);
  await app.insert([1], 'a');
  await app.insert([2], 'b');
  await app.insert([3], 'c');
  await app.untilHandled(3);
  await failover.cutStandby();
  await pipeline.control.hold('d');
  writeFileSync(app.folder.file('slow'), '');
  await app.untilHandled(2);
  await waitUntil(
    'both are settled and saved',
    () => pipeline.status().parkedEvents > 0 && pipeline.status().unsaved === 0,
  );
  app.fail();
  await failover.promote();

  await app.insert([4], 'a');
  await app.insert([5], 'b');
  await app.insert([6], 'd');
  await app.insert([7], 'c');
  await app.untilHandled(4, 5, 7);
  const effects = await app.sql('select k, id from effects order by k, n');
  expect(effects.map(({ k, id }) => `${String(k)}${String(id)}`)).toEqual([
    'a1',
    'a4',
    'b2',
    'b5',
    'c3',
    'c7',
  ]);
  await pipeline.control.release('d');
  await app.untilHandled(6);
  expect(await app.verify()).toMatchObject({ code: 0, missing: 0 });
  await app.stop();
}

test('after a prepared Postgres failover, no dead letter, effect or hold is lost', async () => {
  using cluster = new Cluster();
  await using primary = await cluster.start('primary');
  await primary.stop();
  cluster.copyAsStandby('primary', 'standby');
  await primary.start();
  await run(
    primary.url,
    "select pg_create_physical_replication_slot('standby', true)",
    "alter system set synchronized_standby_slots = 'standby'",
    'select pg_reload_conf()',
  );
  await using standby = await cluster.start('standby', {
    primary_conninfo: primary.url,
    primary_slot_name: 'standby',
    hot_standby_feedback: 'on',
    sync_replication_slots: 'on',
  });
  await using address = await TcpProxy.start(primary.url);
  await using app = await VerifyProject.on(primary, address.url);
  await withInbox(app);
  const isSynced = async (): Promise<boolean> => {
    await run(primary.url, 'select pg_current_xact_id()', 'select pg_log_standby_snapshot()');
    // Wakes the synchronization worker, which sleeps for up to 30 s.
    await run(standby.url, 'select pg_reload_conf()');
    return (
      (await run(standby.url, 'select from pg_replication_slots where synced and not temporary')).length > 0
    );
  };

  await loseOwnWrites(app, {
    ready: () => waitUntil('the standby has the slot', isSynced, { deadlineMs: 60_000 }),
    cutStandby: () => standby.stop(),
    async promote() {
      await primary.stop('immediate');
      await standby.start();
      await run(standby.url, 'select pg_promote()');
      address.redirect(standby.url);
    },
  });
});

test.each(['mysql', 'mariadb'])(
  'after a %s failover, no dead letter, effect or hold is lost',
  async (kind) => {
    await using primary = await (kind === 'mysql' ? startMysql : startMariadb)({
      origin: 'local',
      exclusive: true,
    });
    const settings = kind === 'mariadb' ? { 'log-slave-updates': 'ON' } : {};
    await using replica = await startReplica(primary, { origin: 'local', settings });
    await using address = await TcpProxy.start(primary.url);
    await using app = await VerifyProject.on(primary, address.url);
    await withInbox(app);

    await loseOwnWrites(app, {
      async cutStandby() {
        await replica.catchUp();
        await withConnection(replica.url, (connection) => connection.query('stop replica io_thread'));
      },
      async promote() {
        await primary.kill();
        await replica.promote();
        address.redirect(replica.url);
      },
    });
  },
);
