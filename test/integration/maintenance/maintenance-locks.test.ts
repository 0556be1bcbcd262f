import {
  startMariadb,
  startMysql,
  startPgBouncer,
  startPostgres,
  type PostgresServer,
} from '@strandline/servers';
import { runSql, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import mysql from 'mysql2/promise';
import pg from 'pg';
import { deadLetters } from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { InitFolder } from '../shared/init-folder.js';
import { OUTBOX_COLUMNS } from '../shared/init-services.js';

const START = { postgres: startPostgres, mysql: startMysql, mariadb: startMariadb } as const;
const RETRYING = 'cannot open the pipeline; retrying';
/** The peak in docs/guides/connections.md, and a few that are just being replaced. */
const MOST_CONNECTIONS = 12;

/** Some of these locks stop a whole server. */
const servers = new Map<DatabaseKind, ReturnType<(typeof START)[DatabaseKind]>>();
afterAll(async () => {
  for (const server of servers.values()) await (await server)[Symbol.asyncDispose]();
});

let shops = 0;

/** What `init --apply` sets up, with timeouts of a second or two. */
class Shop extends InitFolder {
  readonly name = `shop${String((shops += 1))}`;
  admin = '';
  #locker: { query(sql: string): Promise<unknown>; end(): Promise<void> } | null = null;

  private constructor(readonly kind: DatabaseKind) {
    super();
  }

  static async create(kind: DatabaseKind, ...flags: string[]): Promise<Shop> {
    const starting = servers.get(kind) ?? START[kind]({ exclusive: true });
    servers.set(kind, starting);
    const { url } = await starting;
    const shop = new Shop(kind);
    await runSql(url, `create database ${shop.name}`);
    shop.admin = Object.assign(new URL(url), { pathname: `/${shop.name}` }).href;
    await runSql(shop.admin, `create table outbox ${OUTBOX_COLUMNS}`);
    const given = ['--url', shop.admin, '--role', shop.name, '--table', 'outbox', '--key', 'k', '--apply'];
    expect(await shop.runInit(...given, ...flags)).toMatchObject({ code: 0 });
    shop.edit(/^ {4}url: .*,$/m, '$&\nsilenceTimeout: 2_000,');
    shop.edit(/schema: '\w+'/, '$&, statementTimeout: 1_300');
    return shop;
  }

  get store(): string {
    return this.kind === 'postgres' ? 'strandline' : `strandline_${this.name}`;
  }

  async insert(id: number): Promise<void> {
    await runSql(this.admin, `insert into outbox values (${String(id)}, 'a', '{}')`);
  }

  /** @param statements `$tables` stands for the outbox and the store's tables, each followed by `mode` */
  async lock(statements: readonly string[], mode = ''): Promise<void> {
    const tables = await runSql(
      this.admin,
      `select concat(table_schema, '.', table_name) as name from information_schema.tables where table_schema = '${this.store}'`,
    );
    const list = ['outbox', ...tables.map(({ name }) => String(name))].map((name) => `${name} ${mode}`);
    const client = this.kind === 'postgres' ? new pg.Client(this.admin) : null;
    await client?.connect();
    this.#locker =
      client ?? (await mysql.createConnection({ uri: this.admin, allowPublicKeyRetrieval: true }));
    const locker = this.#locker;
    // Waiting for several tables of Postgres could deadlock with the pipeline.
    await waitUntil('the lock is granted', async () => {
      try {
        for (const sql of statements) await locker.query(sql.replace('$tables', list.join()));
        return true;
      } catch (error) {
        if ((error as { code?: string }).code !== '55P03') throw error;
        await locker.query('rollback');
        return false;
      }
    });
  }

  async unlock(): Promise<void> {
    await this.#locker?.end();
    this.#locker = null;
  }

  /** The ids of the role's sessions, or of those that wait for a lock or sleep in a statement. */
  async sessions(which: 'all' | 'waiting'): Promise<string[]> {
    const [all, waiting] =
      this.kind === 'postgres'
        ? [
            `select pid as id from pg_stat_activity where usename = '${this.name}'`,
            "(wait_event_type = 'Lock' or wait_event = 'PgSleep')",
          ]
        : [
            `select id as id from information_schema.processlist where user = '${this.name}'`,
            "state regexp 'Waiting for .*(lock|flush)|User sleep'",
          ];
    const rows = await runSql(this.admin, which === 'all' ? all : `${all} and ${waiting}`);
    return rows.map(({ id }) => String(id));
  }

  /** Waits until so many statements have been blocked and given up. A session is kept, and may be blocked again. */
  async expectNoPile(count: number): Promise<void> {
    let before: string[] = [];
    let givenUp = 0;
    await waitUntil(
      'several statements were given up',
      async () => {
        const waiting = await this.sessions('waiting');
        givenUp += before.filter((id) => !waiting.includes(id)).length;
        before = waiting;
        expect((await this.sessions('all')).length).toBeLessThanOrEqual(MOST_CONNECTIONS);
        return givenUp >= count;
      },
      { progress: () => givenUp },
    );
  }

  async untilNoneWaits(): Promise<void> {
    await waitUntil('no statement is left', async () => (await this.sessions('waiting')).length === 0);
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await this.unlock();
    await super[Symbol.asyncDispose]();
  }
}

const FLUSH = ['flush tables with read lock'];
/** The lock of VACUUM FULL, CLUSTER and most of ALTER TABLE. */
const EXCLUSIVE = ['begin', 'lock table $tables in access exclusive mode nowait'];

describe('under a lock', () => {
  test.each([
    ['mysql', FLUSH, ''],
    ['mysql', ['lock tables $tables'], 'write'],
    ['mariadb', ['lock tables $tables'], 'read local'],
    ['mariadb', ['backup stage start', 'backup stage block_commit'], ''],
    ['postgres', EXCLUSIVE, ''],
  ] as const)('%s, %j: sessions do not pile up, and a restart waits', async (kind, statements, mode) => {
    await using shop = await Shop.create(kind);
    await shop.start();
    await shop.insert(1);
    await shop.untilHandled(1);
    await shop.lock(statements, mode);
    await shop.expectNoPile(4);
    await shop.stop();
    await shop.untilNoneWaits();

    const started = (await shop.define()).start();
    const before = shop.log.count(RETRYING);
    await Promise.race([started, waitUntil('it tries again', () => shop.log.count(RETRYING) > before)]);
    await shop.unlock();
    await started;
    await shop.insert(2);
    await waitUntil('the new row is handled', () => shop.handled.at(-1)?.id === '2');
  });

  test.each([
    ['mysql', FLUSH, ''],
    ['mysql', ['lock instance for backup'], ''],
    ['mysql', ['lock tables $tables'], 'write'],
    ['mariadb', FLUSH, ''],
    ['postgres', EXCLUSIVE, ''],
  ] as const)('%s, %j: the first start waits, and delivers its snapshot', async (kind, statements, mode) => {
    await using shop = await Shop.create(kind, '--start', 'snapshot');
    await shop.insert(1);
    await shop.lock(statements, mode);
    const started = (await shop.define()).start();
    const waits = (): boolean => shop.log.has(RETRYING) || shop.log.has('the start snapshot is waiting');
    await Promise.race([started, waitUntil('it tries again', waits)]);
    await shop.unlock();
    await started;
    await shop.insert(2);
    await shop.untilHandled(2);
    expect(shop.handled.map(({ id }) => id)).toEqual(['1', '2']);
  });

  test("behind PgBouncer, the server ends the store's queries too", async () => {
    await using shop = await Shop.create('postgres');
    await (await shop.start()).stop();
    await using pooler = await startPgBouncer({
      upstream: (await servers.get('postgres')) as PostgresServer,
    });
    const url = Object.assign(new URL(pooler.url), { pathname: `/${shop.name}` }).href;
    const store = deadLetters({ postgres: { url }, schema: shop.store, statementTimeout: 1_300 });
    try {
      await store.checkpoints?.list();
      await shop.lock(EXCLUSIVE);
      await expect(store.checkpoints?.list()).rejects.toMatchObject({ blocked: true });
      const waiting = "select 1 from pg_stat_activity where wait_event_type = 'Lock'";
      await waitUntil('no statement is left', async () => (await runSql(shop.admin, waiting)).length === 0);
    } finally {
      await store.close();
    }
  });
});

test.each([
  ['mysql', 'sleep(600) = 0'],
  ['mariadb', 'benchmark(1e12, md5(k)) = 0'],
  ['postgres', 'pg_sleep(600) is not null'],
] as const)('%s: a slow statement ends with the pipeline', async (kind, slow) => {
  await using shop = await Shop.create(kind, '--start', 'snapshot');
  shop.edit(/^ {6}key: .*$/m, `$& snapshotWhere: '${slow}',`);
  await shop.insert(1);
  await shop.start();
  const running =
    kind === 'postgres'
      ? `select 1 from pg_stat_activity where usename = '${shop.name}' and wait_event = 'PgSleep'`
      : `select 1 from information_schema.processlist where user = '${shop.name}' and time > 0 and instr(info, '${slow}')`;
  await waitUntil('it runs', async () => (await runSql(shop.admin, running)).length > 0);
  await shop.stop();
  await waitUntil('it has ended', async () => (await runSql(shop.admin, running)).length === 0);
});
