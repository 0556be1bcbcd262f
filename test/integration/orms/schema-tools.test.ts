import { readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { ormPackages, runSql, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { StrandlineCommand } from '../shared/strandline-command.js';
import { drizzle } from './schema-tools/drizzle.js';
import { prisma6, prisma7Client, prisma8 } from './schema-tools/prisma.js';
import type { Advice, Folder, OpenProject } from './schema-tools/project.js';
import { alembic, django } from './schema-tools/python.js';
import { mikroOrm, typeorm } from './schema-tools/without-model.js';

const BOTH = ['postgres', 'mysql'] as const;
const ALL = [...BOTH, 'mariadb'] as const;

const TOOLS: readonly (readonly [string, string, readonly DatabaseKind[], OpenProject])[] = [
  ['drizzle0', 'Drizzle', ALL, drizzle(0)],
  ['drizzle1', 'Drizzle', BOTH, drizzle(1)],
  ['prisma6', 'Prisma', ['postgres'], prisma6],
  ['prisma7', 'Prisma', ALL, prisma7Client(runSql)],
  ['prisma8', 'Prisma 8', ['postgres'], prisma8],
  ['django', 'Django', ALL, django],
  ['alembic', 'SQLAlchemy', ALL, alembic],
  ['typeorm', 'TypeORM', BOTH, typeorm],
  ['mikro', 'MikroORM', BOTH, mikroOrm(ormPackages)],
];

/** The tools that need a setting when the SQL store is among the application's tables. */
const WITH_EXPOSED_STORE = ['drizzle0', 'drizzle1', 'alembic', 'mikro'];

const stampsOf = ({ path: root }: Folder): Record<string, number> =>
  Object.fromEntries(
    readdirSync(root, { recursive: true, encoding: 'utf8' })
      .map((name) => [name, statSync(path.join(root, name))] as const)
      .flatMap(([name, stats]) => (stats.isFile() ? [[name, stats.mtimeMs]] : [])),
  );

describe.each(ALL)('on %s', (kind) => {
  let server: EnvironmentServer;
  const isPostgres = kind === 'postgres';

  beforeAll(async () => {
    server = await environmentServer(kind);
    // For the shadow database of Prisma, and the test database of Django.
    await server.run(isPostgres ? 'alter role app createdb' : 'grant all on `test\\_%`.* to app');
  }, 600_000);
  afterAll(() => server[Symbol.asyncDispose]());

  async function create(name: string): Promise<string> {
    await (isPostgres
      ? server.run(`create database ${name} owner app`)
      : server.run(`create database ${name}`, `grant all on ${name}.* to app`));
    return server.url(name, 'app');
  }

  /** Each table of the store, wherever it is. */
  const storeOf = (name: string) =>
    runSql(
      server.url(name),
      `select table_name from information_schema.tables where table_schema in ('strandline', '${name}', 'strandline_${name}')
       and table_name like 'strandline%' and table_name <> 'strandline_outbox' order by 1`,
    );

  const columnsOf = (name: string) =>
    runSql(
      server.url(name),
      // Prisma's own migration makes a serial column where ours makes an identity.
      `select column_name, data_type, is_nullable, case when column_name <> 'seq' then column_default end as column_default, character_maximum_length, datetime_precision from information_schema.columns
       where table_schema in ('public', '${name}') and table_name = 'strandline_outbox' order by 1`,
    );

  async function live(id: string, tool: string, open: OpenProject, isExposed: boolean): Promise<void> {
    const [dev, staging] = [`${id}${isExposed ? 'x' : ''}dev`, `${id}${isExposed ? 'x' : ''}staging`];
    const url = await create(dev);
    const project = await open(kind, url);
    using folder = project.folder;
    const start = (...args: string[]) => {
      const command = new StrandlineCommand(folder.path, args, { env: { DATABASE_URL: undefined } });
      onTestFinished(() => command.kill());
      return command;
    };
    const succeed = async (...args: string[]): Promise<string> => {
      const command = start(...args);
      expect(await command.exitCode(), command.stdout + command.stderr).toBe(0);
      return command.stdout;
    };
    const delivers = async (file: string, write: () => Promise<unknown>): Promise<void> => {
      const running = start('run', '--dotenv', file);
      await running.says('ready: ');
      await write();
      await waitUntil('both events are handled', () => running.stdout.includes('a 2'));
      running.child.kill('SIGTERM');
      expect(await running.exitCode(), running.stderr).toBe(0);
      expect(running.stdout.match(/^a .*/gm)).toEqual(['a 1', 'a 2']);
    };
    const expectCounted = async (name: string): Promise<void> => {
      const rows = await runSql(
        server.url(name),
        "select seq, concat(payload, '') as payload from strandline_outbox o where o.key = 'a' order by seq",
      );
      expect(rows.map(({ payload }) => JSON.parse(String(payload)) as unknown)).toEqual([{ n: 1 }, { n: 2 }]);
      expect(Number(rows[1]?.['seq']) - Number(rows[0]?.['seq'])).toBe(1);
    };

    folder.write('.env', `DATABASE_URL=${url}\n`);
    await project.migrate(url);
    let admin = server.url(dev);
    if (isExposed) {
      // An administrator who may not create a second database.
      await server.run(
        `create user ${dev}_dba identified by 'secret'`,
        `grant create user, replication slave, replication client, xa_recover_admin on *.* to ${dev}_dba with grant option`,
        `grant all on ${dev}.* to ${dev}_dba with grant option`,
        `grant select on mysql.* to ${dev}_dba`,
      );
      admin = server.url(dev, `${dev}_dba`);
    }
    const before = stampsOf(folder);
    const flags = ['--create-table', '--role', dev, '--name', 'shop', '--apply', '--json', '--url', admin];
    const { application } = JSON.parse(await succeed('init', ...flags)) as { application: Advice[] };
    expect(new Set(application.map((one) => one.tool))).toEqual(new Set([tool]));
    expect(stampsOf(folder)).toMatchObject(before);
    const config = folder.read('strandline.config.ts');
    folder.write(
      'strandline.config.ts',
      config.replace(
        /^ {2}handle\b[^]*?^ {2}\},$/m,
        '  handle: ({ key, payload }) => console.log(key, payload?.n),',
      ),
    );

    // In the database in which init has created the table. The administrator could drop the store.
    await project.follow(application, url);
    await delivers('.env.strandline', async () => {
      const store = await storeOf(dev);
      expect(store.length).toBeGreaterThan(10);
      await project.expectNoChange(server.url(dev));
      expect(await storeOf(dev)).toEqual(store);
      await project.write(url);
    });
    await expectCounted(dev);
    if (isExposed) return;

    // In a database that gets the table from the migrations.
    const next = await create(staging);
    await project.migrate(next);
    expect(await columnsOf(staging)).toEqual(await columnsOf(dev));
    await succeed('setup', '--url', server.url(staging), '--variables', '.env.staging');
    await delivers('.env.staging', async () => {
      await project.expectNoChange(next);
      await project.write(next);
    });
    await expectCounted(staging);

    if (project.push === undefined) return;
    await project.push(await create(`${id}test`));
    expect(await columnsOf(`${id}test`)).toEqual(await columnsOf(dev));
    await project.write(server.url(`${id}test`, 'app'));
    await expectCounted(`${id}test`);
  }

  for (const [id, tool, kinds, open] of TOOLS) {
    if (!kinds.includes(kind)) continue;
    test(`${id} keeps our tables, and its model's events are delivered`, { timeout: 600_000 }, () =>
      live(id, tool, open, false),
    );
    if (kind === 'mysql' && WITH_EXPOSED_STORE.includes(id))
      test(`${id} keeps a SQL store among the application's tables`, { timeout: 600_000 }, () =>
        live(id, tool, open, true),
      );
  }
});
