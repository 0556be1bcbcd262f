import { startMariadb, startReplica, withConnection } from '@strandline/servers';
import { sourceKinds, TcpProxy, waitUntil } from '@strandline/test-kit';
import type { Problem } from '@strandline/pipeline';
import type { Pipeline } from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { healthOf } from '../../../packages/admin/src/health/verdict.js';
import { lockName } from '../../../packages/mysql/src/connection/lock.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { Cluster, filler } from '../shared/postgres-cluster.js';
import { range, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

async function init(app: VerifyProject): Promise<void> {
  await app.init();
  app.edit('  history:', "  onGap: 'repair',\n  history:");
}

async function startWithOneRow(app: VerifyProject): Promise<Pipeline> {
  const pipeline = await app.start();
  await app.insert([1]);
  await app.untilHandled(1);
  return pipeline;
}

/** Returns the error message of a refused start, and checks that the start left no slot. */
async function refusal(app: VerifyProject): Promise<string> {
  const error = await app.start().then(
    () => expect.fail('The pipeline has started.'),
    (thrown: unknown) => thrown as Error,
  );
  expect(error).toMatchObject({ code: app.isPostgres ? 'PG_SLOT_MISSING' : 'MYSQL_PURGED' });
  if (app.isPostgres)
    expect(await app.sql('select from pg_replication_slots where database = current_database()')).toEqual([]);
  return error.message;
}

// mysql-failover-repair.test.ts repairs a purged binlog on MariaDB.
describe.each(sourceKinds)('on %s', (kind) => {
  test('processes that start together repair a gap once, and a second gap during that repair too', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await init(app);
    await app.deliver(range(1, 6));
    expect((await app.command('keys hold k0')).code).toBe(0);
    await app.insert(range(7, 12));
    await app.loseLog();

    {
      await using first = await app.define();
      await using second = await app.define();
      await Promise.all([first.start(), second.start()]);
      await app.untilHandled(7, 8, 10, 11);
      expect([first, second].map((one) => one.status().state).sort()).toEqual(['running', 'standby']);
      expect(first.totals().repairs + second.totals().repairs).toBe(1);
      expect(first.totals().repairedRows + second.totals().repairedRows).toBe(6);
      await app.insert(range(13, 15));
      await app.untilHandled(13, 14);
      const [standby, owner] = first.status().owned ? [second, first] : [first, second];
      await standby.stop();
      await owner.stop();
    }
    await app.insert(range(16, 18));
    await app.loseLog();
    const stopped = await app.command('status');
    expect(stopped.stdout).toContain("With onGap: 'repair' it repairs this gap");
    expect(stopped.stdout).not.toContain('verify --repair');

    const pipeline = await app.start();
    await app.untilHandled(16, 17);
    expect(pipeline.status()).toMatchObject({ repairs: 2, lastRepair: { rows: 6 } });
    const shown = await waitUntil('the owner has reported', async () => {
      const { stdout } = await app.command('status --verbose');
      return /repairs +2/.test(stdout) ? stdout : null;
    });
    expect(shown).toMatch(/repairs +2, the last at .*: 6 rows after (PG_SLOT_MISSING|MYSQL_PURGED)/);
    expect((await app.command('status --json')).stdout).toContain('GAP_REPAIRED');
    expect(app.handled('k0')).toEqual(['3', '6']);

    await pipeline.control.release('k0');
    await app.untilHandled(18);
    for (const key of [0, 1, 2])
      expect(app.handled(`k${String(key)}`).map(Number)).toEqual(range(1, 18).filter((id) => id % 3 === key));
    expect(await app.verify()).toMatchObject({ verdict: 'complete' });
  });

  // A hold is the same on every database.
  test.each(kind === 'postgres' ? ['held', 'parked'] : ['parked'])(
    'a %s key with more waiting rows than the window stops neither other keys nor the offset',
    async (state) => {
      await using app = await VerifyProject.create(kind, servers);
      await init(app);
      app.edit('  history:', '  window: { events: 200 },\n  history:');
      const first = await startWithOneRow(app);
      if (state === 'held') await first.control.hold('waits');
      else app.fail(2);
      await app.insert(range(2, 1_000), 'waits');
      await app.insert([1_001]);
      await app.untilHandled(1_001);
      await app.stop();
      await app.insert(range(1_002, 2_000), 'waits');
      await app.insert([2_001]);
      await app.loseLog();

      const pipeline = await app.start();
      // More than the history queues, so they arrive only if the offset is saved.
      await app.insert(range(2_002, 3_000));
      await app.untilHandled(...range(2_001, 3_000));
      expect(app.handled('waits')).toEqual([]);

      app.fail();
      await (state === 'held' ? pipeline.control.release('waits') : pipeline.retryAll());
      await app.untilHandled(2_000);
      expect(app.handled('waits').map(Number)).toEqual([...range(2, 1_000), ...range(1_002, 2_000)]);
      expect(await app.verify()).toMatchObject({ verdict: 'complete' });
    },
  );
});

