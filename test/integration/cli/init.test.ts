import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { waitUntil } from '@strandline/test-kit';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { configNames } from '../../../packages/cli/src/config/find-config.js';
import { loadConfig } from '../../../packages/cli/src/config/load-config.js';
import { foreignTable, shop } from '../shared/foreign-outbox.js';
import {
  ONLY_ITS_DATABASE,
  BIN,
  runCommand,
  StrandlineCommand,
  type Answered,
} from '../shared/strandline-command.js';

afterEach(() => {
  vi.unstubAllEnvs();
});

const strandline = (...args: string[]): Promise<Answered> => runCommand(args);

/** The working directory of one test, away from the repository: no package.json, no tsconfig. */
class Folder implements Disposable {
  readonly #path = mkdtempSync(path.join(tmpdir(), 'strandline-init-'));
  readonly #before = process.cwd();

  constructor() {
    process.chdir(this.#path);
  }

  read(name: string): string {
    return readFileSync(path.join(this.#path, name), 'utf8');
  }

  get texts(): string[] {
    return readdirSync(this.#path, { withFileTypes: true })
      .filter((entry) => entry.isFile() && !entry.name.startsWith('.env'))
      .map(({ name }) => this.read(name));
  }

  [Symbol.dispose](): void {
    process.chdir(this.#before);
    rmSync(this.#path, { recursive: true });
  }
}

interface Report {
  readonly steps: readonly { readonly text: string; readonly done: boolean; readonly by: string | null }[];
  readonly config: { readonly result: string };
  readonly variables: readonly object[];
}

function urlIn(envFile: string): URL {
  return new URL(/^STRANDLINE_DATABASE_URL=(.*)$/m.exec(envFile)?.[1] ?? '');
}

interface Handled {
  readonly key: string;
  readonly type: string | null;
  readonly payload: string | null;
}

/** The config with a handler of one's own. */
function withHandler(config: string): string {
  const own = config.replace(
    /ctx\.log\.info\(.*\);/,
    'globalThis.handled.push({ key: event.key, type: event.type, payload: event.payloadText });',
  );
  expect(own).not.toBe(config);
  return own;
}

const CASES = [
  ['postgres', 'Debezium'],
  ['postgres', 'Rails'],
  ['postgres', 'camelCase'],
  ['mysql', 'Debezium'],
  ['mysql', 'Rails'],
  ['mysql', 'camelCase'],
  ['mariadb', 'Rails'],
] as const;

/** The steps that remain after --apply: stock MySQL has no GTIDs, which init advises and leaves to the operator. */
const adviceOn = (kind: string) =>
  kind === 'mysql' ? [{ text: expect.stringContaining('gtid_mode') as string }] : [];

describe.each(CASES)('strandline init on %s, with a table as of %s', (kind, layout) => {
  test('writes a config that runs in order, as a user that may do little else', async () => {
    await using db = await shop(kind);
    using folder = new Folder();
    const { table, inserts, keys, type } = foreignTable(layout, kind);
    await db.run(table);
    await db.run('create table users (id bigint primary key, email varchar(100), settings text)');
    const args = ['init', '--url', db.url, '--role', db.role];

    const first = await strandline(...args, '--apply');
    expect(first, first.stderr).toMatchObject({
      code: 0,
      stderr: expect.stringMatching(ONLY_ITS_DATABASE) as string,
    });
    expect(first.stdout).toContain('npx strandline run');
    const env = folder.read('.env.strandline');
    expect(statSync('.env.strandline').mode & 0o777).toBe(0o600);
    expect(folder.read('.gitignore')).toBe('.env.strandline\n/offsets/\n');

    const second = await strandline(...args, '--apply', '--json');
    expect(second).toMatchObject({ code: 0, stderr: expect.stringMatching(ONLY_ITS_DATABASE) as string });
    expect(JSON.parse(second.stdout) as Report).toMatchObject({
      ...{ steps: adviceOn(kind), variables: [], config: { result: 'same' }, envFile: { result: 'same' } },
    });
    expect(folder.read('.env.strandline')).toBe(env);

    const secrets = [new URL(db.url).password, urlIn(env).password];
    for (const secret of secrets) {
      expect(secret.length).toBeGreaterThan(8);
      for (const text of [first.stdout, second.stdout, ...folder.texts]) expect(text).not.toContain(secret);
    }
    expect(urlIn(env).username).toBe(db.role);

    vi.stubEnv('STRANDLINE_DATABASE_URL', urlIn(env).href);
    const doctor = await strandline('doctor', '--json');
    expect(doctor.stderr).toBe('');
    expect(doctor.stdout).not.toContain('cannot query');
    // On the others newcomer.test.ts runs each config, by the command.
    if (kind !== 'mariadb') return;

    // Under another name: a module is loaded once.
    const config = path.resolve('own.config.ts');
    writeFileSync(config, withHandler(folder.read('strandline.config.ts')));
    const handled: Handled[] = [];
    Object.assign(globalThis, { handled });
    vi.stubEnv('LOG_LEVEL', 'silent');
    const [pipeline] = await loadConfig(config);
    if (pipeline === undefined) throw new Error('the config has no pipeline');
    await pipeline.start();
    try {
      expect(await db.sessionsOfRole()).toBeGreaterThan(0);
      for (const insert of inserts) await db.run(insert);
      await waitUntil('all were handled', () => Promise.resolve(handled.length === inserts.length));
    } finally {
      await pipeline.stop();
    }
    const numbersOf = (key: string): number[] =>
      handled
        .filter((event) => event.key === key)
        .map(({ payload }) => (JSON.parse(payload ?? '') as { version: number }).version);
    expect(keys.map(numbersOf)).toEqual([
      [2, 4, 6],
      [1, 3, 5],
    ]);
    expect(new Set(handled.map((event) => event.type))).toEqual(new Set([type]));
  });
});

describe('strandline init', () => {
  test('writes and runs nothing with --dry-run, and nothing on the server without --apply', async () => {
    await using db = await shop('postgres');
    using folder = new Folder();
    await db.run(foreignTable('Rails', 'postgres').table);
    const args = ['init', '--url', db.url, '--role', db.role, '--json'];
    const dry = JSON.parse((await strandline(...args, '--dry-run')).stdout) as Report;
    expect(readdirSync('.')).toEqual([]);
    expect(dry.config.result).toBe('dry run');
    expect(dry.steps.map(({ text }) => text.split(' ').slice(0, 2).join(' '))).toEqual([
      'create role',
      'grant select',
      'create schema',
      'grant usage,',
      'create publication',
    ]);
    const plain = JSON.parse((await strandline(...args)).stdout) as Report;
    expect(plain.steps).toEqual(dry.steps);
    expect(readdirSync('.')).toEqual(['.gitignore', 'strandline.config.ts']);

    // And a config of somebody's own is left alone.
    writeFileSync('strandline.config.ts', '// mine');
    const kept = JSON.parse((await strandline(...args)).stdout) as Report;
    expect([kept.config.result, folder.read('strandline.config.ts')]).toEqual(['kept', '// mine']);
    const forced = JSON.parse((await strandline(...args, '--force')).stdout) as Report;
    expect(forced.config.result).toBe('overwritten');
  });

  test('run again, keeps the config under any name, writes no other, and names setup', async () => {
    await using db = await shop('postgres');
    using folder = new Folder();
    await db.run(foreignTable('Rails', 'postgres').table);
    const args = ['init', '--url', db.url, '--role', db.role, '--apply', '--json'];
    const again = async (...flags: string[]): Promise<Report> => {
      const answer = await strandline(...args, ...flags);
      expect(answer).toMatchObject({ code: 0, stderr: expect.stringMatching(ONLY_ITS_DATABASE) as string });
      return JSON.parse(answer.stdout) as Report;
    };
    await again('--out', 'strandline.config.mjs');
    expect((await again()).config).toMatchObject({ file: 'strandline.config.mjs', result: 'same' });
    rmSync('strandline.config.mjs');
    const env = folder.read('.env.strandline');

    for (const file of [...configNames, 'strandline.config.cjs', 'named.mjs']) {
      if (file === 'named.mjs') vi.stubEnv('STRANDLINE_CONFIG', file);
      writeFileSync(file, '// mine');
      const { code, stdout, stderr } = await strandline(...args);
      expect([code, stderr]).toEqual([2, expect.stringMatching(/CLI_INIT_CONFIG[^]*strandline setup/)]);
      expect(JSON.parse(stdout)).toMatchObject({ config: { file, result: 'kept' }, steps: [] });
      expect([folder.read(file), folder.read('.env.strandline')]).toEqual(['// mine', env]);
      const result = /\.(ya?ml|cjs)$/.test(file) ? 'kept' : 'overwritten';
      const forced = await strandline(...args, '--force');
      expect([forced.code, JSON.parse(forced.stdout)]).toMatchObject([
        result === 'kept' ? 2 : 0,
        { config: { file, result } },
      ]);
      rmSync(file);
      expect(readdirSync('.').filter((name) => name.includes('config'))).toEqual([]);
    }
  });

  test('warns if --out adds a second config, and so do the other commands', async () => {
    await using db = await shop('postgres');
    using folder = new Folder();
    await db.run(foreignTable('Rails', 'postgres').table);
    writeFileSync('strandline.yaml', '# mine');
    const warning = 'use strandline.config.js and ignore strandline.yaml';
    const second = await strandline('init', '--url', db.url, '--json', '--out', 'strandline.config.js');
    expect(second.stderr).toContain(warning);
    expect((JSON.parse(second.stdout) as Report).config.result).toBe('written');
    expect(folder.read('strandline.yaml')).toBe('# mine');
    writeFileSync('strandline.config.js', '');
    expect((await strandline('status', '--json')).stderr).toContain(warning);
    const run = new StrandlineCommand(process.cwd(), ['run'], {});
    await run.exitCode();
    expect(run.stderr).toMatch(new RegExp(`"level":40.*${warning}`));
  });

  test.each([
    [[], '.env.strandline'],
    [['--variables', '.env'], '.env'],
  ])('asks for no password in a dry run with %j, because --apply generates it', async (flags, file) => {
    await using db = await shop('postgres');
    using folder = new Folder();
    await db.run(foreignTable('Rails', 'postgres').table);
    const args = ['init', '--url', db.url, '--role', db.role, ...flags];
    const { stdout } = await strandline(...args, '--dry-run');
    expect(stdout).toContain(`--apply generates <password> and saves it in ${file}.\n`);
    expect(stdout).not.toContain('Replace');
    await strandline(...args, '--apply');
    expect(urlIn(folder.read(file)).password).not.toBe('');
  });

  // The limit on a file's size lets the shorter files through.
  test.runIf(process.platform === 'linux').each([
    ['.gitignore', 100],
    ['.env.strandline', 300],
    ['strandline.config.ts', 600],
  ])('leaves %s intact, and runs no statement, if the disk has no room for it', async (name, room) => {
    await using db = await shop('postgres');
    using folder = new Folder();
    await db.run(foreignTable('Rails', 'postgres').table);
    const mine = `# ${'mine '.repeat(room / 5)}\n`;
    writeFileSync(name, mine);
    const init = new StrandlineCommand(
      '.',
      ['init', '--url', db.url, '--role', db.role, '--apply', '--force'],
      {
        program: ['prlimit', `--fsize=${String(room)}`, process.execPath, BIN],
      },
    );
    expect(await init.exitCode()).toBe(1);
    expect(init.stderr).toContain(`${name} (EFBIG)`);
    expect(init.stdout).not.toContain('Statements that were run');
    expect(folder.read(name)).toBe(mine);
    expect(readdirSync('.').filter((file) => file.endsWith('.tmp'))).toEqual([]);
  });

  test('does its work to the end when nobody reads what it prints', async () => {
    await using db = await shop('postgres');
    using folder = new Folder();
    await db.run(foreignTable('Rails', 'postgres').table);
    const gone = Object.assign(new Error('write EPIPE'), { code: 'EPIPE' });
    const ran = await runCommand(['init', '--url', db.url, '--role', db.role, '--apply'], gone);
    expect(ran).toMatchObject({ code: 0, stderr: expect.stringMatching(ONLY_ITS_DATABASE) as string });
    expect(folder.read('strandline.config.ts')).toContain('outbox_events');
    vi.stubEnv('STRANDLINE_DATABASE_URL', urlIn(folder.read('.env.strandline')).href);
    const doctor = await strandline('doctor', '--json');
    expect(doctor.stderr).toBe('');
  });

  test('stops at the first statement that is refused, says what was done, and goes on from there', async () => {
    await using db = await shop('postgres');
    using folder = new Folder();
    await db.run(foreignTable('Rails', 'postgres').table);
    // The right to make publications is seen only when one is made: an event trigger refuses it.
    await db.run(`create function no_publications() returns event_trigger language plpgsql as $$ begin raise exception 'not here'; end $$;
      create event trigger no_publications on ddl_command_start when tag in ('CREATE PUBLICATION') execute function no_publications()`);
    const args = ['init', '--url', db.url, '--role', db.role, '--apply', '--json'];
    const refused = await strandline(...args);
    expect(refused.code).toBe(1);
    expect(refused.stderr).toMatch(/SETUP_STATEMENT[\s\S]*create publication[\s\S]*not here/);
    const { steps } = JSON.parse(refused.stdout) as Report;
    expect(steps.map(({ done }) => done)).toEqual([true, true, true, true, false]);
    const env = folder.read('.env.strandline');
    await db.run('drop event trigger no_publications');
    const again = await strandline(...args);
    expect(
      (JSON.parse(again.stdout) as Report).steps.map(({ text, done }) => [text.slice(0, 18), done]),
    ).toEqual([['create publication', true]]);
    expect(folder.read('.env.strandline')).toBe(env);
  });

  test.each(['postgres', 'mysql'] as const)('makes the table of the preset on %s', async (kind) => {
    await using db = await shop(kind);
    using folder = new Folder();
    const args = ['init', '--url', db.url, '--role', db.role, '--create-table', '--apply', '--json'];
    const first = JSON.parse((await strandline(...args)).stdout) as Report;
    expect(first.steps[0]).toMatchObject({
      text: expect.stringContaining('strandline_outbox') as string,
      done: true,
    });
    expect(JSON.parse((await strandline(...args)).stdout)).toMatchObject({ steps: adviceOn(kind) });
    expect(folder.read('strandline.config.ts')).toContain("preset: 'strandline'");
    expect(folder.read('strandline.config.ts')).toMatch(
      /order of seq, not in commit order.*\n.*\n {2}onGap: 'repair',\n/,
    );
  });

  test.each(['postgres', 'mysql'] as const)(
    'orders the snapshot of a table that it creates on %s',
    async (kind) => {
      await using db = await shop(kind);
      using folder = new Folder();
      const flags = ['--create-table', '--start', 'snapshot', '--apply'];
      expect(await strandline('init', '--url', db.url, '--role', db.role, ...flags)).toMatchObject({
        code: 0,
      });
      // The preset has the order.
      expect(folder.read('strandline.config.ts')).toMatch(/preset: 'strandline'[^]*tart: 'snapshot'/);
    },
  );

  test('names the flag that is missing, and answers 2', async () => {
    await using db = await shop('postgres');
    using folder = new Folder();
    vi.stubEnv('DATABASE_URL', '');
    expect(await strandline('init')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('--url') as string,
    });
    vi.stubEnv('DATABASE_URL', db.url);
    const nothing = await strandline('init');
    expect(nothing).toMatchObject({ code: 2, stderr: expect.stringContaining('--table') as string });
    await db.run(
      'create table outbox (id bigint primary key, order_id bigint, customer_id bigint, payload jsonb)',
    );
    const unsure = await strandline('init');
    expect(unsure).toMatchObject({ code: 2, stderr: expect.stringMatching(/--key[\s\S]*/) as string });
    expect(unsure.stderr).toMatch(/--key order_id .*\n.*--key customer_id /);
    const wrong = await strandline('init', '--key', 'order');
    expect(wrong).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('has no column "order"') as string,
    });
    const away = await strandline('init', '--url', 'mysql://root:hunter2@127.0.0.1:1/shop');
    expect(away).toMatchObject({ code: 1, stderr: expect.stringContaining('SETUP_UNREACHABLE') as string });
    expect(away.stderr).not.toContain('hunter2');
    expect(folder.texts).toEqual([]);
  });
});
