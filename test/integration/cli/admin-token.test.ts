import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { BIN, CommandFolder, CONFIG, type StrandlineCommand } from '../shared/strandline-command.js';

const LINK = /Console: (\S+)\/#\/\?token=(\w+)/g;
const UNSET = { STRANDLINE_ADMIN_TOKEN: undefined };

function project(): CommandFolder {
  const folder = new CommandFolder();
  writeFileSync(
    folder.file(CONFIG),
    `import { definePipeline, fileOffsets } from 'strandline';
     import { memorySource } from 'strandline/testing';
     const offsets = fileOffsets({ directory: './offsets' });
     export default definePipeline({ name: 'orders', source: memorySource([]), offsets, handle() {} });`,
  );
  return folder;
}

/** The terminal's text arrives on stdout. */
function runOnTerminal(folder: CommandFolder, rest: string): StrandlineCommand {
  const line = `exec "$NODE" "$BIN" run --admin 0 ${rest}`;
  const env = { ...UNSET, NODE: process.execPath, BIN, SHELL: '/bin/sh' };
  return folder.start(['-qec', line, '/dev/null'], { program: ['script'], env });
}

async function linkOf(run: StrandlineCommand, index = 0): Promise<{ url: string; token: string }> {
  const [, url = '', token = ''] = await waitUntil(
    'it shows a link',
    () => [...run.stdout.matchAll(LINK)][index],
  );
  return { url, token };
}

async function statusOf(url: string, token = ''): Promise<number> {
  return (await fetch(url, { headers: token === '' ? {} : { authorization: `Bearer ${token}` } })).status;
}

test('without a token or a terminal, run names the variable and serves only health and metrics', async () => {
  await using folder = project();
  const run = folder.start(['run', '--admin', '0'], { env: UNSET });
  await run.says('ready: ');
  expect(run.stderr).toContain('set STRANDLINE_ADMIN_TOKEN');
  expect(run.stdout + run.stderr).not.toContain('token=');
  const url = /http:\/\/[\d.:]+/.exec(run.stderr)?.[0] ?? '';
  const paths = ['/healthz', '/metrics', '/', '/api/v1/pipelines'];
  expect(await Promise.all(paths.map((path) => statusOf(url + path)))).toEqual([200, 200, 404, 404]);
});

// Other systems have a `script` with other arguments.
describe.runIf(process.platform === 'linux')('on a terminal', () => {
  test('run generates a token, and keeps it out of the log', async () => {
    await using folder = project();
    const { url, token } = await linkOf(runOnTerminal(folder, '--verbose 2> log'));
    const api = `${url}/api/v1/pipelines`;
    expect([await statusOf(api), await statusOf(api, token)]).toEqual([401, 200]);
    const log = (): string => readFileSync(folder.file('log'), 'utf8');
    await waitUntil('it is ready', () => log().includes('ready: '));
    expect(log()).not.toContain(token);
    expect(log()).toContain('"msg":"ready: running orders"');
  });

  test('run logs text, up to its last line', async () => {
    await using folder = project();
    const run = runOnTerminal(folder, '& echo $! > pid; wait $!');
    await waitUntil('it is ready', () => run.stdout.includes('INFO: ready: running orders'));
    process.kill(Number(readFileSync(folder.file('pid'), 'utf8')), 'SIGTERM');
    expect(await run.exitCode()).toBe(0);
    expect(run.stdout).toMatch(/INFO: orders: stopped/);
    expect(run.stdout).not.toContain('"level"');
  });

  test('the generated token outlasts a restart by --watch', async () => {
    await using folder = project();
    const run = runOnTerminal(folder, '--watch');
    const { token } = await linkOf(run);
    appendFileSync(folder.file(CONFIG), '\n');
    expect(await statusOf(`${(await linkOf(run, 1)).url}/api/v1/pipelines`, token)).toBe(200);
  });

  test('a token of the env file is used, and not shown', async () => {
    await using folder = project();
    writeFileSync(folder.file('own.env'), 'STRANDLINE_ADMIN_TOKEN=my-own');
    const run = runOnTerminal(folder, '--dotenv own.env');
    await waitUntil('it is ready', () => run.stdout.includes('ready: '));
    const url = /http:\/\/[\d.:]+/.exec(run.stdout)?.[0] ?? '';
    expect(await statusOf(`${url}/api/v1/pipelines`, 'my-own')).toBe(200);
    expect(run.stdout).not.toMatch(/my-own|token=/);
  });
});
