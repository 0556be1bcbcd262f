import {
  startMysql,
  startReplica,
  type MysqlReplica,
  type MysqlServer,
  type PostgresServer,
} from '@strandline/servers';
import { ormPackages, Cluster, runSql, TcpProxy, TestLog, waitUntil } from '@strandline/test-kit';
import { deadLetters, definePipeline, memoryOffsets, mysql, postgres, type Pipeline } from 'strandline';
import { beforeAll, describe, expect, test, vi } from 'vitest';
import { openApp, ormsOn, paymentsTable, type OrmApp } from './outbox-libraries/orm-apps.js';
import type { Orm } from './outbox-libraries/orm-sources.js';

const KEYS = ['a', 'b', 'c', 'd'];
const on = (server: { url: string }, pathname: string): string =>
  Object.assign(new URL(server.url), { pathname }).href;

/** A primary and two cascading replicas. */
interface Servers extends AsyncDisposable {
  readonly all: readonly (MysqlServer | PostgresServer)[];
  /** Resolves when this replica has every commit of the server before it. */
  catchUp(index: number): Promise<void>;
  /** It receives nothing more. */
  detach(index: number): Promise<void>;
  promote(index: number): Promise<void>;
}

async function mysqlServers(): Promise<Servers> {
  const first = await startMysql({
    origin: 'local',
    exclusive: true,
    settings: { 'max-connections': '500' },
  });
  const replicas: MysqlReplica[] = [];
  for (const _ of [1, 2])
    replicas.push(
      await startReplica(replicas.at(-1) ?? first, {
        origin: 'local',
        settings: { 'max-connections': '500' },
      }),
    );
  const all = [first, ...replicas];
  return {
    all,
    catchUp: async (index) => replicas[index - 1]?.catchUp(),
    detach: async (index) => {
      await runSql(all[index]?.url ?? '', 'stop replica');
    },
    promote: async (index) => replicas[index - 1]?.promote(),
    async [Symbol.asyncDispose]() {
      await Promise.all(all.map((server) => server[Symbol.asyncDispose]()));
    },
  };
}

async function postgresServers(): Promise<Servers> {
  const cluster = new Cluster();
  const settings = {
    max_connections: '300',
    max_wal_senders: '30',
    max_replication_slots: '30',
    wal_keep_size: '1GB',
  };
  const first = await cluster.start('0', settings);
  await first.stop();
  for (const name of ['1', '2']) cluster.copyAsStandby('0', name);
  await first.start();
  const all = [first];
  const urlOf = (index: number): string => all[index]?.url ?? '';
  for (const index of [1, 2])
    all.push(
      await cluster.start(String(index), {
        ...settings,
        primary_conninfo: urlOf(index - 1),
        wal_retrieve_retry_interval: '100ms',
      }),
    );
  let detached: PostgresServer | undefined;
  return {
    all,
    async catchUp(index) {
      const [end] = await runSql(urlOf(index - 1), 'select pg_current_wal_flush_lsn() as lsn');
      const replayed = `select where pg_last_wal_replay_lsn() >= '${String(end?.['lsn'])}'`;
      await waitUntil('it has caught up', async () => (await runSql(urlOf(index), replayed)).length > 0);
    },
    async detach(index) {
      detached = all[index];
      await detached?.stop();
    },
    async promote(index) {
      await detached?.start();
      await runSql(urlOf(index), 'select pg_promote()');
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(all.map((server) => server.stop('immediate')));
      await Promise.all(all.map((server) => server[Symbol.asyncDispose]()));
      cluster[Symbol.dispose]();
    },
  };
}

interface Service {
  /** `shared` is Prisma with `shareTransactions`. */
  readonly orm: Orm | 'shared';
  readonly app: OrmApp;
  readonly pipeline: Pipeline;
}

