import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import path from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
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
/** What `import 'dotenv/config'` does. */
const DOTENV = `import { readFileSync } from 'node:fs';
  import { parseEnv } from 'node:util';
  for (const [name, value] of Object.entries(parseEnv(readFileSync('.env', 'utf8'))))
    if (!Object.hasOwn(process.env, name)) process.env[name] = value;`;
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

/** It runs without a server, like a Kafka source whose brokers are in the variable. */
function running(before = '', handle = "handle: () => console.log('handled', brokers)"): string {
  return `import { definePipeline, env, memoryOffsets } from 'strandline';
    import { memorySource } from 'strandline/testing';
    ${before}
    const brokers = env('SHOP_KAFKA');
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

  launch(args: readonly string[], env: Texts = {}): StrandlineCommand {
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

function loaded(file: string, stdout: string, variable = 'STRANDLINE_DATABASE_URL'): Answered {
  return { code: 0, stdout, stderr: `strandline: loaded ${file}, because ${variable} is not set\n` };
}

async function prints(command: StrandlineCommand, text: string): Promise<void> {
  const ended = command.exitCode().then(() => true);
  while (!command.stdout.includes(text))
    if (await Promise.race([ended, once(command.child.stdout, 'data').then(() => false)]))
      throw new Error(`It ended and did not print ${text}, but said:\n${command.stderr}`);
}

describe('a command that merely reads', { timeout: 60_000 }, () => {
  test.each<[string, Texts, Texts, Answered]>([
    [
      'the first file',
      { '.env.strandline': ROLE, '.env': `STRANDLINE_DATABASE_URL=${OTHER}` },
      {},
      loaded('.env.strandline', SHOP),
    ],
    [
      'the second, if the first has an empty value',
      { '.env.strandline': 'STRANDLINE_DATABASE_URL=', '.env': ROLE },
      {},
      loaded('.env', SHOP),
    ],
    [
      'a file over an empty variable',
      { '.env': ROLE },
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
      "the file with the source's variable, not the one with another",
      {
        [CONFIG]: config({
          before: "const redis = env('REDIS_URL');",
          urls: ["env('SHOP')"],
          shown: 'redis',
        }),
        '.env.strandline': `${ROLE}REDIS_URL=${OTHER_REDIS}`,
        '.env': `SHOP=${SHOP}\nREDIS_URL=${REDIS}`,
      },
      {},
      loaded('.env', REDIS, 'SHOP'),
    ],
    [
      'a file for a config that reads process.env',
      { [CONFIG]: config({ urls: ['process.env.DATABASE_URL'] }), '.env': `DATABASE_URL=${SHOP}` },
      {},
      loaded('.env', SHOP, 'DATABASE_URL'),
    ],
    [
      'the whole file for a client that is built first',
      {
        [CONFIG]: config({ before: IMPORTS_CLIENT, shown: 'client' }),
        'db.mjs': CLIENT,
        '.env': `${ROLE}DATABASE_URL=${APP}`,
      },
      {},
      loaded('.env', APP),
    ],
    [
      "the role's file, where the application loads its own",
      {
        [CONFIG]: config({ before: IMPORTS_CLIENT, shown: 'client + url' }),
        'db.mjs': DOTENV + CLIENT,
        '.env': `DATABASE_URL=${APP}`,
        '.env.strandline': ROLE,
      },
      {},
      loaded('.env.strandline', APP + SHOP),
    ],
    [
      'a file beside exported URLs that the config does not use',
      {
        [CONFIG]: config({ before: '// DATABASE_URL\nconst copy = { ...process.env };' }),
        '.env.strandline': ROLE,
      },
      { DATABASE_URL: OTHER, REDIS_URL: OTHER_REDIS },
      loaded('.env.strandline', SHOP),
    ],
    [
      'a file beside an equal URL, and another login to its database',
      {
        [CONFIG]: config({ before: IMPORTS_CLIENT, shown: "client + env('REDIS_URL')" }),
        'db.mjs': CLIENT,
        '.env.strandline': `${ROLE}REDIS_URL=${REDIS}`,
      },
      { DATABASE_URL: APP, REDIS_URL: REDIS },
      loaded('.env.strandline', APP + REDIS),
    ],
  ])('loads %s', async (_, files, env, expected) => {
    expect(await answer(files, env)).toEqual(expected);
  });

  test("loads the working directory's file for a TypeScript config in another folder, and keeps JSON clean", async () => {
    const files = { 'conf/a.ts': config(), 'conf/.env': `STRANDLINE_DATABASE_URL=${OTHER}`, '.env': ROLE };
    const { stdout, stderr } = await answer(files, { DATABASE_URL: OTHER }, [
      'migrate',
      '--json',
      '-c',
      'conf/a.ts',
    ]);
    expect(JSON.parse(stdout)).toMatchObject({ sql: SHOP });
    expect(stderr).toBe(loaded('.env', '').stderr);
  });

  test('loads a file for YAML, and refuses to mix it', async () => {
    const yaml = `name: orders
source: { postgres: { url: \${SHOP}, outbox: { preset: strandline } } }
offsets: { file: { directory: offsets } }
handle: { webhook: { url: \${HOOK}, secret: null } }`;
    const files = { 'a.yaml': yaml, '.env': `SHOP=${SHOP}\nHOOK=http://127.0.0.1:1/a` };
    const args = ['migrate', '--config', 'a.yaml'];
    expect((await answer(files, {}, args)).stderr).toContain('loaded .env, because SHOP is not set');
    expect((await answer(files, { HOOK: 'http://127.0.0.1:1/b' }, args)).stderr).toContain('`unset HOOK`');
  });

  test.each<[string, string, Texts]>([
    ['an exported URL', config(), { STRANDLINE_DATABASE_URL: OTHER }],
    ['a secret file', config(), { STRANDLINE_DATABASE_URL_FILE: 'url' }],
    ['a fallback', config({ urls: [`env('STRANDLINE_DATABASE_URL', '${OTHER}')`] }), {}],
    ['a literal URL', config({ urls: [`'${OTHER}'`] }), {}],
    ['its own dotenv', config({ before: DOTENV }), {}],
  ])('loads no file, and the config once, with %s', async (_, text, env) => {
    const files = {
      [CONFIG]: `${text}; console.log(process.env.REDIS_URL);`,
      '.env.strandline': `${ROLE}REDIS_URL=${REDIS}`,
      '.env': `STRANDLINE_DATABASE_URL=${OTHER}`,
      url: OTHER,
    };
    expect(await answer(files, env)).toEqual({ code: 0, stdout: `undefined\n${OTHER}`, stderr: '' });
  });

  test.each<[string, string, Texts]>([
    ['exported', "env('STRANDLINE_DATABASE_URL')", { STRANDLINE_DATABASE_URL: SHOP }],
    ['literal', `'${OTHER}'`, {}],
  ])("loads no file for another variable if the source's URL is %s", async (_, url, env) => {
    const text = config({ urls: [url], before: "env('REDIS_URL');" });
    const { code, stderr } = await answer({ [CONFIG]: text, '.env': `${ROLE}REDIS_URL=${REDIS}` }, env);
    expect(code).toBe(2);
    expect(stderr).toContain('REDIS_URL is not set');
  });

  test.each(['migrate', 'pause'])(
    "%s names the unset variable if the role's URL is exported",
    async (name) => {
      const text = config({ before: "env('DATABASE_URL'); env('REDIS_URL');" });
      const files = { [CONFIG]: text, '.env': `DATABASE_URL=${APP}` };
      const { stderr } = await answer(files, { STRANDLINE_DATABASE_URL: OTHER }, [name]);
      expect(stderr).toContain('DATABASE_URL is not set');
      expect(stderr).not.toContain('unset ');
    },
  );

  test("a refusal names what is unset, which need not be the source's variable", async () => {
    const text = config({
      before: "env('DATABASE_URL'); env('SHOP'); env('REDIS_URL');",
      urls: ["env('SHOP')"],
    });
    const { stderr } = await answer({ [CONFIG]: text, '.env': `DATABASE_URL=${APP}` }, { SHOP: OTHER });
    expect(stderr).toContain('DATABASE_URL is not set, and .env lacks the exported SHOP.');
    expect(stderr).toContain('To keep the exported values, set DATABASE_URL too.');
  });

  test.each<[string, string, string, Texts]>([
    ['contradicts', "env('REDIS_URL')", `REDIS_URL=${REDIS}`, { REDIS_URL: OTHER_REDIS }],
    ['lacks', "env('REDIS_URL')", '', { REDIS_URL: REDIS }],
    ['contradicts, in a secret file', "env('CACHE')", `CACHE=${REDIS}`, { CACHE_FILE: 'url' }],
    ['lacks, without a scheme', "env('RELAY')", '', { RELAY: 'a:9092,b:9092' }],
    ['lacks, for a topic', "env('PUBSUB_TOPIC')", '', { PUBSUB_TOPIC: 'orders' }],
    ['lacks, for a client that is built first', 'client', '', { DATABASE_URL: OTHER }],
    [
      'lacks, for a handler to read later',
      "() => env('WEBHOOK_URL')",
      '',
      { WEBHOOK_URL: 'http://127.0.0.1:1' },
    ],
    ['contradicts and lacks', "env('A') + env('B')", `A=${REDIS}`, { A: OTHER_REDIS, B: OTHER_REDIS }],
  ])('refuses an exported URL that the file %s', async (_, shown, more, env) => {
    const files = { [CONFIG]: config({ before: IMPORTS_CLIENT, shown }), 'db.mjs': CLIENT, url: OTHER_REDIS };
    const { code, stdout, stderr } = await answer({ ...files, '.env.strandline': ROLE + more }, env);
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' });
    expect(stderr).toContain(`\`unset ${Object.keys(env).join(' ')}\``);
    expect(stderr).not.toContain('://');
  });

  test('keeps a URL of another environment out of copies of process.env', async () => {
    const files = {
      [CONFIG]: config({ before: IMPORTS_CLIENT, shown: 'client' }),
      'db.mjs': 'export const client = { ...process.env }.DATABASE_URL;',
      '.env': ROLE,
    };
    expect(await answer(files, { DATABASE_URL: OTHER })).toEqual(loaded('.env', 'undefined'));
  });

  test("refuses if only one pipeline's source is exported, unless the file agrees", async () => {
    const files = { [CONFIG]: config({ urls: ["env('A')", "env('B')"] }) };
    const args = ['migrate', '--pipeline', 'p1'];
    const refused = await answer({ ...files, '.env': `B=${SHOP}` }, { A: OTHER }, args);
    expect(refused.stderr).toContain('`unset A`');
    const both = { ...files, '.env': `A=${OTHER}\nB=${SHOP}` };
    expect(await answer(both, { A: OTHER }, args)).toEqual(loaded('.env', SHOP, 'B'));
  });

  test('refuses before a client of the config connects', async () => {
    let connections = 0;
    const server = createServer((socket) => {
      connections += 1;
      socket.destroy();
    }).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const files = {
      [CONFIG]: config({ before: "env('STRANDLINE_DATABASE_URL'); await import('./cache.mjs');" }),
      'cache.mjs': `import { connect } from 'node:net';
        await new Promise((resolve) => connect(new URL(process.env.REDIS_URL).port, '127.0.0.1').on('close', resolve));`,
      '.env': ROLE,
    };
    const { port } = server.address() as AddressInfo;
    const { code, stderr } = await answer(files, { REDIS_URL: `redis://127.0.0.1:${String(port)}` });
    expect({ code, connections }).toEqual({ code: 2, connections: 0 });
    expect(stderr).toContain('`unset REDIS_URL`');
  });

  test.each([CLIENT, "import { env } from 'strandline'; export const client = env('DATABASE_URL');"])(
    "says how to load the application's file for %s",
    async (client) => {
      const files = { [CONFIG]: config({ before: IMPORTS_CLIENT }), 'db.mjs': client };
      const { code, stderr } = await answer({
        ...files,
        '.env': `DATABASE_URL=${APP}`,
        '.env.strandline': ROLE,
      });
      expect(code).toBe(2);
      expect(stderr).toMatch(/DATABASE_URL.* \.env has[^]*dotenv\/config/);
    },
  );

  test('does not go on to the second file if the first is incomplete', async () => {
    const text = config({ shown: "env('REDIS_URL')" });
    const second = `STRANDLINE_DATABASE_URL=${OTHER}\nREDIS_URL=${OTHER_REDIS}`;
    const { code, stderr } = await answer({ [CONFIG]: text, '.env.strandline': ROLE, '.env': second });
    expect(code).toBe(2);
    expect(stderr).toMatch(/REDIS_URL is not set[^]*Add REDIS_URL to \.env\.strandline/);
  });
});

