import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { runSql, waitUntil } from '@strandline/test-kit';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { CODE } from '../shared/code-in-messages.js';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { CommandFolder } from '../shared/strandline-command.js';

interface Envelope {
  key: string;
  idempotencyKey: string;
  rebuild?: string;
  data: { n: number };
}

/** Applies each event once, and clears a key when a new run begins. `afterEffect` can delay the answer. */
class Receiver {
  readonly effects = new Map<string, string[]>();
  readonly requests: Envelope[] = [];
  /** The version of its code, which each effect records. */
  version = 'old';
  status = 204;
  afterEffect: (event: Envelope) => unknown = () => undefined;
  readonly #runs = new Map<string, string>();
  readonly #handled = new Set<string>();

  async listen(): Promise<string> {
    const server = createServer((request, response) => {
      void json(request)
        .then((event) => this.#apply(event as Envelope))
        .then(() => response.writeHead(this.status).end());
    }).listen(0, '127.0.0.1');
    onTestFinished(() => {
      server.close().closeAllConnections();
    });
    await once(server, 'listening');
    return `http://127.0.0.1:${String((server.address() as AddressInfo).port)}/`;
  }

  #apply(event: Envelope): unknown {
    const { key, idempotencyKey, rebuild, data } = event;
    this.requests.push(event);
    if (this.status !== 204) return undefined;
    if (rebuild !== undefined && rebuild !== this.#runs.get(key)) {
      this.#runs.set(key, rebuild);
      this.effects.delete(key);
    }
    const record = `${idempotencyKey} ${this.#runs.get(key) ?? ''}`;
    if (!this.#handled.has(record))
      this.effects.set(key, [...(this.effects.get(key) ?? []), `${this.version} ${String(data.n)}`]);
    this.#handled.add(record);
    return this.afterEffect(event);
  }
}

describe.each(['postgres', 'mysql'] as const)('on %s, with the YAML that init writes,', (kind) => {
  let server: EnvironmentServer;
  beforeAll(async () => {
    server = await environmentServer(kind);
    return () => server[Symbol.asyncDispose]();
  });
  const folders: CommandFolder[] = [];
  afterAll(() => {
    // Whatever any command has printed
    const output = folders.flatMap(({ started }) => started.map(({ stdout, stderr }) => stdout + stderr));
    expect(output.flatMap((text) => text.split('\n')).filter((line) => CODE.test(line))).toEqual([]);
  });

  async function project(name: string) {
    await server.run(`create database ${name}`);
    const folder = new CommandFolder();
    folders.push(folder);
    onTestFinished(() => folder[Symbol.asyncDispose]());
    const receiver = new Receiver();
    const url = await receiver.listen();
    const start = (...args: string[]) => folder.start(args, { env: { DATABASE_URL: undefined } });
    const ends = async (code: number, ...args: string[]): Promise<string> => {
      const command = start(...args);
      expect(await command.exitCode(), command.stdout + command.stderr).toBe(code);
      return command.stdout + command.stderr;
    };
    const init = ['init', '--url', server.url(name), '--create-table', '--name', 'shop', '--role', name];
    const edit = (text: string, replacement: string): void => {
      const config = readFileSync(folder.file('strandline.yaml'), 'utf8');
      expect(config).toContain(text);
      writeFileSync(folder.file('strandline.yaml'), config.replace(text, replacement));
    };
    return {
      ...{ folder, receiver, url, start, ends, init, edit },
      initYaml: () => ends(0, ...init, '--out', 'strandline.yaml', '--webhook', url, '--apply'),
      declare: () => {
        edit('  webhook:\n', '$&    clearsOnRebuild: true\n');
      },
      write: (key: string, numbers: number[], database = name) =>
        runSql(
          server.url(database),
          ...numbers.map(
            (n) =>
              `insert into strandline_outbox (${kind === 'mysql' ? '`key`' : 'key'}, type, payload) values ('${key}', 'paid', '{"n": ${String(n)}}')`,
          ),
        ),
      applied: (key: string, count: number) =>
        waitUntil(`${key} has ${String(count)} effects`, () => receiver.effects.get(key)?.length === count),
    };
  }

  const DOTENV = ['--dotenv', '.env.strandline'];

  test('the short path needs no code', async () => {
    const { folder, receiver, url, start, ends, init, initYaml, declare, write, applied } =
      await project('shop');
    expect(await ends(2, ...init, '--out', 'strandline.yaml')).toContain('--webhook <url>');
    expect(await initYaml()).toMatch(/Checks as shop[^]*The setup is finished/);
    expect(readFileSync(folder.file('strandline.yaml'), 'utf8')).not.toContain('clearsOnRebuild');
    const run = start('run');
    await run.says('ready: running');
    await write('a', [1, 2, 3]);
    await write('b', [1]);
    await Promise.all([applied('a', 3), applied('b', 1)]);
    await ends(0, 'doctor');

    await server.run('create database shop_staging');
    writeFileSync(
      folder.file('.env.staging'),
      `WEBHOOK_URL=${url}\nWEBHOOK_SECRET=whsec_${'A'.repeat(44)}\n`,
    );
    const staging = ['--dotenv', '.env.staging'];
    await ends(0, 'setup', '--url', server.url('shop_staging'), '--variables', '.env.staging', ...staging);
    await write('staged', [1], 'shop_staging');
    await start('run', ...staging).says('ready: running');
    await applied('staged', 1);

    receiver.version = 'new';
    expect(await ends(1, 'rebuild', '--key', 'a', '--yes', ...DOTENV)).toContain('add clearsOnRebuild: true');
    declare();
    expect(await ends(2, ...init, '--apply')).toMatch(/strandline.yaml exists[^]*strandline setup/);

    // The option changes no replay, not even one that would be refused with a hook.
    receiver.requests.length = 0;
    await ends(0, 'replay', '--from', 'earliest', '--key', 'a', '--yes', ...DOTENV);
    await ends(0, 'replay', '--from', 'earliest', '--type', 'paid', '--yes', ...DOTENV);
    expect(receiver.requests.map(({ rebuild }) => rebuild)).toEqual(Array.from({ length: 7 }));

    const elsewhere = new Receiver();
    const env = { WEBHOOK_URL: await elsewhere.listen() };
    const mixed = folder.start(['rebuild', '--key', 'a', '--yes', ...DOTENV], { env });
    expect([await mixed.exitCode(), elsewhere.requests]).toEqual([2, []]);
    expect(mixed.stderr).toContain('unset WEBHOOK_URL');

    receiver.status = 401;
    const refused = start('rebuild', '--key', 'a', '--yes', ...DOTENV);
    expect([await refused.exitCode(), refused.message]).toEqual([
      1,
      expect.stringMatching(/WEBHOOK_STATUS: .*401/),
    ]);
    receiver.status = 204;

    const ofKey = await ends(0, 'rebuild', '--key', 'a', '--yes', ...DOTENV);
    expect(ofKey).not.toMatch(/not cleared|drops it/);
    expect(Object.fromEntries(receiver.effects)).toEqual({
      a: ['new 1', 'new 2', 'new 3'],
      b: ['old 1'],
      staged: ['old 1'],
    });
    receiver.version = 'newest';
    expect(await ends(0, 'rebuild', '--yes', ...DOTENV)).toContain('Keys without events are not cleared');
    await write('b', [2]);
    await applied('b', 2);
    expect(Object.fromEntries(receiver.effects)).toEqual({
      a: ['newest 1', 'newest 2', 'newest 3'],
      b: ['newest 1', 'newest 2'],
      staged: ['old 1'],
    });
  });

  test.each([
    ['all', []],
    ['listed', ['--key', 'a', '--key', 'b']],
  ])('a rebuild of %s keys does not continue an interrupted replay', async (name, keys) => {
    const { receiver, start, ends, initYaml, declare, write, applied } = await project(`resumes_${name}`);
    await initYaml();
    declare();
    const run = start('run');
    await run.says('ready: running');
    await write('a', [1, 2, 3, 4]);
    await write('b', [1]);
    await Promise.all([applied('a', 4), applied('b', 1)]);
    run.child.kill('SIGTERM');
    await run.exitCode();

    const replay = start('replay', '--from', 'earliest', '--from-table', ...keys, '--yes', ...DOTENV);
    receiver.afterEffect = ({ data }) =>
      data.n === 2 && replay.child.kill('SIGINT') && replay.says('Interrupting');
    expect(await replay.exitCode(), replay.stderr).toBe(3);
    receiver.afterEffect = () => undefined;
    receiver.version = 'new';
    expect(await ends(1, 'rebuild', ...keys, '--yes', ...DOTENV)).toContain('REPLAY_UNFINISHED');
    await ends(0, 'rebuild', ...keys, '--yes', '--restart', ...DOTENV);
    expect(Object.fromEntries(receiver.effects)).toEqual({
      a: ['new 1', 'new 2', 'new 3', 'new 4'],
      b: ['new 1'],
    });
  });

  test.each([
    ['all', []],
    ['listed', ['--key', 'a']],
  ])('the pipeline finishes a killed rebuild of %s keys', async (name, keys) => {
    const { receiver, start, initYaml, declare, write, applied } = await project(`killed_${name}`);
    await initYaml();
    await start('run').says('ready: running');
    // The running process has the config without it.
    declare();
    await write('a', [1, 2, 3]);
    await applied('a', 3);

    receiver.version = 'new';
    const rebuild = start('rebuild', ...keys, '--yes', ...DOTENV);
    receiver.afterEffect = ({ data }) => data.n === 2 && rebuild.kill();
    await rebuild.exitCode();
    receiver.afterEffect = () => undefined;
    receiver.requests.length = 0;
    await write('a', [4]);
    await waitUntil(
      'the live event is applied',
      () => receiver.effects.get('a')?.includes('new 4') === true,
      {
        deadlineMs: 90_000,
      },
    );
    expect(receiver.effects.get('a')).toEqual(['new 1', 'new 2', 'new 3', 'new 4']);
    expect(receiver.requests.map(({ rebuild }) => rebuild !== undefined)).toEqual([true, true, true, false]);
  });
});