describe('the rows of a waiting key that other keys have overtaken', () => {
  /** Rows 2 to 4 wait. The point that `mark` takes lies between rows 5 and 6 of another key, which are handled. */
  async function overtake<T>(app: VerifyProject, mark: () => Promise<T>, options = ''): Promise<T> {
    await init(app);
    app.edit('  history:', `${options}\n  history:`);
    await (await startWithOneRow(app)).control.hold('waits');
    await app.insert([2, 3, 4], 'waits');
    await app.insert([5], 'other');
    const marked = await mark();
    await app.insert([6], 'other');
    await app.untilHandled(5, 6);
    await app.stop();
    return marked;
  }

  async function expectWhole(app: VerifyProject): Promise<void> {
    await app.insert([7], 'waits');
    await app.untilHandled(7);
    expect(app.handled('waits')).toEqual(['2', '3', '4', '7']);
    expect(app.handled('other')).toEqual(['5', '6']);
    expect(await app.verify()).toMatchObject({ verdict: 'complete' });
  }

  test.each(['postgres', 'mariadb'] as const)(
    '%s: are repaired when the log begins after them',
    async (kind) => {
      await using app = await VerifyProject.create(kind, servers);
      const purge = await overtake(app, () => app.markLog());
      await purge();

      await (await app.start()).control.release('waits');
      await expectWhole(app);
    },
  );

  test('mysql: are repaired before those that have overflowed', async () => {
    await using app = await VerifyProject.create('mysql', servers);
    const purge = await overtake(app, () => app.markLog(), "maxPerKey: 1, overflow: 'park',");
    await purge();

    await (await app.start()).control.release('waits');
    await expectWhole(app);
  });

  test('are repaired when the offset was moved past them', async () => {
    await using app = await VerifyProject.create('postgres', servers);
    const [now] = await overtake(app, () => app.sql('select pg_current_wal_insert_lsn()::text as lsn'));
    expect((await app.command(`offsets set ${String(now?.['lsn'])}:0 --yes`)).code).toBe(0);
    expect((await app.command('keys release waits')).code).toBe(0);

    expect((await app.command('verify --repair --yes')).code).toBe(0);
    await app.start();
    await expectWhole(app);
  });
});

test('a repair that waits for an open transaction names it and its backend, and the remedy ends the wait', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await init(app);
  await app.deliver([1]);
  await app.insert([2]);
  await app.loseLog();
  await using other = await app.session();
  await other.query('begin');
  const [{ pid, xid } = {}] = await other.query(
    'select pg_backend_pid() as pid, pg_current_xact_id()::xid::text as xid',
  );
  await using pipeline = await app.define();
  const started = pipeline.start();

  const name = `the repair waits for open transaction ${String(xid)} of backend ${String(pid)}`;
  const { action } = await waitUntil('status names the transaction', async () => {
    const { stdout } = await app.command('status --json');
    const [report] = (JSON.parse(stdout) as { pipelines: { problemDetails: Problem[] }[] }).pipelines;
    return report?.problemDetails.find(({ code, message }) => code === 'REPAIRING' && message.includes(name));
  });
  expect(healthOf(pipeline.status(), pipeline.details()).reasons.join()).toContain(name);

  await app.sql(action.slice(action.indexOf('select ')));
  await started;
  await app.untilHandled(2);
  expect(pipeline.details().waitsFor).toBeUndefined();
});

