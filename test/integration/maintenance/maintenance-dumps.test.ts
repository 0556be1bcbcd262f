import { readFileSync } from 'node:fs';
import { mysqlDump, runPostgresTool, startPostgres, type PostgresServer } from '@strandline/servers';
import { runSql, waitUntil } from '@strandline/test-kit';
import mysql from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { DEAD_LETTER_TABLES } from '../../../packages/mysql/src/setup/plan.js';
import { InitFolder } from '../shared/init-folder.js';
import { OUTBOX_COLUMNS, Service, Services } from '../shared/init-services.js';
import { CONFIG } from '../shared/strandline-command.js';

const ROW = "insert into outbox values (1, 'a', '{}')";

function as(url: string, username: string, database?: string): string {
  const pathname = database === undefined ? new URL(url).pathname : `/${database}`;
  return Object.assign(new URL(url), { username, password: 'secret', pathname }).href;
}

/** Runs the pipeline until it has parked the row that `insert` writes. */
async function parkOne(service: InitFolder, insert: () => Promise<unknown>): Promise<void> {
  service.fails = () => true;
  const pipeline = await service.start();
  await insert();
  await waitUntil('the event is parked', async () => (await pipeline.deadLetters?.counts())?.waiting === 1);
  await service.stop();
}

async function expectParked(service: InitFolder): Promise<void> {
  service.fails = () => false;
  await (await service.start()).retryAll();
  await service.untilHandled(1);
  await service.stop();
}

describe('pg_dump after init and a run', () => {
  const VERSION = '18';
  let server: PostgresServer;
  beforeAll(async () => {
    server = await startPostgres({ exclusive: true, version: VERSION });
  });
  afterAll(() => server[Symbol.asyncDispose]());

  /** A database, and a role of the same name that owns it. Returns the URLs of the superuser and the owner. */
  async function database(name: string, attributes = ''): Promise<[string, string]> {
    await runSql(
      server.url,
      `create role ${name} login ${attributes} password 'secret'`,
      `create database ${name} owner ${name}`,
    );
    return [Object.assign(new URL(server.url), { pathname: `/${name}` }).href, as(server.url, name, name)];
  }

  const dump = (url: string, ...args: string[]): Promise<string> =>
    runPostgresTool(VERSION, 'pg_dump', [...args, url]);

  test.each([
    ['a superuser', 'first', ''],
    ['the owner, as on a managed service', 'second', 'createrole replication'],
  ])('works for the owner and restores, if %s ran init', async (_, name, attributes) => {
    const [root, owner] = await database(name, attributes);
    await runSql(owner, `create table outbox ${OUTBOX_COLUMNS}`);
    await using service = new Service(name, `${name}_pipeline`, attributes === '' ? root : owner);
    await service.init();
    await dump(owner);
    await parkOne(service, () => runSql(owner, ROW));
    expect(await service.init()).toEqual([]);

    const file = service.folder.file('dump');
    await dump(owner, '--format=custom', `--file=${file}`);
    for (const [copy, user, flags] of [
      [`${name}_by_root`, root, []],
      [`${name}_by_owner`, owner, ['--no-owner', '--no-privileges']],
    ] as const) {
      await runSql(server.url, `create database ${copy} owner ${name}`);
      const url = Object.assign(new URL(user), { pathname: `/${copy}` }).href;
      await runPostgresTool(VERSION, 'pg_restore', ['--exit-on-error', ...flags, `--dbname=${url}`, file]);
      expect(await runSql(url, 'select 1 from strandline.strandline_dead_letters')).toHaveLength(1);
    }
  });

  test('works for every role that could read all rows, and shows the store to no other', async () => {
    const [root] = await database('third');
    await runSql(
      root,
      ...['app', 'backup', 'partial', 'tenant'].map((name) => `create role ${name} login password 'secret'`),
      `create table outbox ${OUTBOX_COLUMNS}; create table orders (id int)`,
      'alter table outbox owner to app; alter table orders owner to app',
      'alter table orders enable row level security; alter role backup bypassrls',
      'grant select on outbox, orders to backup, tenant; grant select on outbox to partial',
      'grant select on outbox_id_seq to backup',
    );
    await using service = new Service('third', 'third_pipeline', root);
    await service.init();
    await parkOne(service, () => runSql(root, ROW));
    for (const role of ['app', 'backup'])
      expect(await dump(as(root, role))).toContain('strandline_dead_letters');
    for (const role of ['partial', 'tenant'])
      await expect(runSql(as(root, role), 'table strandline.strandline_dead_letters')).rejects.toThrow(
        /denied/,
      );
  });

  test('works again once init is repeated on an earlier set-up', async () => {
    const [root, owner] = await database('fourth');
    await runSql(owner, `create table outbox ${OUTBOX_COLUMNS}`);
    await using service = new Service('fourth', 'fourth_pipeline', root);
    await runSql(
      root,
      'alter database fourth owner to current_user; alter table outbox owner to current_user',
    );
    await service.init();
    await parkOne(service, () => runSql(root, ROW));
    await runSql(root, 'alter database fourth owner to fourth; alter table outbox owner to fourth');
    await expect(dump(owner)).rejects.toThrow(/permission denied/);
    await service.init();
    expect(await dump(owner)).toContain('strandline_dead_letters');
  });

  test('includes an outbox that init has created', async () => {
    const [root, owner] = await database('fifth');
    await using folder = new InitFolder();
    const flags = ['--url', root, '--role', 'fifth_pipeline', '--create-table', '--apply'];
    expect(await folder.runInit(...flags)).toMatchObject({ code: 0 });
    await (await folder.start()).stop();
    expect(await dump(owner)).toContain('CREATE TABLE public.');
  });
});

