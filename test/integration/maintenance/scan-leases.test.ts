import { startMariadb, startMysql, startPostgres } from '@strandline/servers';
import { MysqlClient } from '@strandline/sql';
import { TcpProxy, waitUntil, watchFor } from '@strandline/test-kit';
import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { gate } from '../shared/inbox-database.js';
import { allIds, ScannedOutbox } from '../shared/scanned-outbox.js';

const STARTS = { postgres: startPostgres, mysql: startMysql, mariadb: startMariadb };

/** The shortest lease is five seconds. */
const QUICK = { silenceTimeout: 1_000 };
const LONGER_THAN_LEASE = 8_000;
/** Their ids fill the buffers of two sockets and a proxy several times. */
const ROWS = 100_000;
const ID_LENGTH = 300;

describe.each(['postgres', 'mysql', 'mariadb'] as const)('on %s', (kind) => {
  let server: { readonly url: string } & AsyncDisposable;
  beforeAll(async () => {
    server = await STARTS[kind]({ exclusive: true });
    return () => server[Symbol.asyncDispose]();
  });

  async function filled(rows: number): Promise<ScannedOutbox> {
    const outbox = await ScannedOutbox.on(server);
    const { project } = outbox;
    const type = `varchar(${String(ID_LENGTH)})`;
    await project.sql(`alter table outbox ${project.isPostgres ? 'alter id type' : 'modify id'} ${type}`);
    await project.sql(
      `insert into outbox (id, k, payload) with recursive d (n) as (select 0 union all select n + 1 from d where n < 399)
       select lpad(concat(a.n * 400 + b.n), ${String(ID_LENGTH)}, '0'), 'k', 'p' from d a, d b
       where a.n * 400 + b.n < ${String(rows)} order by a.n, b.n`,
    );
    return outbox;
  }

  /** Whether a migration would have to wait. */
  async function isLocked({ project }: ScannedOutbox): Promise<boolean> {
    await using session = await project.session();
    return await session
      .query(project.isPostgres ? 'begin; lock table outbox nowait' : 'set lock_wait_timeout = 1')
      .then(() => (project.isPostgres ? [] : session.query('lock tables outbox write')))
      .then(
        () => false,
        (error: unknown) =>
          /could not obtain lock|lock wait timeout/i.test(String(error)) || expect.fail(String(error)),
      );
  }

  const untilReleased = (outbox: ScannedOutbox): Promise<unknown> =>
    waitUntil('the table is free', async () => !(await isLocked(outbox)), { deadlineMs: 60_000 });

  test('the server ends a scan whose process has vanished', async () => {
    await using outbox = await filled(ROWS);
    await using proxy = await TcpProxy.start(outbox.project.url);
    const scan = (await outbox.reader({ ...QUICK, url: proxy.url })).scan('all');
    await scan[Symbol.asyncIterator]().next();
    proxy.freeze();
    proxy.freezeNewOnes();
    expect(await isLocked(outbox)).toBe(true);
    await untilReleased(outbox);
  });

  if (kind !== 'postgres')
    test("the server ends a pruner's trial whose process has frozen", async () => {
      await using outbox = await filled(2);
      const { project } = outbox;
      await project.sql("alter table outbox add written datetime not null default '2020-01-01'");
      await project.sql('create table disputes as select id from outbox limit 1');
      await project.sql('alter table disputes add foreign key (id) references outbox (id)');
      const [frozen, run] = [gate(), Reflect.get(MysqlClient.prototype, 'run')];
      const spy = vi.spyOn(MysqlClient.prototype, 'run').mockImplementation(function (
        this: MysqlClient,
        ...args
      ) {
        if (args[0] !== 'rollback') return run.apply(this, args);
        frozen.open();
        return new Promise(() => undefined);
      });
      onTestFinished(() => {
        spy.mockRestore();
      });
      const request = {
        ...outbox.request,
        keep: 1_000,
        createdAt: 'written',
        ignoreSlots: [],
        replicas: [],
        dryRun: false,
      };
      await using pruner =
        (await outbox.source({ ...QUICK, url: `${server.url}/${project.name}` }).pruner?.(request)) ??
        expect.fail('no pruner');
      void pruner.remove((await pruner.look(null, 2)).old);
      await frozen.promise;
      expect(await isLocked(outbox)).toBe(true);
      await untilReleased(outbox);
    });

  test('a scan with a slow consumer completes', async () => {
    await using outbox = await filled(ROWS);
    const scan = (await outbox.reader(QUICK)).scan('all');
    const pages = scan[Symbol.asyncIterator]();
    const first = await pages.next();
    await watchFor(
      LONGER_THAN_LEASE,
      'nothing is reported',
      () => !outbox.log.lines.some(({ level }) => level === 'warn'),
    );
    const ids = [...(first.value as string[]), ...(await allIds({ [Symbol.asyncIterator]: () => pages }))];
    expect([ids.length, new Set(ids).size]).toEqual([ROWS, ROWS]);
  });

  test('a start snapshot lasts while its handler is slow, and ends once its process has vanished', async () => {
    await using outbox = await filled(ROWS);
    await using proxy = await TcpProxy.start(outbox.project.url);
    const slow = gate();
    try {
      const pipeline = outbox.pipeline({ ...QUICK, url: proxy.url, start: 'snapshot' }, () => slow.promise);
      await pipeline.start();
      // Until then a fetch can outlast the short silenceTimeout, and the snapshot is opened again.
      await waitUntil('the window is full', () => pipeline.status().paused === 'window');
      await watchFor(LONGER_THAN_LEASE, 'the snapshot is open', () => isLocked(outbox));
      proxy.freeze();
      proxy.freezeNewOnes();
      await untilReleased(outbox);
    } finally {
      slow.open();
    }
  });
});
