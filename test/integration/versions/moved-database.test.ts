import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { execFileSync } from 'node:child_process';
import { WITHOUT_STORE } from '@strandline/core';
import {
  dumpPostgres,
  startMariadb,
  startMysql,
  startPostgres,
  startRedis,
  upgradePostgres,
  type MysqlServer,
} from '@strandline/servers';
import { runSql, TcpProxy, TestLog, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import {
  definePipeline,
  mysql,
  PermanentError,
  postgres,
  redisOffsets,
  type OutboxEvent,
  type Pipeline,
} from 'strandline';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { loadDump, takeDump } from '../shared/mysql-dump.js';
import { Cluster } from '../shared/postgres-cluster.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

const OUTBOX = { table: 'outbox', id: 'id', key: 'aggregate_id', payload: 'payload' };
const NAMES = ['orders', 'mail'];

let redisUrl: string;
let prefixes = 0;

beforeAll(async () => {
  const redis = await startRedis({ exclusive: true });
  redisUrl = redis.url;
  return () => redis[Symbol.asyncDispose]();
});

async function started<T extends AsyncDisposable>(starting: Promise<T>): Promise<T> {
  const server = await starting;
  onTestFinished(() => server[Symbol.asyncDispose]());
  return server;
}

/** Two pipelines with the restricted role, which follow a database from place to place. Each row's payload is its name. */
class Shop {
  /** What each pipeline has handled since the last `expectHandled`. */
  readonly #handled = new Map<string, string[]>(NAMES.map((name) => [name, []]));
  readonly #folder = new CommandFolder();
  readonly #offsets = { url: redisUrl, keyPrefix: `moved${String((prefixes += 1))}` };
  readonly #kind: 'postgres' | 'mysql';
  #place = { server: '', database: '' };
  #isBroken = true;
  replayed: string[] = [];
  /** A replay's handler fails at this row. */
  replayFailsAt: string | null = null;

  constructor(kind: DatabaseKind) {
    this.#kind = kind === 'postgres' ? kind : 'mysql';
    onTestFinished(() => this.#folder[Symbol.asyncDispose]());
    writeFileSync(
      this.#folder.file(CONFIG),
      `import { definePipeline, env, ${this.#kind}, redisOffsets } from 'strandline';
      export default ${JSON.stringify(NAMES)}.map((name) => definePipeline({ name, handle: () => undefined,
        source: ${this.#kind}({ url: env('STRANDLINE_DATABASE_URL'), outbox: ${JSON.stringify(OUTBOX)} }),
        offsets: redisOffsets(${JSON.stringify(this.#offsets)}) }));`,
    );
  }

  at({ url }: { readonly url: string }, database = 'shop'): this {
    this.#place = { server: url, database };
    return this;
  }

  url(role?: 'strandline'): string {
    const { server, database } = this.#place;
    const login = role && { username: role, password: 'secret' };
    return Object.assign(new URL(server), { pathname: database }, login).href;
  }

  async create(): Promise<this> {
    const id = this.#kind === 'postgres' ? 'bigserial' : 'bigint auto_increment';
    await runSql(this.#place.server, `create database ${this.#place.database}`);
    await runSql(
      this.url(),
      `create table outbox (id ${id} primary key, aggregate_id varchar(50) not null, payload json not null)`,
    );
    expect(await this.setup()).toMatchObject({ code: 0 });
    return this;
  }

  ask(...args: string[]): ReturnType<CommandFolder['ask']> {
    return this.#folder.ask(args, { STRANDLINE_DATABASE_URL: this.url('strandline') });
  }

  setup(...args: string[]): ReturnType<CommandFolder['ask']> {
    return this.ask('setup', '--url', this.url(), ...args);
  }

  /** `held1` is a row of the key `held`. */
  async write(...rows: string[]): Promise<void> {
    const insert = (row: string): string =>
      `insert into outbox (aggregate_id, payload) values ('${row.replace(/\d+$/, '')}', '"${row}"')`;
    await runSql(this.url(), ...rows.map(insert));
  }

  define(name: string): Pipeline {
    const options = { url: this.url('strandline'), outbox: OUTBOX };
    const pipeline = definePipeline({
      name,
      source: this.#kind === 'postgres' ? postgres(options) : mysql(options),
      offsets: redisOffsets(this.#offsets),
      log: new TestLog(),
      handle: ({ key, payload }: OutboxEvent) => {
        if (key === 'parked' && this.#isBroken) throw new PermanentError('not yet');
        this.#handled.get(name)?.push(String(payload));
      },
      handlers: {
        record: ({ payload }: OutboxEvent) => {
          if (payload === this.replayFailsAt) throw new Error('not yet');
          this.replayed.push(String(payload));
        },
      },
    });
    onTestFinished(() => pipeline.stop());
    return pipeline;
  }

  /** Does the work with each pipeline, and stops it. */
  async each(work: (pipeline: Pipeline) => Promise<unknown>): Promise<void> {
    await Promise.all(
      NAMES.map(async (name) => {
        await using pipeline = this.define(name);
        await work(pipeline);
      }),
    );
  }

  /** Runs until these rows are handled, and checks that no others were since the last call, a repair's included. */
  async expectHandled(
    rows: readonly string[],
    meanwhile?: (pipeline: Pipeline) => Promise<unknown>,
  ): Promise<void> {
    await this.each(async (pipeline) => {
      await pipeline.start();
      await meanwhile?.(pipeline);
      const handled = this.#handled.get(pipeline.name) ?? [];
      await waitUntil('the rows are handled', () => rows.every((row) => handled.includes(row)));
    });
    for (const handled of this.#handled.values()) expect(handled.splice(0).sort()).toEqual(rows.toSorted());
  }

  /** Leaves a bookmark, an event of a held key, and behind it a parked key and delivered events. */
  async fill(): Promise<void> {
    await this.write('a0');
    await this.expectHandled(['a0']);
    await this.each(async (pipeline) => {
      await pipeline.control.hold('held');
      await pipeline.bookmark('before');
    });
    await this.write('held1', 'a1', 'parked1', 'b1', 'parked2', 'a2');
    await this.expectHandled(['a1', 'b1', 'a2'], (pipeline) =>
      waitUntil('only the held event is unsettled', () => {
        const { unsettled, settled } = pipeline.status();
        return unsettled === 1 && settled >= 5;
      }),
    );
  }

  /** The held and the parked key get their events once, and the bookmark is there. */
  async finish(...rows: string[]): Promise<void> {
    this.#isBroken = false;
    await this.write('last1');
    await this.expectHandled([...rows, 'last1', 'held1', 'parked1', 'parked2'], async (pipeline) => {
      await pipeline.control.release('held');
      await pipeline.retryAll();
      expect(await pipeline.bookmarks.list()).toMatchObject([{ name: 'before' }]);
    });
    await this.each(async (pipeline) => {
      expect(await pipeline.verify()).toMatchObject({ missing: 0, gap: null });
    });
  }

  /** Every offset in Redis, by its stored name. */
  async stored(): Promise<Record<string, unknown>> {
    const store = redisOffsets(this.#offsets);
    const all = await store.list();
    await store.close();
    return Object.fromEntries(all.map(({ pipeline, offset }) => [pipeline, offset]));
  }

  /** Checks that a start asks, and that neither it nor status changes an offset. Resolves with the offsets. */
  async expectQuestion(command = 'verify --repair'): Promise<Record<string, unknown>> {
    const before = await this.stored();
    const { stdout } = await this.ask('status', '--verbose', '--pipeline', 'orders');
    expect(stdout).toMatch(/saved +for another database: .*epoch/);
    expect(stdout.replaceAll(/\s+/g, ' ')).toContain(`run \`strandline ${command} --pipeline orders\``);
    await this.each((pipeline) =>
      expect(pipeline.start()).rejects.toMatchObject({ code: 'PIPELINE_IDENTITY' }),
    );
    expect(await this.stored()).toEqual(before);
    return before;
  }

  /** Confirms the move, which keeps the names of the offsets. */
  async expectMove(failover = false): Promise<void> {
    const before = await this.expectQuestion(failover ? 'verify --repair --failover' : undefined);
    await this.each((pipeline) => pipeline.repair({ failover, review: () => undefined }));
    expect(Object.keys(await this.stored()).sort()).toEqual(Object.keys(before).sort());
  }
}

describe('on Postgres', { timeout: 300_000 }, () => {
  const start = () => started(startPostgres({ exclusive: true }));

  test('a database that is renamed and renamed back repeats nothing, and resumes its replay', async () => {
    const server = await start();
    const shop = await new Shop('postgres').at(server).create();
    await shop.fill();
    const request = { from: 'earliest', key: 'a', handler: 'record' } as const;
    shop.replayFailsAt = 'a2';
    {
      await using pipeline = shop.define('orders');
      const replay = await pipeline.replay(request);
      replay.finished.catch(() => undefined);
      await waitUntil('the replay has reached its last event', () => shop.replayed.length === 2);
    }
    await runSql(server.url, 'alter database shop rename to store');
    await shop.at(server, 'store').write('a3');
    await shop.expectMove();
    await shop.expectHandled(['a3']);
    [shop.replayFailsAt, shop.replayed] = [null, []];
    {
      await using pipeline = shop.define('orders');
      await (
        await pipeline.replay(request)
      ).finished;
    }
    expect(shop.replayed).toEqual(['a2']);

    await runSql(server.url, 'alter database store rename to shop');
    await shop.at(server).expectMove();
    await shop.finish();
  });

  test('two dumps in a row repeat nothing', async () => {
    const [first, second, third] = await Promise.all([start(), start(), start()]);
    const shop = await new Shop('postgres').at(first).create();
    await shop.fill();
    await shop.write('b2');
    await dumpPostgres('18', 'shop', first.url, second.url);
    await shop.at(second).expectMove();
    await shop.write('a3');
    await shop.expectHandled(['b2', 'a3']);
    await dumpPostgres('18', 'shop', second.url, third.url);
    await shop.at(third).expectMove();
    await shop.finish();
  });

  test('a dump that is older than the offset delivers again what follows its checkpoint', async () => {
    const [first, second] = await Promise.all([start(), start()]);
    const shop = await new Shop('postgres').at(first).create();
    await shop.fill();
    await shop.write('b2');
    await dumpPostgres('18', 'shop', first.url, second.url);
    await shop.expectHandled(['b2']);
    await shop.at(second).expectMove();
    await shop.finish('a1', 'b1', 'a2', 'b2');
  });

  test('pg_upgrade repeats nothing, without the slots and with them', async () => {
    const folders = new Cluster();
    onTestFinished(() => {
      folders[Symbol.dispose]();
    });
    const cluster = (version: string) => ({ version, persistTo: folders.path(version) });
    const run = (version: string) =>
      started(startPostgres({ ...cluster(version), origin: 'local', settings: { autovacuum: 'off' } }));
    const first = await run('16');
    const shop = await new Shop('postgres').at(first).create();
    await shop.fill();
    await first.stop();
    await upgradePostgres(cluster('16'), cluster('17'));
    const second = await run('17');
    await shop.at(second).expectMove();
    await shop.finish();

    // pg_upgrade keeps only the slot of the pipeline that has stopped last.
    await runSql(second.url, "select pg_drop_replication_slot('strandline_mail__shop')");
    {
      await using pipeline = shop.define('orders');
      await pipeline.start();
      await waitUntil('it has read the whole log', () => pipeline.status().source?.lagBytes === 0);
    }
    await second.stop();
    await upgradePostgres(cluster('17'), cluster('18'));
    await shop.at(await run('18')).write('a3');
    expect(await runSql(shop.url(), 'select from pg_replication_slots')).toHaveLength(1);
    await shop.expectMove();
    await shop.expectHandled(['a3']);
  });

  test("a copy that is reset gets none of production's progress", async () => {
    const [production, staging] = await Promise.all([start(), start()]);
    const shop = await new Shop('postgres').at(production).create();
    await shop.fill();
    await dumpPostgres('18', 'shop', production.url, staging.url);
    const before = await shop.at(staging).expectQuestion();
    expect(await shop.setup('--reset', '--yes')).toMatchObject({ code: 0 });
    expect(await shop.stored()).toEqual(before);
    await shop.expectHandled([]);
    await shop.write('held2');
    await shop.expectHandled(['held2'], async (pipeline) => {
      expect(await pipeline.bookmarks.list()).toEqual([]);
    });
    await shop.at(production).finish();
  });
});

describe.each(['mysql', 'mariadb'] as const)('on %s', { timeout: 300_000 }, (kind) => {
  const start = (settings = {}) =>
    started((kind === 'mysql' ? startMysql : startMariadb)({ exclusive: true, origin: 'local', settings }));

  async function restore(from: MysqlServer, to: MysqlServer, ...databases: string[]): Promise<void> {
    await loadDump(to.url, await takeDump(kind, from.url, '--databases', ...databases));
  }

  test('a dump repeats nothing, also if its SQL store arrives after the set-up', async () => {
    const [first, second] = await Promise.all([start(), start()]);
    const shop = await new Shop(kind).at(first).create();
    await shop.fill();
    await shop.write('b2');
    await restore(first, second, 'shop');
    await shop.at(second).setup();
    const { stdout } = await shop.ask('status', '--json', '--pipeline', 'orders');
    expect(stdout).toContain('may have replaced the one whose offset is orders/shop.');
    await restore(first, second, 'strandline_shop');
    await shop.expectMove();
    await shop.finish('b2');
  });

  test('an offset that an operator has moved back before a dump still repeats its events', async () => {
    const [first, second] = await Promise.all([start(), start()]);
    const shop = await new Shop(kind).at(first).create();
    await shop.write('a1');
    await shop.expectHandled(['a1']);
    await shop.each((pipeline) => pipeline.bookmark('before'));
    await shop.write('a2', 'b1');
    await shop.expectHandled(['a2', 'b1']);
    await shop.each((pipeline) => pipeline.offset.set({ bookmark: 'before' }));
    await restore(first, second, 'shop', 'strandline_shop');
    await shop.at(second).setup();
    await shop.expectMove();
    await shop.expectHandled(['a2', 'b1']);
  });

  test('tables that move to another database repeat nothing', async () => {
    const server = await start();
    const shop = await new Shop(kind).at(server).create();
    await shop.fill();
    await shop.write('b2');
    const tables = await runSql(
      server.url,
      "select table_schema as place, table_name as name from information_schema.tables where table_schema like '%shop'",
    );
    await runSql(
      server.url,
      'create database store',
      'create database strandline_store',
      ...tables.map(({ place, name }) => {
        const table = `${String(place)}.${String(name)}`;
        return `rename table ${table} to ${table.replace('shop', 'store')}`;
      }),
    );
    await shop.at(server, 'store').setup();
    await shop.expectMove();
    await shop.finish('b2');
  });

  test.each([
    ['the same', 'needs no command'],
    ['another', 'takes one command'],
  ])('a new container on the same volume at %s address repeats nothing, and %s', async (which) => {
    const [first, second] = await Promise.all([start({ 'server-id': '1' }), start({ 'server-id': '1' })]);
    const address = await started(TcpProxy.start(first.url));
    const shop = await new Shop(kind).at(address).create();
    await shop.fill();
    const password = new URL(second.url).password;
    await runSql(first.url, 'set sql_log_bin = 0', `alter user root@'%' identified by '${password}'`);
    await Promise.all([first.stop(), second.stop()]);
    const [from = '', to = ''] = [first.dataDirectory, second.dataDirectory];
    for (const file of readdirSync(to)) rmSync(`${to}/${file}`, { recursive: true });
    // Unlike `cpSync`, it keeps the files' owner.
    execFileSync('cp', ['-a', `${from}/.`, to]);
    await second.start();
    address.redirect(second.url);
    const { host } = new URL(which === 'another' ? second.url : address.url);
    await shop.at({ url: Object.assign(new URL(second.url), { host }).href }).write('a3');
    if (which === 'another') await shop.expectMove(true);
    await shop.expectHandled(['a3']);
    await shop.finish();
  });
});

test(
  "a MySQL pipeline that gets its first SQL store with another database's offset store skips nothing",
  { timeout: 300_000 },
  async () => {
    const server = await started(startMysql({ exclusive: true }));
    const handled: unknown[] = [];
    const define = (database: string, keyPrefix: string, mark = {}): Pipeline =>
      definePipeline({
        name: 'orders',
        source: {
          ...mysql({ url: `${server.url}/${database}`, outbox: OUTBOX, firstStart: 'now' }),
          ...mark,
        },
        offsets: redisOffsets({ url: redisUrl, keyPrefix }),
        log: new TestLog(),
        handle: ({ payload }: OutboxEvent) => void handled.push(payload),
      });
    for (const database of ['shop', 'other']) {
      await runSql(
        server.url,
        `create database ${database}`,
        `create table ${database}.outbox (id bigint auto_increment primary key, aggregate_id text not null, payload json not null)`,
      );
      // As an earlier release ran it.
      await using pipeline = define(database, database, { [WITHOUT_STORE]: true });
      await pipeline.start();
    }
    await runSql(server.url, "insert into shop.outbox (aggregate_id, payload) values ('a', '1')");
    const adopted = (): Pipeline => define('shop', 'other');
    await expect(adopted().start()).rejects.toMatchObject({
      code: 'MYSQL_OFFSET_MISSING',
      remedy: expect.stringContaining('offsets set earliest') as string,
    });
    await using pipeline = adopted();
    await pipeline.offset.set('earliest');
    await pipeline.start();
    await waitUntil('the row is handled', () => handled.length > 0);
    expect(handled).toEqual([1]);
  },
);
