import { bubblewrap } from '@strandline/servers';
import { testDatabase } from '@strandline/test-kit';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { signalFirstProcess } from '../shared/image/sandbox.js';
import { OUTBOX, OUTBOX_TABLE } from '../shared/setup-project.js';
import { BIN, CommandFolder, CONFIG, type StrandlineCommand } from '../shared/strandline-command.js';

/* The command as a container's process 1, or below it. packaging/image.test.ts has the image itself. */

const STRANDLINE = [process.execPath, BIN];
const HANG = `console.error('loading'); await new Promise(() => setInterval(() => {}, 1000));`;
const PIPELINE = `import { definePipeline, env, fileOffsets, postgres } from 'strandline';
const url = env('DATABASE_URL');
const slot = new URL(url).pathname.slice(1);
export default definePipeline({
  name: 'shop',
  source: postgres({ url, slot, publication: slot, outbox: ${JSON.stringify(OUTBOX)} }),
  offsets: fileOffsets({ directory: 'offsets' }),
  handle() {},
});`;

let folder: CommandFolder;

beforeEach(() => {
  folder = new CommandFolder();
  mkdirSync(folder.file('node_modules/.bin'), { recursive: true });
  symlinkSync(BIN, folder.file('node_modules/.bin/strandline'));
  const scripts = { start: 'strandline run; true', direct: 'exec strandline run' };
  writeFileSync(folder.file('package.json'), JSON.stringify({ name: 'worker', scripts }));
});

afterEach(async () => {
  await folder[Symbol.asyncDispose]();
});

async function asFirstProcess(
  command: readonly string[],
  env: Record<string, string> = {},
): Promise<StrandlineCommand> {
  const namespace = ['--dev-bind', '/', '/', '--proc', '/proc', '--unshare-pid', '--as-pid-1', '--'];
  return folder.start(command, {
    program: [await bubblewrap(), ...namespace],
    env: { DATABASE_URL: undefined, npm_config_update_notifier: 'false', ...env },
  });
}

describe('as process 1, a signal ends the command', () => {
  test.each([
    ['run', 'SIGTERM', 143],
    ['run', 'SIGINT', 130],
    ['run --watch', 'SIGTERM', 0],
    ['setup', 'SIGTERM', 143],
    ['prune', 'SIGTERM', 143],
  ])('%s at %s, while its config hangs', async (words, signal, code) => {
    writeFileSync(folder.file(CONFIG), HANG);
    const command = await asFirstProcess([...STRANDLINE, ...words.split(' ')]);
    await command.says('loading');
    signalFirstProcess(command, signal);
    expect(await command.exitCode(), command.stderr).toBe(code);
  });

  test('while its own code is being imported', async () => {
    writeFileSync(
      folder.file('hooks.mjs'),
      `import { registerHooks } from 'node:module';
      const hanging = { format: 'module', source: ${JSON.stringify(HANG)}, shortCircuit: true };
      registerHooks({ load: (url, context, next) => (url.endsWith('/dist/cli.js') ? hanging : next(url, context)) });`,
    );
    const command = await asFirstProcess([process.execPath, '--import', './hooks.mjs', BIN, 'run']);
    await command.says('loading');
    signalFirstProcess(command, 'SIGTERM');
    expect(await command.exitCode(), command.stderr).toBe(143);
  });

  test('although the config listens for it', async () => {
    writeFileSync(folder.file(CONFIG), `process.on('SIGTERM', () => console.error('heard')); ${HANG}`);
    const command = await asFirstProcess([...STRANDLINE, 'run']);
    await command.says('loading');
    signalFirstProcess(command, 'SIGTERM');
    expect(await command.exitCode(), command.stderr).toBe(143);
    expect(command.stderr).toContain('heard');
  });

  test('after a drain', async () => {
    await using db = await testDatabase();
    await db.pool.query(OUTBOX_TABLE);
    writeFileSync(folder.file(CONFIG), PIPELINE);
    const command = await asFirstProcess([...STRANDLINE, 'run'], { DATABASE_URL: db.url });
    await command.says('ready: running');
    signalFirstProcess(command, 'SIGTERM');
    expect(await command.exitCode(), command.stderr).toBe(0);
    expect(command.stderr).toContain('stopping: waiting for running handlers');
    expect(command.stderr).not.toContain('CLI_NO_DRAIN');
  });
});

test('run ends if npm exits while the config hangs', async () => {
  writeFileSync(folder.file(CONFIG), HANG);
  const program = ['sh', '-c', '"$0" "$1" run; true', ...STRANDLINE] as const;
  const command = folder.start([], { program, env: { npm_lifecycle_event: 'npx' } });
  await command.says('loading');
  command.child.kill('SIGTERM');
  // The command holds the shell's outputs until it ends.
  expect(await command.exitCode()).toBeNull();
});

test('a config that waits for nothing is no success', async () => {
  writeFileSync(folder.file(CONFIG), 'await new Promise(() => {});');
  expect(await folder.start(['run']).exitCode()).toBe(13);
});

describe('with npm as process 1', () => {
  async function started(script: string, url: string): Promise<StrandlineCommand> {
    writeFileSync(folder.file(CONFIG), PIPELINE);
    const command = await asFirstProcess(['npm', 'run', script], { DATABASE_URL: url });
    await command.says('ready: running');
    return command;
  }

  test('run warns that it cannot drain, and does drain after the remedy', async () => {
    await using db = await testDatabase();
    await db.pool.query(OUTBOX_TABLE);

    const behindShell = await started('start', db.url);
    expect(behindShell.stderr).toMatch(/"level":40,.*"code":"CLI_NO_DRAIN".*put exec before it/);
    await behindShell.kill();

    const direct = await started('direct', db.url);
    signalFirstProcess(direct, 'SIGTERM');
    expect(await direct.exitCode(), direct.stderr).toBe(0);
    expect(direct.stderr).toContain('stopping: waiting for running handlers');
    expect(direct.stderr).not.toContain('CLI_NO_DRAIN');
  });
});
