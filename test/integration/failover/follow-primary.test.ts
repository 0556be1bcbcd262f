import type { DeadLetterStore, Offset, OutboxEvent, Source } from '@strandline/core';
import { problemsOf } from '@strandline/pipeline';
import { startMariadb, startMysql, startReplica, withConnection } from '@strandline/servers';
import { offsetName, TcpProxy, testDatabase, TestLog, waitUntil } from '@strandline/test-kit';
import mysql2, { type RowDataPacket } from 'mysql2/promise';
import pg from 'pg';
import {
  deadLetters,
  definePipeline,
  inbox,
  memoryOffsets,
  mysql,
  postgres,
  type Handler,
  type Pipeline,
} from 'strandline';
import { expect, test } from 'vitest';
import { Cluster } from '../shared/postgres-cluster.js';
import { run } from '../shared/postgres-deployment.js';

const OUTBOX = { table: 'outbox', id: 'id', key: 'k' };
const TABLES = ['create table outbox (id int primary key, k text)', 'create table effects (id int)'];
const insert = (id: number): string => `insert into outbox values (${String(id)}, 'k')`;
const inShop = (url: string): string => Object.assign(new URL(url), { pathname: 'shop' }).href;

const sourceAt = (url: string): Source =>
  url.startsWith('postgres')
    ? postgres({ url, outbox: OUTBOX, slot: `strandline_${url.split('/').at(-1) ?? ''}` })
    : mysql({ url, outbox: OUTBOX, start: 'now', undecidedXa: 'ignore' });
const storeAt = (url: string): DeadLetterStore =>
  deadLetters(url.startsWith('postgres') ? { postgres: { url } } : { mysql: { url } });

async function query(url: string, ...statements: string[]): Promise<Record<string, unknown>[]> {
  if (url.startsWith('postgres')) return run(url, ...statements);
  return withConnection(url, async (connection) => {
    let rows: RowDataPacket[] = [];
    for (const statement of statements) [rows] = await connection.query<RowDataPacket[]>(statement);
    return rows;
  });
}

/** The processes of one pipeline. Their source, SQL store and inbox share an address by default. */
class Service implements AsyncDisposable {
  readonly processes: Pipeline[] = [];
  readonly log = new TestLog();
  readonly #storage = new Map<string, Offset>();
  readonly #pools: { end(): Promise<void> }[] = [];
  #failure: Error | null = null;

  /** @param poolUrl for the inbox, because pg takes no list of hosts */
  constructor(
    readonly name: string,
    readonly url: string,
    readonly poolUrl = url,
    readonly storeUrl = url,
  ) {}

