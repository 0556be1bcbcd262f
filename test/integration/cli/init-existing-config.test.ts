import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseEnv } from 'node:util';
import { runSql, waitUntil } from '@strandline/test-kit';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { CommandFolder, CONFIG, type Answered } from '../shared/strandline-command.js';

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

  /** A new database, and a folder with a config. */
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
    const url = ['--url', server.url(name)];
    return {
      ...{ folder, read, write, ask },
      init: (...flags: string[]) => ask(['init', ...url, ...flags]),
      setUp: () => ask(['setup', ...url]),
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

  const succeeds = ({ code, stdout, stderr }: Answered): string => {
    expect(code, stderr + stdout).toBe(0);
    return stdout;
  };

  test('loads no config, changes nothing beside one, and names the setup that leads to delivery', async () => {
    const config = `import { writeFileSync } from 'node:fs'; writeFileSync('loaded', '');\n${released('coded')}`;
    const shop = await project('coded', config);
    const files = readdirSync(shop.folder.file('.'));
    const command = /strandline setup --config \S+ --url '\S+:<password>@\S+'$/m;
    const flags = ['--role', 'coded', '--key', 'aggregate_id'];
    expect(succeeds(await shop.init(...flags))).toMatch(command);
    expect(succeeds(await shop.init(...flags, '--dry-run'))).toMatch(command);
    const refused = await shop.init(...flags, '--apply');
    expect([refused.code, refused.stderr]).toEqual([2, expect.stringMatching(command)]);
    const withoutUrl = await shop.ask(['init', '--apply'], { DATABASE_URL: '' });
    expect([withoutUrl.code, withoutUrl.stderr]).toEqual([2, expect.stringContaining('strandline setup')]);
    expect([readdirSync(shop.folder.file('.')), shop.read(CONFIG)]).toEqual([files, config]);
    const roles = isPostgres ? 'pg_roles where rolname' : 'mysql.user where user';
    expect(await runSql(server.url('coded'), `select 1 from ${roles} = 'coded'`)).toEqual([]);

    succeeds(await shop.setUp());
    await server.pay('coded', 1);
    expect(await shop.delivered()).toEqual(['1', '2']);
  });

  test('continues beside its own config, and draws no line in an outbox that has rows', async () => {
    const shop = await project('early', '');
    await server.pay('early', 1);
    const flags = ['--role', 'early', '--key', 'aggregate_id'];
    succeeds(await shop.init(...flags));
    expect(succeeds(await shop.init(...flags, '--apply'))).toMatch(/is up to date.*strandline setup/);
    await server.pay('early', 2);
    expect(succeeds(await shop.init(...flags, '--apply'))).toContain('will skip the existing rows');
    expect(await shop.delivered()).toEqual(['3']);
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

  describe("setup with production's config", () => {
    test.each([
      ['named', true],
      ['implied', false],
    ])('refuses, and its remedy separates the environments (%s store)', async (name, namesStore) => {
      const live = await project(name, '');
      let config = naming(name, namesStore).replace('./offsets', live.folder.file('offsets'));
      live.write(config);
      succeeds(await live.setUp());
      expect(await live.delivered()).toEqual(['1']);
      await server.pay(name, 2);

      const staging = await project(`${name}_staging`, config);
      const { code, stdout, stderr: refusal } = await staging.setUp();
      expect([code, stdout, refusal]).toEqual([1, '', expect.stringContaining('SETUP_TABLE')]);
      expect(existsSync(staging.folder.file('.env.strandline'))).toBe(false);
      expect(refusal).not.toMatch(/reset/);

      const [, from = '', to = ''] = /change ('.*?') to ('.*?')/.exec(refusal) ?? [];
      config = config.replace(from, to);
      if (refusal.includes('remove deadLetters')) config = config.replace(/^ {2}deadLetters:.*\n/m, '');
      for (const one of [live, staging]) one.write(config);
      succeeds(await staging.setUp());
      expect(await staging.delivered()).toEqual(['1']);
      expect(await live.delivered()).toEqual(['2', '3']);
    });

    test('refuses it also if this database has no outbox yet', async () => {
      const live = await project('bare', naming('bare'));
      succeeds(await live.setUp());
      expect(await live.delivered()).toEqual(['1']);
      const staging = await project('bare_staging', naming('bare'));
      await server.run('drop table bare_staging.outbox');
      const { code, stderr } = await staging.setUp();
      expect([code, stderr]).toEqual([1, expect.stringContaining('SETUP_TABLE')]);
    });

    const tables = (list: string) => (text: string) =>
      text.replace('outbox: {', 'outboxes: {').replace(/table: .*/, `table: ${list},`);
    const yaml = () =>
      `name: orders
source: { mysql: { url: '\${STRANDLINE_DATABASE_URL}', outbox: { table: yaml.outbox, id: id, key: aggregate_id } } }
offsets: { file: { directory: ./offsets } }
handle: { webhook: { url: 'http://127.0.0.1:1/', secret: whsec_${Buffer.alloc(32, 1).toString('base64')} } }`;
    test.each([
      ['pattern', tables("'pattern.outbo*'")],
      ['several', tables("['outbox', 'several.payments']")],
      ['yaml', yaml],
    ])('refuses any form of it: %s', async (name, edit) => {
      await server.create(name);
      if (name === 'several')
        await server.run('drop table several.payments', 'create table several.payments like several.outbox');
      const file = name === 'yaml' ? 'strandline.yaml' : CONFIG;
      const staging = await project(`${name}_staging`, edit(naming(name)), file);
      const { code, stderr } = await staging.setUp();
      expect([code, stderr]).toEqual([1, expect.stringContaining(`reads ${name}.`)]);
    });
  });

  test('the remedy for a config that reads another database on purpose leads to delivery', async () => {
    await server.create('sales');
    const shop = await project('twofold', released('twofold').replace("'outbox'", "'sales.outbox'"));
    const flags = /give init (.*), and delete/.exec((await shop.setUp()).stderr)?.[1]?.split(' ') ?? [];
    expect(succeeds(await shop.init(...flags, '--role', 'twofold'))).toContain('`sales`.`outbox`');
    rmSync(shop.folder.file('unused.ts'));
    succeeds(await shop.setUp());
    await server.pay('sales', 1);
    await shop.folder.start(['run']).says('"msg":"handled"');
  });

  test("a pattern of tenants is accepted beside the main database's own outbox", async () => {
    await server.create('tenant_a');
    const config = released('main').replace('outbox: {', 'outboxes: {');
    const shop = await project('main', config.replace(/table: .*/, "table: 'tenant_*.outbox',"));
    succeeds(await shop.setUp());
    // The administrator sees both tables.
    const run = shop.folder.start(['run'], { env: { STRANDLINE_DATABASE_URL: server.url('main') } });
    await run.says('"msg":"ready');
    await server.pay('tenant_a', 1);
    await run.says('"msg":"handled"');
  });
});
