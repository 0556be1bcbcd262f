import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import {
  BIN,
  CONFIG,
  CommandFolder,
  type Answered,
  type StrandlineCommand,
} from '../shared/strandline-command.js';

type Texts = Readonly<Record<string, string>>;

const SHOP = 'postgres://role:hunter2@127.0.0.1:1/shop';
const APP = 'postgres://app:hunter2@127.0.0.1:1/shop';
const OTHER = 'postgres://app:hunter2@127.0.0.1:1/other';
const REDIS = 'redis://127.0.0.1:1/1';
const OTHER_REDIS = 'redis://127.0.0.1:1/2';
const ROLE = `STRANDLINE_DATABASE_URL=${SHOP}\n`;
const CLIENT = 'export const client = process.env.DATABASE_URL;';
const IMPORTS_CLIENT = "import { client } from './db.mjs';";

/** `migrate` needs no server for these pipelines, and prints the expression `shown`. */
function config({ before = '', urls = ["env('STRANDLINE_DATABASE_URL')"], shown = 'url' } = {}): string {
  return `import { definePipeline, env, memoryOffsets, postgres } from 'strandline';
    ${before}
    export default [${urls.join()}].map((url, index) => {
      const source = postgres({ url, outbox: { preset: 'strandline' } });
      const { name } = definePipeline({ name: 'p' + index, source, offsets: memoryOffsets(), handle() {} });
      const report = { name: 'x', to: 1, sql: String(${shown}) };
      return { name, source, start() {}, async stop() {}, status() {}, erase() {}, finished: null, deadLetters: { migrate: () => report } };
    });`;
}

/** It runs without a server. */
function running(handle: string): string {
  return `import { definePipeline, memoryOffsets } from 'strandline';
    import { memorySource } from 'strandline/testing';
    const source = memorySource();
    source.append({ key: 'a' });
    export default definePipeline({ name: 'orders', source, offsets: memoryOffsets(), ${handle} });`;
}

class Project extends CommandFolder {
  constructor(files: Texts) {
    super();
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(path.dirname(this.file(name)), { recursive: true });
      writeFileSync(this.file(name), text);
    }
  }

  launch(args: readonly string[], env: Partial<Texts> = {}): StrandlineCommand {
    const unset = { STRANDLINE_DATABASE_URL: undefined, DATABASE_URL: undefined, REDIS_URL: undefined };
    return this.start(args, { program: [process.execPath, BIN], env: { ...unset, ...env } });
  }
}

async function answer(
  files: Texts,
  env: Texts = {},
  args: readonly string[] = ['migrate'],
): Promise<Answered> {
  await using project = new Project({ [CONFIG]: config(), ...files });
  const command = project.launch(args, env);
  const code = (await command.exitCode()) ?? -1;
  expect(command.stderr).not.toContain('hunter2');
  return { code, stdout: command.stdout.trim(), stderr: command.stderr };
}

function loaded(file: string, stdout: string): Answered {
  return {
    code: 0,
    stdout,
    stderr: `strandline: loaded ${file}, because STRANDLINE_DATABASE_URL is not set\n`,
  };
}

async function prints(command: StrandlineCommand, text: string): Promise<void> {
  const ended = command.exitCode().then(() => true);
  while (!command.stdout.includes(text))
    if (await Promise.race([ended, once(command.child.stdout, 'data').then(() => false)]))
      throw new Error(`It ended and did not print ${text}, but said:\n${command.stderr}`);
}

describe('without --dotenv, a command', { timeout: 60_000 }, () => {
  test.each<[string, Texts, Texts, Answered]>([
    [
      'the first file',
      { '.env.strandline': ROLE, '.env': `STRANDLINE_DATABASE_URL=${OTHER}` },
      {},
      loaded('.env.strandline', SHOP),
    ],
    [
      'the second, if the variable is empty in the first and in the environment',
      { '.env.strandline': 'STRANDLINE_DATABASE_URL=', '.env': ROLE },
      { STRANDLINE_DATABASE_URL: '' },
      loaded('.env', SHOP),
    ],
    [
      'a file that names a secret file',
      { '.env': 'STRANDLINE_DATABASE_URL_FILE=url', url: SHOP },
      {},
      loaded('.env', SHOP),
    ],
    [
      'the whole file and no other, before a config that runs once',
      {
        [CONFIG]: config({
          before: `${IMPORTS_CLIENT} console.log(process.env.REDIS_URL);`,
          shown: 'client',
        }),
        'db.mjs': CLIENT,
        '.env.strandline': `${ROLE}DATABASE_URL=${APP}`,
        '.env': `REDIS_URL=${REDIS}`,
      },
      {},
      loaded('.env.strandline', `undefined\n${APP}`),
    ],
    [
      'a file beside another login to its database',
      { [CONFIG]: config({ shown: "env('DATABASE_URL')" }), '.env': `${ROLE}DATABASE_URL=${SHOP}` },
      { DATABASE_URL: APP },
      loaded('.env', APP),
    ],
  ])('loads %s', async (_, files, env, expected) => {
    expect(await answer(files, env)).toEqual(expected);
  });

  test.each<Texts>([{ STRANDLINE_DATABASE_URL: OTHER }, { STRANDLINE_DATABASE_URL_FILE: 'url' }])(
    'loads no file with %j',
    async (env) => {
      const text = config({ before: 'console.log(process.env.REDIS_URL);' });
      const files = { [CONFIG]: text, '.env.strandline': `${ROLE}REDIS_URL=${REDIS}`, url: OTHER };
      expect(await answer(files, env)).toEqual({ code: 0, stdout: `undefined\n${OTHER}`, stderr: '' });
    },
  );

  test('loads no file that lacks the variable, and says how to name one', async () => {
    const files = {
      [CONFIG]: config({ urls: ["env('SHOP')"] }),
      '.env.strandline': `SHOP=${SHOP}`,
      '.env/a': '',
    };
    const { code, stderr } = await answer(files);
    expect(code).toBe(2);
    expect(stderr).toMatch(/SHOP is not set[^]*--dotenv FILE/);
  });

  test('refuses an exported URL that contradicts the file, before the config', async () => {
    const files = { [CONFIG]: "console.log('loaded');", '.env': `${ROLE}REDIS_URL=${REDIS}` };
    const { code, stdout, stderr } = await answer(files, { REDIS_URL: OTHER_REDIS });
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' });
    expect(stderr).toContain('`unset REDIS_URL`');
  });
});