describe.each(['mysql', 'mariadb'] as const)('our tables on %s', (kind) => {
  async function tablesIn({ db }: Services, schema: string): Promise<string[]> {
    const query = `select table_name as name from information_schema.tables where table_schema = '${schema}'`;
    return (await runSql(db.url, query)).map(({ name }) => String(name)).toSorted();
  }

  async function restore(url: string, script: string): Promise<void> {
    const connection = await mysql.createConnection({
      uri: url,
      allowPublicKeyRetrieval: true,
      multipleStatements: true,
    });
    try {
      await connection.query(script);
    } finally {
      await connection.end();
    }
  }

  // The dump is read as text here, so it must not have raw bytes.
  const FLAGS = ['--hex-blob', '--no-tablespaces', ...(kind === 'mysql' ? ['--set-gtid-purged=OFF'] : [])];
  const ALL = [...DEAD_LETTER_TABLES, 'strandline_starts'].toSorted();

  test("are outside the application's database, and both can be dumped and restored", async () => {
    await using shop = await Services.create(kind);
    const { name, url, role } = shop.db;
    const service = await shop.add();
    await parkOne(service, () => shop.insert([1]));
    expect([await tablesIn(shop, name), await tablesIn(shop, shop.store)]).toEqual([['outbox'], ALL]);
    expect(await service.init()).toEqual([]);

    await runSql(url, `create user ${role} identified by 'secret'`, `grant all on ${name}.* to ${role}`);
    await using copy = await Services.create(kind);
    await restore(copy.db.url, await mysqlDump(kind, as(url, role), [...FLAGS, name]));
    expect(await runSql(copy.db.url, 'select 1 from outbox')).toHaveLength(1);

    const ours = await mysqlDump(kind, url, [...FLAGS, '--databases', shop.store]);
    await shop.db.run(`drop database ${shop.store}`);
    await restore(url, ours);
    await expectParked(service);
  });

  test('stay where an earlier set-up has them, until they are moved', async () => {
    await using shop = await Services.create(kind);
    const { name, url } = shop.db;
    const service = await shop.add();
    // What the init of earlier releases did.
    await runSql(
      url,
      `revoke all on \`${shop.store.replaceAll('_', '\\_')}\`.* from ${service.role}`,
      `drop database ${shop.store}`,
      ...ALL.map((table) => `grant create, select, insert, update, delete on ${table} to ${service.role}`),
    );
    service.edit(/, schema: '\w+'/, '');
    await parkOne(service, () => shop.insert([1]));

    expect(await service.init()).toEqual([]);
    const second = await shop.add();
    for (const { folder } of [service, second])
      expect(readFileSync(folder.file(CONFIG), 'utf8')).toContain(
        "{ mysql: { url: env('STRANDLINE_DATABASE_URL') } })",
      );
    await (await second.start()).stop();
    expect(await tablesIn(shop, shop.store)).toEqual([]);

    const guide = readFileSync(new URL('../../../docs/guides/backups.md', import.meta.url), 'utf8');
    const query = (/select concat[^]+?;$/m.exec(guide)?.[0] ?? '').replaceAll('shop', name);
    await using sql = await mysql.createConnection({ uri: url, allowPublicKeyRetrieval: true });
    const [renames] = await sql.query<mysql.RowDataPacket[][]>({ sql: query, rowsAsArray: true });
    await runSql(url, `create database ${shop.store}`, ...renames.map(String));
    await service.init();
    await expectParked(service);
    expect(await tablesIn(shop, name)).toEqual(['outbox']);
  });

  test("are in the application's database if the user may set up no other", async () => {
    await using shop = await Services.create(kind);
    const { name, url, role } = shop.db;
    await runSql(
      url,
      `create user ${role} identified by 'secret'`,
      `grant all on ${name}.* to ${role}`,
      `grant replication slave, replication client ${kind === 'mysql' ? ', xa_recover_admin' : ', replica monitor'} on *.* to ${role}`,
    );
    await using service = new Service(name, role, as(url, role));
    const { stdout } = await service.apply(['outbox'], []);
    expect(JSON.parse(stdout)).toMatchObject({
      complete: true,
      notes: [expect.stringContaining('may not set up a database'), expect.stringContaining('was empty')],
    });
  });
});