test('a gap before a new snapshot does not keep a later one from being repaired', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await init(app);
  await app.deliver([1, 2]);
  await app.loseLog();
  await app.insert([3]);
  expect((await app.command('offsets reset --yes')).code).toBe(0);
  app.edit(/^ +start: '\w+'/m, "start: 'snapshot'");
  await app.deliver([4]);
  await app.loseLog();
  await app.insert([7]);

  await app.start();
  await app.untilHandled(3, 7);
  expect(await app.verify()).toMatchObject({ verdict: 'complete' });
});

test('a start notices a slot that was replaced after it was checked', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await app.init();
  await app.deliver([1]);
  await app.insert([2]);
  const { source, offsets, log, name } = await app.define();
  let loads = 0;
  const opening = source.open({
    pipeline: name,
    log,
    signal: new AbortController().signal,
    standby: () => undefined,
    claim: (seed) => offsets.claim(name, seed),
    load: async () => {
      // The second load follows the check of the slot.
      if ((loads += 1) === 2) {
        await app.loseLog();
        await app.sql(`select pg_create_logical_replication_slot('${app.slot}', 'pgoutput')`);
      }
      return offsets.load(name);
    },
  });
  await expect(opening.then((stream) => stream.close())).rejects.toMatchObject({ code: 'PG_SLOT_ADVANCED' });
});

/** @param check gets the owner, which has handled a row that the replica lacks, and waits for a server */
async function afterLostCommit(
  check: (
    app: VerifyProject,
    owner: Pipeline,
    failOver: () => Promise<void>,
    replicaUrl: string,
  ) => Promise<void>,
): Promise<void> {
  await using primary = await startMariadb({ origin: 'local', exclusive: true });
  await using replica = await startReplica(primary, {
    origin: 'local',
    settings: { 'log-slave-updates': 'ON' },
  });
  await using address = await TcpProxy.start(primary.url);
  await using app = await VerifyProject.on(primary, address.url);
  await init(app);
  await app.deliver([1]);
  await replica.catchUp();
  await withConnection(replica.url, (connection) => connection.query('stop replica io_thread'));
  const pipeline = await app.start();
  await app.insert([2]);
  await app.untilHandled(2);
  await waitUntil('it is saved', () => pipeline.status().settled === 1 && pipeline.status().unsaved === 0);

  await primary.kill();
  await waitUntil('it tries to open again', () => pipeline.status().notOpened !== null);
  const failOver = async () => {
    await replica.promote();
    address.redirect(replica.url);
  };
  await check(app, pipeline, failOver, replica.url);
}

test('a former owner that stands by before it stops at lost commits leaves no doubt of its own', () =>
  afterLostCommit(async (app, owner, failOver, replicaUrl) => {
    await withConnection(replicaUrl, async (other) => {
      await other.query('select get_lock(?, 0)', [lockName(`${app.name}.outbox`, owner.name)]);
      await failOver();
      await waitUntil('it stands by', () => owner.status().state === 'standby');
    });
    await expect(owner.finished).rejects.toThrow('no longer has them: 2.');
    await app.command('verify --repair --yes');
    // The next row would take the id 2, of which the history has no record.
    expect(await app.verify()).toMatchObject({ verdict: 'unknown', doubts: [{ code: 'reused-ids' }] });
  }));

test('a former owner reports lost commits that no offset shows', () =>
  afterLostCommit(async (app, _, failOver) => {
    app.loseOffset();
    await failOver();
    await app.insert([3]);
    await app.untilHandled(3);

    const { doubts } = await waitUntil('verify has a doubt', async () => {
      const report = await app.verify();
      return report.verdict === 'unknown' ? report : null;
    });
    expect(doubts).toMatchObject([{ code: 'lost-commits' }]);
    expect(doubts[0]?.problem).toContain('no longer has them: 2.');
  }));

