import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { parseEnv } from 'node:util';
import type { Finding } from '@strandline/core';
import {
  startMysql,
  startPostgres,
  startRedis,
  type MysqlServer,
  type PostgresServer,
} from '@strandline/servers';
import { ormPackages, runSql, statementsOf, TcpProxy, waitUntil } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { context, outboxEvent } from '../shared/inbox-database.js';
import { AppFolder, openApp, ormsOn, paymentsTable } from './outbox-libraries/orm-apps.js';
import type { Orm } from './outbox-libraries/orm-sources.js';
import { createServiceFolder, recipes } from './outbox-libraries/service-sources.js';

const root = path.resolve(import.meta.dirname, '..', '..', '..');
const STRANDLINE = path.join(root, 'packages', 'strandline', 'bin', 'strandline.js');
const KEYS = 10;

interface Outcome {
  readonly code: number;
  readonly output: string;
}

function run(folder: AppFolder, file: string, args: readonly string[], env: object = {}): Promise<Outcome> {
  const options = { cwd: folder.path, env: { ...process.env, CHECKPOINT_DISABLE: '1', ...env } };
  return new Promise((resolve) => {
    execFile(file, args, options, (error, stdout, stderr) => {
      resolve({ code: error === null ? 0 : Number(error.code), output: stdout + stderr });
    });
  });
}

const toolOf = async (name: string): Promise<string> =>
  path.join(await ormPackages.directory(), 'node_modules', '.bin', name);

/** Mistakes that compile if `tx` is `any`, or has the type of another client. */
const TYPE_CHECKS = `import { batchInbox, inbox, routeEffect } from 'strandline';
import { client, pay } from './db.ts';
inbox(client, (tx) => {
  // @ts-expect-error
  tx.noSuchMember;
  return pay(tx, 'k', 1);
});
batchInbox(client, (tx, events) => pay(tx, 'k', events.length));
inbox(client, routeEffect({ paid: (tx, event) => pay(tx, event.key, 1) }, { unknown: 'fail' }));
// @ts-expect-error
inbox(client, (tx: string) => tx);
`;

beforeAll(() => ormPackages.install(), 900_000);

test(
  "each example of the guides compiles, and its transaction has the ORM's own type",
  { timeout: 300_000 },
  async () => {
    const urls = { postgres: 'postgres://u:p@localhost:1/shop', mysql: 'mysql://u:p@localhost:1/shop' };
    const folders: AppFolder[] = [];
    using _ = {
      [Symbol.dispose]: () => {
        for (const folder of folders) folder[Symbol.dispose]();
      },
    };
    for (const kind of ['postgres', 'mysql'] as const)
      for (const orm of ormsOn(kind)) folders.push(await AppFolder.create(orm, urls[kind]));
    for (const folder of folders) folder.write('checks.ts', TYPE_CHECKS);
    for (const recipe of recipes) folders.push(await createServiceFolder(recipe, urls.postgres));
    const compilerOptions = {
      strict: true,
      noEmit: true,
      skipLibCheck: true,
      module: 'nodenext',
      target: 'es2023',
      types: ['node'],
      allowImportingTsExtensions: true,
    };
    const [first = expect.fail('There is no folder.')] = folders;
    first.write(
      'tsconfig.json',
      JSON.stringify({ compilerOptions, include: folders.map((folder) => folder.path) }),
    );
    expect(await run(first, path.join(root, 'node_modules', '.bin', 'tsc'), [])).toEqual({
      code: 0,
      output: '',
    });
  },
);

