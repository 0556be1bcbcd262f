import { existsSync, writeFileSync } from 'node:fs';
import { testDatabase, waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

const config = (options, before = '') => `
  import { writeFileSync } from 'node:fs';
  import { deadLetters, definePipeline, env, fileOffsets, route } from 'strandline';
  import { StrandlineError } from 'strandline/adapter';
  import { memorySource } from 'strandline/testing';
  ${before}
  const types = ['OrderPaid', 'OrderPaid', 'OrderPlaced', ' Noise', null];
  const offsets = fileOffsets({ directory: './offsets' });
  export default definePipeline({
    name: 'orders',
    source: memorySource(types.map((type) => ({ key: 'a', type }))),
    offsets,
    handle() {},
    ${options}
  });`;

function project(files) {
  const folder = new CommandFolder();
  for (const [name, text] of Object.entries(files)) writeFileSync(folder.file(name), text, 'latin1');
  return folder;
}

const ended = async (run) => ({ code: await run.exitCode(), stderr: run.stderr });

test('status counts events by type, and notes a mistake without failing', async () => {
  await using db = await testDatabase();
  const options = `
    deadLetters: deadLetters({ postgres: { url: '${db.url}' } }),
    onMistake: 'warn',
    filter: ({ type }) => type !== ' Noise',
    handle: route({ OrderPaid: () => new Error('no'), orderPlaced() {} }, { unknown: 'ignore' }),`;
  await using folder = project({ [CONFIG]: config(options) });
  const run = folder.start(['run', '--admin', '127.0.0.1:0']);
  await run.says('EVENT_TYPE_UNMATCHED');
  let status;
  await waitUntil('the report has all events', async () => {
    status = await folder.ask(['status', '--verbose']);
    return status.stdout.includes('(no type)');
  });
  expect(status.stdout).toMatch(/OrderPaid +2 handled +0 filtered +0 ignored/);
  expect(status.stdout).toMatch(/OrderPlaced +0 handled +0 filtered +1 ignored/);
  expect(status.stdout).toMatch(/" Noise" +0 handled +1 filtered/);
  expect(status.stdout).toMatch(/^ {4}HANDLER_RETURNED_FAILURE: .*throw error/m);
  expect(status.stdout).toMatch(/^ {4}EVENT_TYPE_UNMATCHED: .*Write "OrderPlaced"/m);
  expect(status.code).toBe(0);
  const health = await fetch(`${/http:\/\/[\d.:]+/.exec(run.stderr)[0]}/healthz`);
  expect([health.status, (await health.json()).degraded]).toEqual([200, false]);
  run.child.kill('SIGTERM');
  expect(await run.exitCode()).toBe(0);
});

test('run exits with 1 if it cannot save its final offset', async () => {
  const options = `
    offsets: Object.assign(offsets, {
      commit: () => Promise.reject(new StrandlineError('OFFSETS_UNAVAILABLE', 'Full.', 'Wait.', { transient: true })),
    }),
    handle: ({ type }) => type === null && writeFileSync('delivered', ''),`;
  await using folder = project({ [CONFIG]: config(options) });
  const run = folder.start(['run']);
  await waitUntil('every event is handled', () => existsSync(folder.file('delivered')));
  run.child.kill('SIGTERM');
  expect(await run.exitCode()).toBe(1);
  expect(run.stderr).toMatch(/CLI_UNSAVED.*up to 5 events/s);
});

describe.each([
  ['the config', CONFIG, (mode) => ({ [CONFIG]: config(mode, '// Payée') })],
  [
    'a module that it imports',
    'types.ts',
    (mode) => ({
      [CONFIG]: config(mode, "import './types.ts';"),
      'types.ts': "export enum Type { Paid = 'Payée' }",
    }),
  ],
  [
    'a module that load imports',
    'app.ts',
    (mode) => ({
      [CONFIG]: config(`${mode} handle: undefined, load,`, "import { load } from './load.ts';"),
      'load.ts': "enum Unused {}\nexport const load = () => import('./app.ts');",
      'app.ts': "enum Type { Paid = 'Payée' }\nexport const handle = () => Type.Paid;",
    }),
  ],
  [
    "a thread's module",
    'thread.mjs',
    (mode) => ({
      [CONFIG]: config(`${mode} threads: 1, handle: new URL('./thread.mjs', import.meta.url),`),
      'thread.mjs': "export default () => 'Payée';",
    }),
  ],
  ['an env file', 'app.env', (mode) => ({ [CONFIG]: config(mode), 'app.env': 'TYPE=Payée' })],
  [
    'a secret',
    'secret',
    (mode) => ({ [CONFIG]: config(mode, "env('WORD');"), 'app.env': 'WORD_FILE=secret', secret: 'Payée' }),
  ],
])('Windows-1252 in %s', (_, file, filesOf) => {
  const message = new RegExp(`${file} is not valid UTF-8, in line \\d`);

  test('is refused', async () => {
    await using folder = project({ 'app.env': '', ...filesOf('') });
    const { code, stderr } = await ended(folder.start(['run', '--dotenv', 'app.env']));
    expect(code).not.toBe(0);
    expect(stderr).toMatch(message);
    expect(stderr).not.toContain('ready: ');
  });
});

test.each([
  ['keys', ['rebuild', '--yes', '--keys-file', 'file']],
  ['an offset', ['offsets', 'import', '--yes', 'file']],
])('a file of %s in Windows-1252 is refused', async (_, args) => {
  await using folder = project({ [CONFIG]: config(''), file: 'a\nRené' });
  const { code, stderr } = await ended(folder.start(args));
  expect([code, stderr]).toEqual([1, expect.stringMatching(/^strandline: .*PIPELINE_ENCODING.*line 2/ms)]);
});
