import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { programFile, waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { CommandFolder, CONFIG, type StrandlineCommand } from '../shared/strandline-command.js';

/** Their lines are twice what may wait in memory. */
const EVENTS = 2_000;

/** The handler logs each event, and reports the last one in a file. */
const PIPELINE = `
  import { execFileSync } from 'node:child_process';
  import { writeFileSync } from 'node:fs';
  import { definePipeline, fileOffsets } from 'strandline';
  import { memorySource } from 'strandline/testing';
  const source = memorySource();
  for (let n = 1; n <= ${String(EVENTS)}; n += 1) source.append({ key: 'a', payload: { n } });
  export default definePipeline({
    name: 'orders',
    source,
    offsets: fileOffsets({ directory: './offsets' }),
    handle({ payload: { n } }, ctx) {
      // A child that inherits a pipe makes it blocking for its parent too.
      if (n === 2) execFileSync('true', { stdio: 'inherit' });
      ctx.log.info({ n, text: 'x'.repeat(4_000) }, 'handled');
      if (n < ${String(EVENTS)}) return;
      writeFileSync('delivered', '');
      if (process.env.CRASH) setImmediate(() => { throw new Error('the last words'); });
    },
  });`;

const PROGRAM = `
  import pipeline from './${CONFIG}';
  process.on('SIGTERM', () => pipeline.stop());
  await pipeline.start();
  const alive = setInterval(() => undefined, 1_000);
  process.on('SIGTERM', () => clearInterval(alive));`;

const COMMAND = [process.execPath, programFile('command')];

function project(): CommandFolder {
  const folder = new CommandFolder();
  writeFileSync(folder.file(CONFIG), PIPELINE);
  writeFileSync(folder.file('program.mjs'), PROGRAM);
  return folder;
}

/** Starts a program as `"$@"` of a shell script. */
function inShell(folder: CommandFolder, script: string, args: readonly string[]): StrandlineCommand {
  return folder.start(args, { program: ['sh', '-c', script, 'sh'] });
}

async function delivered(folder: CommandFolder): Promise<void> {
  await waitUntil('every event is handled', () => existsSync(folder.file('delivered')), {
    deadlineMs: 60_000,
  });
}

function sumOf(field: RegExp, text: string): number {
  return [...text.matchAll(field)].reduce((sum, [, number = '1']) => sum + Number(number), 0);
}

describe.runIf(process.platform === 'linux').each([
  ['strandline run', [...COMMAND, 'run']],
  ["a program with the library's logger", [process.execPath, 'program.mjs']],
])('%s', (_, args) => {
  test('delivers and stops while the disk of its log is full', async () => {
    await using folder = project();
    const run = inShell(folder, 'exec "$@" 2>/dev/full', args);
    await delivered(folder);
    run.child.kill('SIGTERM');
    expect(await run.exitCode()).toBe(0);
  });

  test('delivers and stops while nobody reads its log', async () => {
    await using folder = project();
    // The process holds the pipe open for reading, and never reads.
    const run = inShell(folder, 'mkfifo log && exec "$@" 2<>log', args);
    await delivered(folder);
    run.child.kill('SIGTERM');
    expect(await run.exitCode()).toBe(0);
  });
});

describe('a reader of the log that comes back', () => {
  test('gets whole lines and the number of the others, which is also a metric', async () => {
    await using folder = project();
    const run = folder.start(['run', '--admin', '127.0.0.1:0']);
    run.child.stderr.pause();
    await delivered(folder).finally(() => run.child.stderr.resume());
    await run.says(`"n":${String(EVENTS)},`);
    const metrics = await (await fetch(`${/http:\/\/[\d.:]+/.exec(run.stderr)?.[0] ?? ''}/metrics`)).text();
    run.child.kill('SIGTERM');
    expect(await run.exitCode()).toBe(0);

    for (const line of run.stderr.trimEnd().split('\n')) expect(JSON.parse(line)).toHaveProperty('msg');
    const dropped = sumOf(/"dropped":(\d+)/g, run.stderr);
    expect(dropped).toBeGreaterThan(0);
    expect(sumOf(/"msg":"handled"/g, run.stderr) + dropped).toBeGreaterThanOrEqual(EVENTS);
    expect(metrics).toContain(`strandline_log_lines_dropped_total{pipeline="orders"} ${String(dropped)}\n`);
  });

  test('gets the error that ends the process', async () => {
    await using folder = project();
    const run = folder.start(['run'], { env: { CRASH: '1' } });
    run.child.stderr.pause();
    await delivered(folder).finally(() => run.child.stderr.resume());
    expect(await run.exitCode()).toBe(1);
    expect(run.message).toContain('the last words');
  });
});

describe.runIf(process.platform === 'linux')('a result that cannot be written', () => {
  test.each(['--version', '--help', 'status --json', 'doctor', 'offsets show', 'bookmark list --json'])(
    'fails %s',
    async (words) => {
      await using folder = project();
      const command = inShell(folder, 'exec "$@" >/dev/full', [...COMMAND, ...words.split(' ')]);
      expect(await command.exitCode()).toBe(1);
      expect(command.stderr).toMatch(/CLI_OUTPUT.*\n.*ENOSPC/);
    },
  );

  test('fails an export whose file takes only a part', async () => {
    await using folder = project();
    const run = inShell(folder, 'exec "$@" 2>/dev/null', [...COMMAND, 'run']);
    await delivered(folder);
    run.child.kill('SIGTERM');
    await run.exitCode();
    const args = [...COMMAND, 'offsets', 'export'];

    expect(await inShell(folder, 'exec "$@" >whole.json', args).exitCode()).toBe(0);
    expect(JSON.parse(readFileSync(folder.file('whole.json'), 'utf8'))).toHaveProperty('pipeline', 'orders');
    const cut = inShell(folder, 'exec prlimit --fsize=20 "$@" >cut.json', args);
    expect([await cut.exitCode(), statSync(folder.file('cut.json')).size]).toEqual([1, 20]);
    expect(cut.stderr).toContain('CLI_OUTPUT');
  });
});

test.each([[['status']], [['status', '--watch']]])('a closed pipe keeps the verdict of %j', async (args) => {
  await using folder = project();
  const status = folder.start(args);
  status.child.stdout.destroy();
  expect([await status.exitCode(), status.message]).toEqual([1, '']);
});