  async start(writes = true): Promise<Pipeline> {
    const { name, url, log } = this;
    const pipeline = definePipeline({
      name,
      log,
      source: sourceAt(url),
      offsets: memoryOffsets({ storage: this.#storage }),
      retry: { attempts: 1 },
      parking: { schedule: null },
      deadLetters: storeAt(this.storeUrl),
      handle: writes ? await this.#inbox() : () => undefined,
    });
    await pipeline.start();
    pipeline.finished.catch((error: unknown) => (this.#failure = error as Error));
    this.processes.push(pipeline);
    return pipeline;
  }

  get problems(): string[] {
    return this.processes.flatMap((pipeline) =>
      problemsOf({ ...pipeline.status(), details: pipeline.details() }).map(({ code }) => code),
    );
  }

  get sessionsLost(): number {
    return this.processes.reduce((sum, pipeline) => sum + pipeline.totals().ownershipsLost, 0);
  }

  until(what: string, isDone: () => Promise<boolean> | boolean): Promise<unknown> {
    const check = (): Promise<boolean> | boolean => {
      if (this.#failure !== null) throw this.#failure;
      return isDone();
    };
    return waitUntil(what, check, { deadlineMs: 60_000 });
  }

  /** Waits until a server has exactly these effects, and the checkpoint that the offset names. */
  async applied(url: string, ...ids: number[]): Promise<void> {
    const effects = async (): Promise<unknown[]> =>
      (await query(url, 'select id from effects order by id')).map(({ id }) => id);
    await this.until(`${ids.join()} are applied`, async () => (await effects()).length >= ids.length);
    expect(await effects()).toEqual(ids);
    const store = storeAt(url);
    await using _ = { [Symbol.asyncDispose]: () => store.close() };
    await this.until('the checkpoint is on that server', async () => {
      const saved = this.#storage.get(offsetName(this.#storage.keys(), this.name));
      const owner = await store.checkpoints?.load(this.name);
      return owner?.epoch === saved?.epoch && this.processes.every((one) => one.status().unsettled === 0);
    });
  }

  async stop(): Promise<void> {
    await Promise.all(this.processes.splice(0).map((pipeline) => pipeline.stop()));
    for (const pool of this.#pools.splice(0)) await pool.end();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Its pool already has a connection, as one that the application shares does. */
  async #inbox(): Promise<Handler> {
    const effect = ({ id }: OutboxEvent): string => `insert into effects values (${id})`;
    if (this.url.startsWith('postgres')) {
      const pool = new pg.Pool({ connectionString: this.poolUrl, idleTimeoutMillis: 0 });
      this.#pools.push(pool);
      await pool.query('select 1');
      return inbox(pool, (tx, event) => tx.query(effect(event)));
    }
    const pool = mysql2.createPool({ uri: this.poolUrl, allowPublicKeyRetrieval: true });
    this.#pools.push(pool);
    await pool.query('select 1');
    return inbox(pool, (tx, event) => tx.query(effect(event)));
  }
}

/** Resolves when a reader without ownership, as that of `tail`, has seen a row. */
async function tailUntil(
  url: string,
  pipeline: string,
  id: string,
  staysOnServer = false,
): Promise<{ seen: Promise<void> }> {
  const signal = AbortSignal.timeout(60_000);
  const reader = await sourceAt(url).reader({ pipeline, from: 'now', signal, log: new TestLog() });
  const read = async (): Promise<void> => {
    for await (const { events } of reader.read({ staysOnServer }))
      if (events.some((event) => event.id === id)) return;
    throw new Error(`The reader did not see row ${id}.`);
  };
  const seen = read();
  seen.catch(() => undefined);
  return { seen };
}

test.each([
  ['mariadb', 'read-only', startMariadb],
  ['mysql', 'writable', startMysql],
])(
  '%s: every connection follows the address while the old primary stays up and %s',
  async (_, old, start) => {
    await using primary = await start({ origin: 'local', exclusive: true });
    await using replica = await startReplica(primary, { origin: 'local' });
    const [before, after] = [await primary.createDatabase('shop'), inShop(replica.url)];
    // A superuser could write to a read-only server.
    await query(before, ...TABLES, "create user app identified by 'app'", 'grant all on shop.* to app');
    await query(before, 'grant replication slave, replication client on *.* to app');
    if (start === startMariadb) await query(before, 'grant replica monitor on *.* to app');
    const asApp = (url: string): string =>
      Object.assign(new URL(url), { username: 'app', password: 'app' }).href;
    await using address = await TcpProxy.start(asApp(before));
    await replica.catchUp();
    await using elsewhere = await testDatabase();
    await using onReplica = new Service('reports', asApp(after), '', elsewhere.url);
    await onReplica.start(false);
    await using service = new Service('orders', address.url);
    await service.start();
    await service.start();
    await query(before, insert(1));
    await service.applied(before, 1);
    // A reader stops if it has read what the old primary wrote after the promotion.
    const tail = old === 'read-only' ? await tailUntil(address.url, 'orders', '2') : null;
    const bounded = old === 'read-only' ? await tailUntil(address.url, 'orders', 'lost', true) : null;

    if (old === 'read-only') {
      await query(before, 'set global read_only = on');
      await service.until('the demotion is reported', () => service.problems.includes('SOURCE_READ_ONLY'));
      expect(onReplica.problems).toEqual([]);
    }
    await replica.catchUp();
    await replica.promote();
    address.redirect(after);
    await query(after, insert(2));

    await service.applied(after, 1, 2);
    await tail?.seen;
    if (bounded !== null)
      await expect(bounded.seen).rejects.toMatchObject({ code: 'MYSQL_UNREACHABLE', transient: true });
    await service.until('no problem is left', () => service.problems.length === 0);
    const locks = "select id from information_schema.processlist where info like 'select get_lock%'";
    await service.until(
      'the standby waits on the new primary',
      async () => (await query(after, locks)).length > 0,
    );
    expect(service.processes.filter((pipeline) => pipeline.status().owned)).toHaveLength(1);
    expect(onReplica.sessionsLost).toBe(0);
  },
  120_000,
);

test('postgres: every connection follows an address or a list of hosts while the old primary stays up', async () => {
  using cluster = new Cluster();
  await using primary = await cluster.start('primary', { max_wal_senders: '20' });
  const names = ['moved', 'listed', 'fenced'];
  for (const name of names) await query(await primary.createDatabase(name), ...TABLES);
  const on = (server: { url: string }, pathname: string): string =>
    Object.assign(new URL(server.url), { pathname }).href;
  // A copy of the files has the slots, as a synchronized standby does.
  for (const name of names) {
    await query(
      on(primary, name),
      `create publication strandline_${name} for table outbox with (publish = 'insert')`,
      `select pg_create_logical_replication_slot('strandline_${name}', 'pgoutput')`,
    );
  }
  await primary.stop();
  cluster.copyAsStandby('primary', 'standby');
  await primary.start();
  await using standby = await cluster.start('standby', {
    max_wal_senders: '20',
    primary_conninfo: primary.url,
    hot_standby_feedback: 'on',
  });
  await using address = await TcpProxy.start(primary.url);
  const [one, two] = [new URL(primary.url).host, new URL(standby.url).host];
  await using moved = new Service('moved', on(address, 'moved'));
  await using listed = new Service(
    'listed',
    on(primary, 'listed').replace(one, `${one},${two}`),
    on(address, 'listed'),
  );
  await using fenced = new Service('fenced', on(primary, 'fenced'));
  await fenced.start();
  for (const service of [moved, listed]) {
    await service.start();
    await service.start();
    await query(on(primary, service.name), insert(1));
    await service.applied(on(primary, service.name), 1);
  }
  const tail = await tailUntil(moved.url, 'moved', '2');
  const bounded = await tailUntil(moved.url, 'moved', 'lost', true);
  expect(fenced.problems).toEqual([]);

  await query(primary.url, 'alter database fenced set default_transaction_read_only = on');
  const [end] = await run(primary.url, 'select pg_current_wal_flush_lsn() as lsn');
  const replayed = `select where pg_last_wal_replay_lsn() >= '${end?.['lsn'] ?? ''}'`;
  await waitUntil('the standby has caught up', async () => (await run(standby.url, replayed)).length > 0);
  address.redirect(standby.url);
  await query(standby.url, 'select pg_promote()');
  for (const service of [moved, listed]) await query(on(standby, service.name), insert(2));

  for (const service of [moved, listed]) {
    await service.applied(on(standby, service.name), 1, 2);
    await service.until('no problem is left', () => service.problems.length === 0);
    expect(service.processes.filter((pipeline) => pipeline.status().owned)).toHaveLength(1);
  }
  // It stops if it has read what the old primary wrote after the promotion.
  await tail.seen.catch((error: unknown) => {
    expect(String(error)).toContain('A failover discarded the log');
  });
  await expect(bounded.seen).rejects.toThrow(/the server has changed|A failover discarded the log/);
  await fenced.until('the fence is reported', () => fenced.problems.includes('SOURCE_READ_ONLY'));
  // A new connection of its SQL store is read-only by default, and still writes the status report.
  await run(
    primary.url,
    "select pg_terminate_backend(pid) from pg_stat_activity where datname = 'fenced' and application_name = 'strandline dead-letters'",
  );
  const reports = (): Promise<string> =>
    run(on(primary, 'fenced'), 'select * from strandline_instances').then((rows) => JSON.stringify(rows));
  const before = await reports();
  // Without a change to report, this wait could take half of the time that the test has.
  await fenced.processes[0]?.control.pause();
  await fenced.until('the report is renewed', async () => (await reports()) !== before);
  expect(await reports()).toContain(String.raw`\"readOnly\":true`);
  expect(
    await run(primary.url, 'select slot_name from pg_replication_slots where active and not temporary'),
  ).toEqual([{ slot_name: 'strandline_fenced' }]);
}, 120_000);

test('postgres: the SQL store and the inbox wait while their addresses lead to a standby that lags, or nowhere', async () => {
  using cluster = new Cluster();
  await using primary = await cluster.start('primary');
  const url = await primary.createDatabase('shop');
  await query(
    url,
    ...TABLES,
    "create role effects login password 'secret'",
    'grant create on schema public to effects',
    'grant insert on effects to effects',
  );
  await using store = await TcpProxy.start(url);
  await using pool = await TcpProxy.start(
    Object.assign(new URL(url), { username: 'effects', password: 'secret' }).href,
  );
  await using service = new Service('orders', url, pool.url, store.url);
  await service.start();
  await query(url, insert(1));
  await service.applied(url, 1);
  await primary.stop();
  // It has no connection to the primary, and so stays behind.
  cluster.copyAsStandby('primary', 'standby');
  await primary.start();
  await using standby = await cluster.start('standby');
  await query(url, insert(2));
  await service.applied(url, 1, 2);
  const move = (address: TcpProxy, server: { url: string }): void => {
    address.redirect(server.url);
    address.cut();
    address.mend();
  };

  move(store, standby);
  // A new session would take the standby's checkpoint for that of a restored store.
  await query(url, 'select pg_terminate_backend(active_pid) from pg_replication_slots', insert(3));
  await service.until('the store is reported', () => service.problems.includes('OFFSETS_UNREACHABLE'));
  await expect(service.start()).rejects.toThrow(/is unavailable.*primary/);
  move(store, primary);
  await service.applied(url, 1, 2, 3);

  // With one attempt, a failure that counted would park the key.
  move(pool, standby);
  await query(url, insert(4));
  await service.until('the inbox is reported', () => service.problems.includes('INBOX_UNAVAILABLE'));
  move(pool, primary);
  await service.applied(url, 1, 2, 3, 4);
  await service.until('no problem is left', () => service.problems.length === 0);
  pool.cut();
  await query(url, insert(5));
  await service.until('the inbox is reported again', () => service.problems.includes('INBOX_UNAVAILABLE'));
  pool.mend();
  await service.applied(url, 1, 2, 3, 4, 5);
  await query(url, "alter role effects password 'changed'");
  move(pool, primary);
  await query(url, insert(6));
  await service.until('the login is reported', () => service.log.has('inbox refuses the login'));
  await query(url, "alter role effects password 'secret'");
  await service.applied(url, 1, 2, 3, 4, 5, 6);
  await service.until('no problem is left', () => service.problems.length === 0);
  expect(service.processes[0]?.status().parkedEvents).toBe(0);
}, 120_000);

test.each([
  ['store', 'inbox', 'owner', startMysql],
  ['inbox', 'store', 'owner', startMariadb],
  ['store', 'inbox', 'standby process', startMariadb],
] as const)(
  'no effect is lost if the %s leaves a writable former primary before the %s, in the %s',
  async (first, second, role, start) => {
    await using primary = await start({ origin: 'local', exclusive: true });
    await using replica = await startReplica(primary, { origin: 'local' });
    const [before, after] = [await primary.createDatabase('shop'), inShop(replica.url)];
    await query(before, ...TABLES);
    await using source = await TcpProxy.start(before);
    await using store = await TcpProxy.start(before);
    await using pool = await TcpProxy.start(before);
    await using service = new Service('orders', source.url, pool.url, store.url);
    const owner = await service.start();
    if (role !== 'owner') await service.start();
    await query(before, insert(1));
    await service.applied(before, 1);
    const move = (address: TcpProxy): void => {
      address.redirect(after);
      address.cut();
      address.mend();
    };

    await replica.catchUp();
    await replica.promote();
    const addresses = { store, inbox: pool };
    move(addresses[first]);
    move(source);
    if (role !== 'owner') await owner.stop();
    await query(after, insert(2));
    await service.until('the inbox objects', () => service.log.has('only one of them has followed'));
    for (const url of [before, after])
      expect(await query(url, 'select id from effects')).toEqual([{ id: 1 }]);
    move(addresses[second]);
    await service.applied(after, 1, 2);
  },
  120_000,
);

test('a balanced address of the SQL store alone is reported', async () => {
  await using primary = await startMariadb({ origin: 'local', exclusive: true });
  await using replica = await startReplica(primary, { origin: 'local' });
  const url = await primary.createDatabase('shop');
  await query(url, ...TABLES);
  let next: number | null = null;
  // The greeting has packet number 0, and is the first thing that each connection hears.
  await using store: TcpProxy = await TcpProxy.start(url, (chunk) => {
    if (next !== null && chunk[3] === 0 && chunk[4] === 10)
      store.redirect((next++ % 2 === 0 ? replica : primary).url);
    return chunk;
  });
  await using service = new Service('orders', url, url, store.url);
  await service.start();
  await query(url, insert(1));
  await service.applied(url, 1);
  next = 0;
  await service.until('it is reported', () => service.problems.includes('SOURCE_UNSAFE'));
}, 120_000);

test('an inbox survives an error that arrives with the login of a new connection', async () => {
  using cluster = new Cluster();
  await using server = await cluster.start('primary');
  const url = await server.createDatabase('shop');
  await query(url, ...TABLES);
  const fatal = Buffer.from(
    'E\0\0\0\0SFATAL\0C57P01\0Mterminating connection due to administrator command\0\0',
  );
  fatal.writeInt32BE(fatal.length - 1, 1);
  let remaining = 0;
  // BackendKeyData ends a login, together with ReadyForQuery.
  await using pool = await TcpProxy.start(url, (chunk) =>
    chunk.includes('K\0\0\0\x0c') && remaining-- > 0 ? Buffer.concat([chunk, fatal]) : chunk,
  );
  await using service = new Service('orders', url, pool.url);
  await service.start();
  await query(url, insert(1));
  await service.applied(url, 1);
  remaining = 3;
  pool.cut();
  pool.mend();
  await query(url, insert(2));
  await service.applied(url, 1, 2);
  expect(remaining).toBeLessThan(0);
}, 120_000);