describe('init and setup', { timeout: 60_000 }, () => {
  test.each(['init', 'setup'])(
    '%s takes the administrator from .env before .env.strandline',
    async (name) => {
      const files = {
        '.env.strandline': `${ROLE}DATABASE_URL=${APP}`,
        '.env': 'DATABASE_URL=postgres://admin:hunter2@127.0.0.1:2/shop',
      };
      expect((await answer(files, {}, [name])).stderr).toContain('127.0.0.1:2');
    },
  );

  test('init --force may replace a saved URL that is exported with its new value', async () => {
    const [files, env] = [{ '.env.strandline': `${ROLE}REDIS_URL=${REDIS}` }, { REDIS_URL: OTHER_REDIS }];
    const args = ['init', '--url', APP, '--redis', OTHER_REDIS];
    expect((await answer(files, env, args)).stderr).toContain('contradicts');
    expect((await answer(files, env, [...args, '--force'])).stderr).toContain('SETUP_UNREACHABLE');
  });
});

describe('a command that changes something', { timeout: 60_000 }, () => {
  test('loads the default file, names its database, and keeps JSON clean', async () => {
    const { stdout, stderr } = await answer({ '.env.strandline': ROLE }, {}, [
      'migrate',
      '--apply',
      '--json',
    ]);
    expect(JSON.parse(stdout)).toMatchObject({ sql: SHOP });
    expect(stderr).toBe(
      `${loaded('.env.strandline', '').stderr}strandline: acting on postgres://127.0.0.1:1/shop (pipeline p0)\n`,
    );
  });

  test.each([
    [
      "mysql({ url: 'mysql://role:hunter2@127.0.0.1:1/shop', outbox: { preset: 'strandline' } })",
      'mysql://127.0.0.1:1/shop',
    ],
    [
      `kafka({ brokers: '127.0.0.1:1', topic: 'events' }), deadLetters: deadLetters({ postgres: { url: '${SHOP}' } })`,
      'kafka://127.0.0.1:1/events and postgres://127.0.0.1:1/shop',
    ],
  ])('names it before it connects: %s', async (source, place) => {
    await using project = new Project({
      [CONFIG]: `import { deadLetters, definePipeline, kafka, memoryOffsets, mysql } from 'strandline';
        export default definePipeline({ name: 'orders', source: ${source}, offsets: memoryOffsets(), handle() {} });`,
    });
    const command = project.launch(['destroy', '--yes']);
    await command.says('(pipeline orders)');
    expect(command.stderr.split('\n')[0]).toBe(`strandline: acting on ${place} (pipeline orders)`);
  });
});

describe('run', { timeout: 60_000 }, () => {
  const HANDLE = "handle: () => console.log('handled', process.env.GREETING)";

  test('speaks of the file in its JSON log, and with --watch restarts when the file changes', async () => {
    await using project = new Project({
      [CONFIG]: running(HANDLE),
      '.env': `${ROLE}GREETING=one\nnot an assignment`,
    });
    const run = project.launch(['run', '--watch']);
    await prints(run, 'handled one');
    writeFileSync(project.file('.env'), `STRANDLINE_DATABASE_URL=${OTHER}\nGREETING=two`);
    await prints(run, 'handled two');
    run.child.kill('SIGTERM');
    expect(await run.exitCode()).toBe(0);
    expect(run.stderr).toContain('"msg":"loaded .env, because STRANDLINE_DATABASE_URL is not set"');
    expect(run.stderr).toContain('ignoring line 3 of .env');
    expect(run.message).toBe('');
  });

  test("gives threads and their child processes the variables, and obeys the file's LOG_LEVEL", async () => {
    await using project = new Project({
      [CONFIG]: running("threads: 1, handle: new URL('./handler.mjs', import.meta.url)"),
      'handler.mjs': `import { execSync } from 'node:child_process';
        export default () => console.log('uses', process.env.GREETING, String(execSync('echo $GREETING')));`,
      '.env': `${ROLE}GREETING=one\nLOG_LEVEL=error`,
    });
    const run = project.launch(['run'], { LOG_LEVEL: undefined });
    await prints(run, 'uses one one');
    expect(run.stderr).toBe('');
  });
});