describe('a gap stops the pipeline, and the error names the condition', () => {
  test.each<[string, (app: VerifyProject) => unknown, RegExp]>([
    [
      'rows get deleted',
      (app) => app.sql('delete from outbox where id = 2'),
      /refused\. It needs the missing rows to be in the table/,
    ],
    [
      'the ids have started over',
      async (app) => {
        await app.sql('truncate outbox');
        await app.insert([1, 2, 3], 'other');
      },
      /refused\. It needs the missing rows to be in the table/,
    ],
    [
      'an operator has skipped rows',
      async (app) => {
        await app.insert([4], 'skipped');
        expect((await app.command('offsets set now --yes')).code).toBe(0);
        await app.deliver([5]);
      },
      /refused\. The offset was moved past an earlier part of the log/,
    ],
  ])('when %s', async (_, change, condition) => {
    await using app = await VerifyProject.create('postgres', servers);
    await init(app);
    await app.deliver([1, 2, 3]);
    await change(app);
    await app.loseLog();
    await app.insert([10]);

    expect(await refusal(app)).toMatch(condition);
    expect(app.handled()).not.toContain('10');
  });

  test('when the slot must not be created, a missing row has no key, or there is no history', async () => {
    await using app = await VerifyProject.create('postgres', servers);
    await init(app);
    await app.deliver([1]);
    await app.loseLog();
    await app.insert([10]);

    app.edit('postgres({', 'postgres({ create: false,');
    expect(await refusal(app)).toMatch(/refused\. .*create is false/);
    app.edit(' create: false,', '');

    app.edit("onUndeliverable: 'park'", "onUndeliverable: 'stop'");
    await app.sql("insert into outbox (id, payload) values (20, 'p')");
    expect(await refusal(app)).toMatch(/refused\. 1 of the missing rows cannot be turned into events/);

    // As a user's own store, which need not support a history.
    app.edit(/deadLetters: (.*),\n/, 'deadLetters: Object.assign($1, { history: undefined }),\n');
    app.edit(/^ {2}history: .*\n/m, '');
    expect(await refusal(app)).toMatch(/refused\. .*keeps no history/);
    expect(app.handled()).toEqual(['1']);
  });

  test.each(['is down', 'holds a key'])('when rows age out while the pipeline %s', async (how) => {
    await using app = await VerifyProject.create('postgres', servers);
    await init(app);
    await app.deliver([1]);
    if (how === 'holds a key') {
      await (await app.start()).control.hold('k2');
      await app.insert([2, 3]);
      await app.untilHandled(3);
      await app.stop();
    } else await app.insert([2]);
    app.edit(/retention: [^,}]*/, 'retention: 1000');
    const written = Date.now();
    await app.loseLog();
    await app.insert([10]);
    await waitUntil('the retention has passed', () => Date.now() > written + 1_000);
    await app.sql('delete from outbox where id <= 2');

    expect(await refusal(app)).toMatch(/refused\. It needs the missing rows to be in the table/);
  });

  test('when no column gives the order', async () => {
    const columns = 'id uuid primary key default gen_random_uuid(), k text, payload text';
    await using app = await VerifyProject.create('postgres', servers, columns);
    await init(app);
    const insert = "insert into outbox (k, payload) values ('a', 'p'), ('a', 'p')";
    await app.start();
    await app.sql(insert);
    await waitUntil('both are handled', () => app.handled().length === 2);
    await app.stop();
    await app.loseLog();
    await app.sql(insert);

    expect(await refusal(app)).toMatch(
      /refused\. It needs confirmation\. Rows .* no column gives their order/,
    );
  });

  test('when a restored backup has grown past the offset', async () => {
    using cluster = new Cluster();
    await using server = await cluster.start('primary');
    await using app = await VerifyProject.on(server, server.url);
    await init(app);
    await app.deliver([1]);
    await server.stop();
    cluster.copy('primary', 'backup');
    cluster.removeSlot('backup', app.slot);
    await server.start();
    await app.deliver([2]);
    await server.stop();
    cluster.replaceData('primary', 'backup');
    await server.start();
    await app.sql(filler(512));
    await app.insert([3]);

    expect(await refusal(app)).toMatch(/refused\. It must know that no handled commit was lost/);
  });
});
