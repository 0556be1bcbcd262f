import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseEnv } from 'node:util';
import { runSql, waitUntil } from '@strandline/test-kit';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { InitReport } from '../../../packages/cli/src/init/report.js';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { CommandFolder, CONFIG, type Answered } from '../shared/strandline-command.js';

const STUB = /ctx\.log\.info\(.*\);/;

describe.each(['postgres', 'mysql', 'mariadb'] as const)('init on %s', { timeout: 120_000 }, (kind) => {
  const isPostgres = kind === 'postgres';
  let server: EnvironmentServer;

  beforeAll(async () => {
    server = await environmentServer(kind);
    return () => server[Symbol.asyncDispose]();
  });

  /** What the `init` of 0.7.0 wrote in this database, for a pipeline of the same name. */
  function released(database: string): string {
    const file = `0.7.0-${isPostgres ? 'postgres' : 'mysql'}.txt`;
    return readFileSync(path.join(import.meta.dirname, 'released-configs', file), 'utf8')
      .replaceAll('shop', database)
      .replace("'orders'", `'${database}'`);
  }

  /** A config that names its MySQL database in the table, and perhaps in the SQL store. */
  function naming(database: string, namesStore = true): string {
    const config = released(database).replace("table: 'outbox'", `table: '${database}.outbox'`);
    const store = `deadLetters({ mysql: { url: env('STRANDLINE_DATABASE_URL') }, schema: 'strandline_${database}' })`;
    return namesStore
      ? config.replace('import {', '$& deadLetters,').replace('  offsets:', `  deadLetters: ${store},\n$&`)
      : config;
  }

  /** A new database, and a folder with a config. The role has the name of the database. */
  async function project(name: string, config: string, file = CONFIG) {
    await server.create(name);
    const folder = new CommandFolder();
    onTestFinished(() => folder[Symbol.asyncDispose]());
    const read = (one: string) => readFileSync(folder.file(one), 'utf8');
    const write = (text: string) => {
      writeFileSync(folder.file(file), text);
    };
    write(config);
    const ask = async (args: string[], env: Record<string, string> = {}): Promise<Answered> => {
      const command = folder.start(args, { env });
      return { code: (await command.exitCode()) ?? -1, stdout: command.stdout, stderr: command.stderr };
    };
    const flags = ['init', '--role', name, '--key', 'aggregate_id', '--json'];
    const init = (...more: string[]) => ask([...flags, '--url', server.url(name), ...more]);
    return {
      ...{ folder, read, write, ask, flags, init },
      apply: async (...more: string[]) => reportOf(await init('--apply', ...more)),
      /** Runs the pipeline until it has handled an event that is written after its start. Resolves with the ids. */
      async delivered(): Promise<string[]> {
        const run = folder.start(['run'], { env: parseEnv(read('.env.strandline')) });
        await run.says('"msg":"ready');
        await server.pay(name, 1);
        const [{ id } = {}] = await runSql(server.url(name), 'select max(id) as id from outbox');
        const ids = () => [...run.stderr.matchAll(/"id":"(\d+)".*"handled"/g)].map(([, one = '']) => one);
        await waitUntil('the event is handled', () => ids().includes(String(id)));
        run.child.kill('SIGTERM');
        expect(await run.exitCode()).toBe(0);
        return ids();
      },
    };
  }

  function reportOf({ code, stdout, stderr }: Answered): InitReport {
    expect(code, stderr + stdout).toBe(0);
    return JSON.parse(stdout) as InitReport;
  }

  const textsOf = ({ steps }: InitReport) => steps.map(({ text }) => text).join('\n');

  test('checks the unedited config of 0.7.0', async () => {
    const name = 'released';
    const shop = await project(name, released(name));
    expect(await shop.apply()).toMatchObject({ complete: true, checks: { skipped: null } });
    await server.run(
      isPostgres ? `alter role ${name} connection limit 7` : `alter user ${name} with max_user_connections 8`,
    );
    const { complete, checks } = JSON.parse((await shop.init('--apply')).stdout) as InitReport;
    const failed = checks?.findings.filter(({ result }) => result === 'fail').map(({ check }) => check);
    expect([complete, failed?.join()]).toEqual([false, expect.stringContaining('-connections')]);
  });

  test("grants for the options of a config with the user's code, and records its first start", async () => {
    const config = released('coded')
      .replace('// prune: {', 'prune: {')
      .replace(/<column.*>/, 'id');
    const shop = await project('coded', `console.log('loaded'); setInterval(() => {}, 1000);\n${config}`);
    const report = await shop.apply();
    expect(textsOf(report)).toMatch(/grant .*delete on \S*outbox/);
    expect(report.notes.join()).toContain('delivers every row');
    expect(report.checks?.skipped).toContain(CONFIG);
    shop.write(released('coded'));
    await server.pay('coded', 1);
    expect(await shop.delivered()).toEqual(['1', '2']);
  });

  test("gives a config no administrator's login, and follows the flags if it needs one", async () => {
    const connect = isPostgres
      ? "const client = new (await import('pg')).default.Client(process.env.DATABASE_URL); await client.connect();"
      : "const client = await (await import('mysql2/promise')).createConnection(process.env.DATABASE_URL);";
    const shop = await project(
      'guarded',
      `import { writeFileSync } from 'node:fs';
      writeFileSync('seen', JSON.stringify([process.argv, process.env]));
      ${connect}
      await client.query('create table totals (id int)');
      ${released('guarded')}`,
    );
    const url = server.url('guarded');
    const { username, password } = new URL(url);
    const bare = Object.assign(new URL(url), { password: '' }).href;
    writeFileSync(shop.folder.file('url'), url);
    const ways: [string[], Record<string, string>][] = [
      [['--dry-run', '--url', url], { ADMIN_URL: url }],
      [['--dry-run'], { DATABASE_URL: bare, [isPostgres ? 'PGPASSWORD' : 'MYSQL_PWD']: password }],
      [['--dry-run'], { DATABASE_URL_FILE: shop.folder.file('url') }],
      [['--apply'], { DATABASE_URL: url }],
    ];
    for (const [flags, env] of ways) {
      rmSync(shop.folder.file('seen'), { force: true });
      const report = reportOf(await shop.ask([...shop.flags, ...flags], env));
      expect([report.pipeline, report.notes.join()]).toEqual([
        'guarded',
        expect.stringContaining('cannot be loaded here'),
      ]);
      expect(textsOf(report)).toMatch(/grant select on \S*outbox/);
      const [argv, seen] = JSON.parse(shop.read('seen')) as [string[], Record<string, string>];
      expect(JSON.stringify([argv, seen])).not.toContain(`//${username}`);
      for (const [name, value] of Object.entries(env)) expect(seen[name]).not.toBe(value);
    }
    await expect(runSql(url, 'select * from totals')).rejects.toThrow(/exist/);
  });

  if (isPostgres) {
    test("setup keeps the administrator's URL out of a config's arguments", async () => {
      const top = "import { writeFileSync } from 'node:fs'; writeFileSync('seen', process.argv.join());";
      const shop = await project('argv', `${top}\n${released('argv')}`);
      const { code, stderr } = await shop.ask(['setup', '--sql', `--url=${server.url('argv')}`]);
      expect(code, stderr).toBe(0);
      expect(shop.read('seen')).toContain(':<password>@');
    });
    return;
  }

  describe("beside production's config", () => {
    test.each([
      ['named', true],
      ['implied', false],
    ])('refuses, and its remedy separates the environments (%s store)', async (name, namesStore) => {
      const live = await project(name, '');
      let config = naming(name, namesStore).replace('./offsets', live.folder.file('offsets'));
      live.write(config);
      await live.apply();
      expect(await live.delivered()).toEqual(['1']);
      await server.pay(name, 2);

      const staging = await project(`${name}_staging`, config);
      let refusal = '';
      for (const flags of [['--dry-run'], [], ['--apply']]) {
        const { code, stdout, stderr } = await staging.init(...flags);
        expect([code, stdout, stderr]).toEqual([2, '', expect.stringContaining('SETUP_TABLE')]);
        refusal = stderr;
      }
      expect(existsSync(staging.folder.file('.env.strandline'))).toBe(false);
      expect(refusal).not.toMatch(/--name|reset/);

      const [, from = '', to = ''] = /change ('.*?') to ('.*?')/.exec(refusal) ?? [];
      config = config.replace(from, to);
      if (refusal.includes('remove deadLetters')) config = config.replace(/^ {2}deadLetters:.*\n/m, '');
      for (const one of [live, staging]) one.write(config);
      expect(await staging.apply()).toMatchObject({ complete: true });
      expect(await staging.delivered()).toEqual(['1']);
      expect(await live.delivered()).toEqual(['2', '3']);
    });

    const tables = (list: string) => (text: string) =>
      text.replace('outbox: {', 'outboxes: {').replace(/table: .*/, `table: ${list},`);
    const yaml = () =>
      `name: orders
source: { mysql: { url: '\${DATABASE_URL}', outbox: { table: yaml.outbox, id: id, key: aggregate_id } } }
offsets: { file: { directory: ./offsets } }
handle: { webhook: { url: 'http://127.0.0.1:1/', secret: whsec_${Buffer.alloc(32, 1).toString('base64')} } }`;
    test.each([
      ['pattern', tables("'pattern.outbo*'")],
      ['several', tables("['outbox', 'several.payments']")],
      ['edited', (text: string) => text.replace(STUB, 'console.log(event.id);')],
      [
        'webhook',
        (text: string) =>
          text
            .replace('mysql }', 'mysql, webhook }')
            .replace(
              /handle\([^]*\n {2}\}/,
              "handle: webhook({ url: env('WEBHOOK_URL'), secret: env('WEBHOOK_SECRET') })",
            ),
      ],
      ['yaml', yaml],
    ])('refuses any form of it: %s', async (name, edit) => {
      await server.create(name);
      if (name === 'several')
        await server.run('drop table several.payments', 'create table several.payments like several.outbox');
      const file = name === 'yaml' ? 'strandline.yaml' : CONFIG;
      const staging = await project(`${name}_staging`, edit(naming(name)), file);
      const { code, stderr } = await staging.init('--apply');
      expect([code, stderr]).toEqual([2, expect.stringContaining(`reads ${name}.`)]);
    });

    test.each([
      ['flagged', (text: string) => text, ['--table', 'outbox']],
      ['halfway', (text: string) => text.replace("'halfway.outbox'", "'outbox'"), []],
    ])('only warns if it grants nothing of production: %s', async (name, edit, flags) => {
      await server.create(name);
      const staging = await project(`${name}_staging`, edit(naming(name)));
      const report = await staging.apply(...flags);
      expect(report.notes.join()).toContain('another environment');
      expect(report).toMatchObject({ complete: false, checks: { findings: [] } });
      expect(textsOf(report)).not.toContain(`${name}\``);
    });
  });

  describe('beside a config that reads another database on purpose', () => {
    const reading = (name: string, table: string) =>
      released(name).replace("table: 'outbox'", `table: '${table}'`);

    test('grants that table with a warning if this database has none of its name', async () => {
      await server.create('billing');
      const shop = await project('reader', reading('reader', 'billing.outbox'));
      await server.run('drop table reader.outbox');
      const report = await shop.apply();
      expect(report).toMatchObject({ complete: true, outbox: { table: 'billing.outbox' } });
      expect(report.notes.join()).toContain('it would take the events of billing');
    });

    test('otherwise needs the flag of its remedy once', async () => {
      await server.create('sales');
      const shop = await project('twofold', reading('twofold', 'sales.outbox'));
      const flags = /give init (.*)\./.exec((await shop.init('--apply')).stderr)?.[1]?.split(' ') ?? [];
      expect(textsOf(await shop.apply(...flags))).toContain('grant select on `sales`.`outbox`');
      expect((await shop.apply()).steps).toEqual([]);
    });

    test('grants a pattern of tenants', async () => {
      await server.create('tenant_a');
      const shop = await project(
        'landlord',
        reading('landlord', 'tenant_*.outbox').replace('outbox: {', 'outboxes: {'),
      );
      expect(await shop.apply()).toMatchObject({ complete: true });
    });
  });
});
