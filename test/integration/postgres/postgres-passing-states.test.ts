import { readdirSync, rmSync } from 'node:fs';
import { problemsOf } from '@strandline/pipeline';
import { TcpProxy, testDatabase, waitUntil } from '@strandline/test-kit';
import { deadLetters, postgres, type Pipeline } from 'strandline';
import { describe, expect, test } from 'vitest';
import { Cluster } from '../shared/postgres-cluster.js';
import { connect, Deployment, PLAIN, row, run } from '../shared/postgres-deployment.js';

const QUICK = { silenceTimeout: 4_000, reconnect: { initialDelay: 10, maxDelay: 100 } };

const problems = (pipeline: Pipeline): string[] =>
  problemsOf({ ...pipeline.status(), details: pipeline.details() }).map(
    ({ code, message }) => `${code} ${message}`,
  );

function errorResponse(code: string, message: string): Buffer {
  const body = Buffer.from(`E\0\0\0\0SERROR\0C${code}\0M${message}\0\0`);
  body.writeInt32BE(body.length - 1, 1);
  return body;
}

describe('an error on the stream', () => {
  test.each([
    ['55000', 'cannot use replication slot for logical decoding: it is being synchronized'],
    ['58P01', 'requested WAL segment 000000010000000000000001 has already been removed'],
    ['0A000', 'logical decoding cannot be used while in recovery'],
    ['ZZ001', 'the storage layer is restarting'],
  ])('is waited out and reported while the slot is intact: %s', async (code, message) => {
    using cluster = new Cluster();
    await using server = await cluster.start('primary');
    await using app = await Deployment.create(server);
    let isFailing = false;
    // Only a stream has CopyData messages.
    await using proxy = await TcpProxy.startPlain(app.options.url ?? '', (chunk) =>
      isFailing && chunk[0] === 0x64 ? errorResponse(code, message) : chunk,
    );
    await app.startWithRow({ ...QUICK, url: proxy.url });
    isFailing = true;
    await app.sql(row(2));
    await waitUntil('it is reported', () =>
      problems(app.pipeline).includes(
        'SOURCE_UNREACHABLE the source cannot be read (PG_STREAM); reconnecting',
      ),
    );
    isFailing = false;
    await app.sql(row(3));
    await app.delivers(1, 2, 3);
    await app.release();
  });

  test('is a lost slot if its WAL is gone, although the catalog does not show that', async () => {
    using cluster = new Cluster();
    await using server = await cluster.start('primary');
    await using app = await Deployment.create(server);
    await app.startWithRow(QUICK);
    await app.release();
    await app.sql(row(2), 'select pg_switch_wal()', row(3), 'checkpoint');
    const [oldest = ''] = readdirSync(cluster.path('primary', 'data', 'pg_wal')).sort();
    rmSync(cluster.path('primary', 'data', 'pg_wal', oldest));
    expect(await app.sql('select wal_status from pg_replication_slots')).toEqual([
      { wal_status: 'reserved' },
    ]);
    await app.start();
    await app.failure('PG_SLOT_LOST');
  });
});

test('a WAL sender that is at work is reported, and not taken for a dead one, however long it is silent', async () => {
  using cluster = new Cluster();
  await using server = await cluster.start('primary');
  await using app = await Deployment.create(
    server,
    `${PLAIN}; create table other (id int primary key, parent int references other)`,
  );
  await app.startWithRow({ ...QUICK, silenceTimeout: 2_000 });
  // The sender stalls in this transaction as it does in a large one: it has to read the triggers of the other table.
  await using writer = await connect(app.admin);
  await using locker = await connect(app.admin);
  await writer.query(`${row(2)}; commit; begin; insert into other values (1)`);
  await app.delivers(1, 2);
  await locker.query('begin; lock table pg_trigger');
  await writer.query(`${row(3)}; commit`);
  const blocked =
    "select from pg_stat_get_activity(null) where backend_type = 'walsender' and wait_event_type = 'Lock'";
  await waitUntil('the sender is stalled', async () => (await writer.query(blocked)).rowCount === 1);
  await waitUntil('it is reported', () =>
    /SOURCE_WITHHOLDING.*WAL sender/.test(problems(app.pipeline).join()),
  );
  await locker.query('select pg_sleep(3); commit');
  await app.delivers(1, 2, 3);
  expect(problems(app.pipeline)).toEqual([]);
  expect(app.pipeline.status().source?.reconnects).toBe(0);
});

test("with synchronous_standby_names = '*', only a real standby acknowledges commits", async () => {
  using cluster = new Cluster();
  await using primary = await cluster.start('primary');
  await using store = await testDatabase();
  await using app = await Deployment.create(primary, `${PLAIN}; create table other (id int)`);
  // On this server the checkpoint would wait for a standby too. Each start needs a store that is not closed.
  app.settings = {
    get deadLetters() {
      return deadLetters({ postgres: { url: store.url } });
    },
  };
  await primary.stop();
  cluster.copyAsStandby('primary', 'standby');
  await primary.start();
  await app.startWithRow({ ...QUICK, visibility: 'logged' });
  const signal = AbortSignal.timeout(60_000);
  await using tail = await postgres(app.options).reader({
    pipeline: app.name,
    from: 'now',
    signal,
    log: app.log,
  });
  const tailed: string[] = [];
  const following = (async () => {
    for await (const { events } of tail.read()) tailed.push(...events.map(({ id }) => id));
  })();

  // The checkpointer tells the other processes that commits must wait.
  await app.sql("alter system set synchronous_standby_names = '*'", 'select pg_reload_conf()', 'checkpoint');
  let acknowledged = 0;
  const commits = ['insert into other values (1)', row(2)].map((statement) =>
    app.sql(statement).then(() => (acknowledged += 1)),
  );
  await app.until("select from pg_stat_activity where wait_event = 'SyncRep' having count(*) = 2");
  await app.sql('set synchronous_commit = local', row(3));
  await app.delivers(1, 2, 3);
  await app.caughtUp();
  await waitUntil(
    'the missing standby is reported',
    () => problems(app.pipeline).join().includes('SOURCE_WITHHOLDING'),
    {
      deadlineMs: 30_000,
    },
  );
  expect([acknowledged, tailed]).toEqual([0, ['2', '3']]);
  expect(await app.sql('select distinct sync_state from pg_stat_replication')).toEqual([
    { sync_state: 'async' },
  ]);

  // Our WAL senders come first in the server's list, and would be preferred to this one.
  await using _ = await cluster.start('standby', { primary_conninfo: primary.url });
  await Promise.all(commits);
  await app.sql(row(4));
  await app.delivers(1, 2, 3, 4);
  const [{ lsn = '' } = {}] = await run(primary.url, 'select pg_current_wal_flush_lsn() as lsn');
  await app.until(
    `select from pg_replication_slots where slot_name = '$name' and confirmed_flush_lsn >= '${lsn}'`,
  );
  await waitUntil('no problem is left', () => problems(app.pipeline).length === 0);
  expect(app.pipeline.status().source?.reconnects).toBe(0);
  await tail.close();
  await following;
  await app.stop();
  await app.start();
  await app.sql(row(5));
  await app.delivers(1, 2, 3, 4, 5);
  await app.release();
}, 90_000);