describe.each(['postgres', 'mysql'] as const)('on %s', { timeout: 300_000 }, (kind) => {
  let server: MysqlServer | PostgresServer;
  let redisUrl: string;

  beforeAll(async () => {
    const redis = await startRedis({ exclusive: true });
    redisUrl = redis.url;
    server = await (kind === 'postgres' ? startPostgres : startMysql)({ exclusive: true });
    return async () => {
      await Promise.all([redis[Symbol.asyncDispose](), server[Symbol.asyncDispose]()]);
    };
  });

  /** A database, and a user who has every privilege on that alone. */
  async function createShop(name: string): Promise<{ admin: string; app: string }> {
    await runSql(
      server.url,
      ...(kind === 'postgres'
        ? [`create role ${name} login password 'secret'`, `create database ${name} owner ${name}`]
        : [
            `create database ${name}`,
            `create user ${name} identified by 'secret'`,
            `grant all on ${name}.* to ${name}`,
          ]),
    );
    const admin = Object.assign(new URL(server.url), { pathname: name }).href;
    return { admin, app: Object.assign(new URL(admin), { username: name, password: 'secret' }).href };
  }

  // Only MySQL needs the grant, and orm-inbox-faults restarts Postgres under every ORM.
  test.each(
    ormsOn(kind).filter(
      (orm) => kind === 'mysql' || ['prisma', 'prisma8', 'drizzle', 'adapter'].includes(orm),
    ),
  )(
    "%s: with init's config and doctor's grant, each key's rows are exact after SIGKILL and a restart of the database",
    async (orm) => {
      const { admin, app } = await createShop(`shop_${orm}`);
      const id = kind === 'postgres' ? 'bigserial' : 'bigint auto_increment';
      await runSql(
        app,
        paymentsTable(app),
        `create table outbox (id ${id} primary key, k text, payload json)`,
      );
      using folder = await AppFolder.create(orm, app);
      const flags = ['--url', admin, '--redis', redisUrl, '--name', orm, '--role', `reader_${orm}`];
      const init = await run(folder, STRANDLINE, [
        'init',
        ...flags,
        '--table',
        'outbox',
        '--key',
        'k',
        '--apply',
      ]);
      expect(init.code, init.output).toBe(0);
      const config = readFileSync(folder.file('strandline.config.ts'), 'utf8');
      const changed = config.replace(/^ {2}(?:async )?handle\b[^]*?^ {2}\},$/m, '  handle,');
      expect(changed).not.toBe(config);
      folder.write('strandline.config.ts', `import { handle } from './handle.ts';\n${changed}`);
      const env = { REDIS_URL: redisUrl, ...parseEnv(readFileSync(folder.file('.env.strandline'), 'utf8')) };

      const inboxCheck = async (): Promise<Finding | undefined> => {
        const { output } = await run(folder, STRANDLINE, ['doctor', '--json'], env);
        const { pipelines } = JSON.parse(output) as { pipelines: { findings: Finding[] }[] };
        return pipelines[0]?.findings.find(({ check }) => check === 'inbox-table');
      };
      await runSql(admin, ...statementsOf((await inboxCheck())?.remedy));
      expect(await inboxCheck()).toMatchObject({ result: 'pass' });

      let log = '';
      const start = () => {
        const child = spawn(process.execPath, [STRANDLINE, 'run'], {
          cwd: folder.path,
          env: { ...process.env, ...env },
        });
        child.stderr.setEncoding('utf8').on('data', (text: string) => (log += text));
        return child;
      };
      let child = start();
      using _ = { [Symbol.dispose]: () => void child.kill('SIGKILL') };
      const applied = async (): Promise<number> => {
        expect(child.exitCode, log.slice(-3_000)).toBeNull();
        return Number((await runSql(app, 'select count(*) as n from payments'))[0]?.['n']);
      };
      const closed = once(child, 'close');
      while (!log.includes('"running"') && (child.exitCode ?? child.signalCode) === null)
        await Promise.race([once(child.stderr, 'data'), closed]);
      expect(await applied()).toBe(0);
      const amounts = Array.from({ length: 45 }, (_unused, n) => n + 1);
      const keys = Array.from({ length: KEYS }, (_unused, n) => String(100 + n));
      const kill = async (): Promise<void> => {
        child.kill('SIGKILL');
        await once(child, 'close');
        child = start();
      };
      for (const [round, fault] of [kill, kill, () => server.restart()].entries()) {
        const rows = amounts
          .slice(round * 15, round * 15 + 15)
          .flatMap((cents) => keys.map((key) => `('${key}', '{"cents": ${String(cents)}}')`));
        await runSql(app, `insert into outbox (k, payload) values ${rows.join()}`);
        await waitUntil('some are applied', async () => (await applied()) > round * rows.length, {
          everyMs: 5,
          deadlineMs: 60_000,
        });
        await fault();
      }
      await waitUntil('all are applied', async () => (await applied()) >= amounts.length * KEYS, {
        deadlineMs: 90_000,
      }).catch((error: unknown) => expect.fail(`${String(error)}\n${log.slice(-3_000)}`));
      child.kill('SIGTERM');
      expect(await once(child, 'close'), log.slice(-3_000)).toEqual([0, null]);
      expect(await runSql(app, 'select order_id, cents from payments order by order_id, id')).toEqual(
        keys.flatMap((key) => amounts.map((cents) => ({ order_id: key, cents }))),
      );
    },
  );

  // pg's pool gives out a new client without a listener, and goes on to read the rest of the packet.
  if (kind === 'postgres')
    test("prisma: a shutdown that arrives with the end of a login ends the process, unless the pool has the guide's listeners", async () => {
      const fields = 'SFATAL\0C57P01\0Mterminating connection\0\0';
      const shutdown = Buffer.from(`E\0\0\0${String.fromCharCode(fields.length + 4)}${fields}`);
      await using proxy = await TcpProxy.start(server.url, (chunk) =>
        chunk.includes('Z\0\0\0\x05I') ? Buffer.concat([chunk, shutdown]) : chunk,
      );
      const config = `import { client } from './db.ts';
        await client.$transaction(async () => {}).catch(() => process.exit(42));`;
      const outcomes: Outcome[] = [];
      for (const isDeaf of [true, false]) {
        using folder = await AppFolder.create('prisma', proxy.url, { isDeaf });
        folder.write('strandline.config.ts', config);
        outcomes.push(await run(folder, STRANDLINE, ['run']));
      }
      expect(outcomes).toMatchObject([{ code: 1 }, { code: 42 }]);
      expect(outcomes[0]?.output).toMatch(/unexpected error\s+error: terminating connection/);
    });

  /** Runs the tool before and after the inbox has created its table, as the administrator, who could drop it. */
  async function expectTableKept(
    orm: Orm,
    migrate: (folder: AppFolder, url: string) => Promise<string>,
  ): Promise<string> {
    const { admin } = await createShop(`migrated_${orm}`);
    using folder = await AppFolder.create(orm, admin);
    await migrate(folder, admin);
    const event = outboxEvent('1', { payload: { cents: 7 } });
    const deliver = async (): Promise<void> => {
      await using app = await openApp(orm, admin);
      await app.handle(event, context());
    };
    await deliver();
    const output = await migrate(folder, admin);
    await deliver();
    expect(await runSql(admin, 'select cents from payments')).toEqual([{ cents: 7 }]);
    expect(output).not.toContain('strandline_inbox');
    return output;
  }

  async function succeed(...args: Parameters<typeof run>): Promise<string> {
    const { code, output } = await run(...args);
    expect(code, output).toBe(0);
    return output;
  }

  test('drizzle-kit push leaves the table alone', async () => {
    const dialect = kind === 'postgres' ? 'postgresql' : 'mysql';
    const output = await expectTableKept('drizzle', async (folder, url) =>
      succeed(folder, await toolOf('drizzle-kit'), [
        'push',
        '--force',
        '--dialect',
        dialect,
        '--schema',
        'db.ts',
        '--url',
        url,
      ]),
    );
    expect(output).toContain('No changes detected');
  });

  test("TypeORM's synchronize leaves the table alone", async () => {
    const output = await expectTableKept('typeorm', async (_, url) => {
      await using app = await openApp('typeorm', url);
      await (app.client as unknown as { synchronize(drop: boolean): Promise<void> }).synchronize(false);
      return JSON.stringify(await runSql(url, 'select count(*) as n from payments'));
    });
    expect(output).toMatch(/"n":"?1/);
  });

  test('prisma migrate dev reports no drift', async ({ skip }) => {
    const prisma = await toolOf('prisma');
    const output = await expectTableKept('prisma', async (folder, url) => {
      // Prisma downloads its schema engine at the first command.
      const version = await run(folder, prisma, ['version']);
      skip(version.code !== 0, "Prisma's schema engine cannot be downloaded.");
      folder.write(
        'schema.prisma',
        readFileSync(path.join(await ormPackages.directory(), `${kind}.prisma`), 'utf8'),
      );
      return succeed(folder, prisma, [
        'migrate',
        'dev',
        '--name',
        'first',
        '--schema',
        'schema.prisma',
        '--url',
        url,
      ]);
    });
    expect(output).toContain('Already in sync');
  });
});