describe('a command that changes something', { timeout: 60_000 }, () => {
  test('loads no file, and gives itself with --dotenv', async () => {
    const args = ['migrate', '--apply'];
    const { code, stderr } = await answer({ '.env.strandline': ROLE }, {}, args);
    expect(code).toBe(2);
    expect(stderr).toContain('The environment variable STRANDLINE_DATABASE_URL is not set.');
    expect(stderr).toContain('`strandline migrate --apply --dotenv .env.strandline`');
    const pasted = await answer({ '.env.strandline': ROLE }, {}, [...args, '--dotenv', '.env.strandline']);
    expect(pasted).toMatchObject({ code: 0, stderr: '' });
  });

  test('does not advise a mix, and keeps the flag before the operands', async () => {
    const files = { [CONFIG]: config({ shown: "env('REDIS_URL')" }), '.env': `${ROLE}REDIS_URL=${REDIS}` };
    const { stderr } = await answer(files, { REDIS_URL: OTHER_REDIS }, ['keys', 'hold', '--', '-a b']);
    expect(stderr).toContain("`unset REDIS_URL`, and then `strandline keys hold --dotenv .env -- '-a b'`");
  });
});

describe('run', { timeout: 60_000 }, () => {
  const FILE = { '.env': 'SHOP_KAFKA=a:9092\nnot an assignment' };

  test('says so in its JSON log, and drains on a signal', async () => {
    await using project = new Project({ [CONFIG]: running(), ...FILE });
    const run = project.launch(['run']);
    await prints(run, 'handled a:9092');
    run.child.kill('SIGTERM');
    expect(await run.exitCode()).toBe(0);
    expect(run.stderr).toContain('"msg":"loaded .env, because SHOP_KAFKA is not set"');
    expect(run.stderr).toContain('ignoring line 2 of .env');
    expect(run.message).toBe('');
  });

  test('leaves no process behind when it is killed', async () => {
    await using project = new Project({ [CONFIG]: running(), ...FILE });
    const run = project.launch(['run']);
    await prints(run, 'handled');
    run.child.kill('SIGKILL');
    // It resolves when no process holds the outputs.
    expect(await run.exitCode()).toBeNull();
  });

  test('ends the servers and timers that the config has started without the file', async () => {
    const application = `import { appendFileSync } from 'node:fs';
      import { createServer } from 'node:net';
      await new Promise((resolve) => createServer().listen('application.socket', resolve));
      let ticks = 0;
      setInterval(() => {
        appendFileSync('ticks', process.env.SHOP_KAFKA === undefined ? 'x' : 'o');
        if ((ticks += 1) === 20) console.log('ticked');
      }, 5);`;
    await using project = new Project({
      [CONFIG]: running("import './app.mjs';"),
      'app.mjs': application,
      ...FILE,
    });
    await prints(project.launch(['run']), 'ticked');
    expect(readFileSync(project.file('ticks'), 'utf8')).toMatch(/^x*o+$/);
  });

  test('with --watch, loads the file in each child, and restarts when it changes', async () => {
    await using project = new Project({
      [CONFIG]: running("import './empty.mjs';"),
      'empty.mjs': '',
      ...FILE,
    });
    const run = project.launch(['run', '--watch']);
    await prints(run, 'handled a:9092');
    writeFileSync(project.file('.env'), 'SHOP_KAFKA=b:9092');
    await prints(run, 'handled b:9092');
    writeFileSync(project.file('empty.mjs'), "console.log('edited', process.env.SHOP_KAFKA);");
    await prints(run, 'edited b:9092\nhandled');
    run.child.kill('SIGTERM');
    expect(await run.exitCode()).toBe(0);
  });

  test.each([
    ['a thread', "threads: 1, handle: new URL('./handler.mjs', import.meta.url)"],
    ['a handler', "handle: async () => (await import('./handler.mjs')).default()"],
  ])('gives %s the file, and stops before it uses a URL of another environment', async (_, handle) => {
    const handler = "const url = process.env.DATABASE_URL; export default () => console.log('uses', url);";
    const files = { [CONFIG]: running('', handle), 'handler.mjs': handler };
    await using project = new Project({ ...files, '.env': `SHOP_KAFKA=a:9092\nDATABASE_URL=${APP}` });
    await prints(project.launch(['run']), `uses ${APP}`);
    const mixed = project.launch(['run'], { DATABASE_URL: OTHER });
    expect([await mixed.exitCode(), mixed.stdout]).toEqual([2, '']);
    expect(mixed.stderr).toContain('`unset DATABASE_URL`');
  });
});