// Each ORM has a database and a pipeline with the guide's handler, and all meet each fault together. The tests run in order.
describe.each(['postgres', 'mysql'] as const)('%s: an inbox on each ORM', { timeout: 300_000 }, (kind) => {
  const services: Service[] = [];
  const log = new TestLog();
  let servers: Servers;
  /** The source and the SQL store have one, and the ORMs the other. */
  let [address, ormAddress] = [] as unknown as [TcpProxy, TcpProxy];
  let primary = 0;
  let written = 0;
  let failure: Error | null = null;

  const server = (index = primary): Servers['all'][number] =>
    servers.all[index] ?? expect.fail('No server is left.');
  const inEach = (statement: string, index = primary): Promise<Record<string, unknown>[][]> =>
    Promise.all(services.map(({ orm }) => runSql(on(server(index), orm), statement)));
  const until = (what: string, isDone: () => Promise<boolean> | boolean): Promise<unknown> =>
    waitUntil(what, () => (failure === null ? isDone() : Promise.reject(failure)), {
      deadlineMs: 120_000,
      everyMs: 100,
    });

  /** Commits the next amounts for every key. */
  async function write(amounts: number): Promise<void> {
    const rows = Array.from({ length: amounts }, () => (written += 1)).flatMap((cents) =>
      KEYS.map((key) => `('${key}', '{"cents": ${String(cents)}}')`),
    );
    await inEach(`insert into outbox (k, payload) values ${rows.join()}`);
  }

  /** Each key must have the amounts 1, 2, 3 and so on, and no event may have spent its only attempt. */
  async function expectExactRows(): Promise<void> {
    const isIdle = ({ pipeline }: Service): boolean => pipeline.status().unsettled === 0;
    const isApplied = async (): Promise<boolean> =>
      (await inEach(`select 1 from payments where cents = ${String(written)}`)).every(
        ({ length }) => length >= KEYS.length,
      );
    await until('the events are applied', async () => {
      expect(
        services.filter(({ pipeline }) => pipeline.status().parked > 0).map(({ orm }) => orm),
        JSON.stringify(log.lines.filter(({ level }) => level === 'error').slice(-3)),
      ).toEqual([]);
      return (await isApplied()) && services.every(isIdle);
    });
    const amounts = Array.from({ length: written }, (_, n) => n + 1);
    const expected = KEYS.flatMap((key) => amounts.map((cents) => ({ order_id: key, cents })));
    const found = await inEach('select order_id, cents from payments order by order_id, id');
    for (const [index, { orm }] of services.entries()) expect(found[index], orm).toEqual(expected);
  }

  function moveTo(index: number): void {
    primary = index;
    for (const one of [address, ormAddress]) one.redirect(server().url);
  }

  beforeAll(async () => {
    await ormPackages.install();
    servers = await (kind === 'postgres' ? postgresServers() : mysqlServers());
    return () => servers[Symbol.asyncDispose]();
  }, 900_000);

  beforeAll(async () => {
    [address, ormAddress] = [await TcpProxy.start(server().url), await TcpProxy.start(server().url)];
    const id = kind === 'postgres' ? 'bigserial' : 'bigint auto_increment';
    for (const orm of [...ormsOn(kind), 'shared' as const]) {
      const direct = await server().createDatabase(orm);
      await runSql(
        direct,
        paymentsTable(direct),
        `create table outbox (id ${id} primary key, k text, payload json)`,
      );
      const url = on(address, orm);
      const app = await openApp(orm === 'shared' ? 'prisma' : orm, on(ormAddress, orm), {
        connections: 4,
        example: orm,
      });
      const outbox = { table: 'outbox', id: 'id', key: 'k', payload: 'payload' };
      const pipeline = definePipeline({
        name: orm,
        log,
        source:
          kind === 'postgres'
            ? postgres({ url, outbox })
            : mysql({ url, outbox, firstStart: 'now', undecidedXa: 'ignore' }),
        offsets: memoryOffsets(),
        deadLetters: deadLetters(kind === 'postgres' ? { postgres: { url } } : { mysql: { url } }),
        history: { retention: '1d' },
        onGap: 'repair',
        retry: { attempts: 1 },
        parking: { schedule: null },
        handle: app.handle,
        onReplayStart: () => app.runAlone('delete from payments'),
      });
      await pipeline.start();
      pipeline.finished.catch((error: unknown) => (failure = error as Error));
      services.push({ orm, app, pipeline });
    }
    return async () => {
      await Promise.allSettled(services.map(({ pipeline }) => pipeline.stop()));
      await Promise.all(
        [...services.map(({ app }) => app), address, ormAddress].map((one) => one[Symbol.asyncDispose]()),
      );
    };
  }, 300_000);

  test('waits out an outage of its database, and spends no attempt', async () => {
    await write(5);
    await expectExactRows();
    ormAddress.cut();
    await write(5);
    await until('every inbox waits', () =>
      services.every(({ pipeline }) => pipeline.details().inboxUnavailable === true),
    );
    ormAddress.mend();
    await expectExactRows();
  });

  test('goes on after a restart of the database', async () => {
    await server().restart();
    await write(5);
    await expectExactRows();
  });

  test('applies each event once more in a rebuild', async () => {
    for (const { pipeline } of services) await (await pipeline.rebuild()).finished;
    await expectExactRows();
  });

  test('ends its connections to a former primary that is still writable', async () => {
    vi.spyOn(console, 'warn').mockReturnValue();
    // As after a change in DNS, the open connections stay where they are.
    await Promise.all(services.flatMap(({ app }) => [1, 2, 3].map(() => app.runAlone('select 1'))));
    const before = await inEach('select count(*) as n from payments');
    await servers.catchUp(1);
    await servers.promote(1);
    moveTo(1);
    await write(5);
    await expectExactRows();
    expect(await inEach('select count(*) as n from payments', 0)).toEqual(before);
  });

  test('applies the effects again that a failover has lost', async () => {
    ormAddress.cut();
    await write(5);
    await servers.catchUp(2);
    await servers.detach(2);
    ormAddress.mend();
    await expectExactRows();
    await server().kill();
    await servers.promote(2);
    expect((await inEach(`select 1 from payments where cents = ${String(written)}`, 2)).flat()).toEqual([]);
    moveTo(2);
    await write(5);
    await expectExactRows();
  });
});
