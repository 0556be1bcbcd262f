/** Runs one step of a test command in a child process. */
import { spawn } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { ROOT } from '../programs.js';
import type { Journal } from './journal.js';
import { planVariable, type Job, type Plan } from './plan.js';
import { VITEST, type Run } from './runs.js';

export interface Step {
  readonly name: string;
  /** A Node script and its arguments. */
  readonly command: readonly string[];
  readonly files?: readonly Job[];
}

export interface Outcome {
  readonly isOk: boolean;
  readonly isInterrupted: boolean;
}

export function vitestStep(run: Run): Run & Step {
  const { files, downloadsFor, workers } = run;
  const command = [
    VITEST,
    'run',
    ...new Set(files.map(({ project }) => `--project=${project}`)),
    // Only the global setup goes by this filter, because each file has its own.
    ...(downloadsFor === undefined ? [] : ['-t', downloadsFor]),
    ...(workers === undefined ? [] : [`--maxWorkers=${String(workers)}`]),
    ...files.map(({ file }) => file),
  ];
  return { ...run, command };
}

export async function runStep(step: Step, journal: Journal, root: string = ROOT): Promise<Outcome> {
  const { name, command, files = [] } = step;
  const startedAt = Date.now();
  process.stderr.write(`── ${name}\n`);

  const planFile = path.join(root, '.cache', `test-plan-${String(process.pid)}.json`);
  mkdirSync(path.dirname(planFile), { recursive: true });
  writeFileSync(planFile, JSON.stringify({ jobs: files, journal } satisfies Plan));
  const runs = runsInMemory();
  const env = { STRANDLINE_TEST_RUNS: runs, ...process.env, [planVariable]: planFile };
  const exit = await runScript(command, root, env);
  rmSync(planFile, { force: true });
  if (runs !== undefined) rmSync(runs, { recursive: true, force: true, maxRetries: 5 });

  // vitest's exit code does not cover a required test that is missing.
  const results = journal.results();
  const isOk = exit.isOk && files.every(({ file }) => (results.get(file)?.state ?? 'failed') !== 'failed');
  const seconds = String(Math.round((Date.now() - startedAt) / 1000));
  const verdict = exit.isInterrupted ? 'interrupted' : isOk ? 'ok' : 'FAILED';
  process.stderr.write(`── ${name}: ${verdict} in ${seconds} s\n`);
  return { ...exit, isOk };
}

/** A temporary folder in memory for the servers' data, where there is room: the suites write several gigabytes. */
function runsInMemory(): string | undefined {
  const memory = '/dev/shm';
  if (process.env['STRANDLINE_TEST_RUNS'] !== undefined || !existsSync(memory)) return undefined;
  const { bavail, bsize } = statfsSync(memory);
  if (Math.min(bavail * bsize, process.availableMemory()) < 12 * 2 ** 30) return undefined;
  const folder = mkdtempSync(path.join(memory, 'strandline-test-'));
  // Under root, the servers run as another user.
  chmodSync(folder, 0o755);
  return folder;
}

/** Runs a Node script on this terminal and forwards signals to it. */
function runScript(command: readonly string[], cwd: string, env: NodeJS.ProcessEnv): Promise<Outcome> {
  const child = spawn(process.execPath, command, { cwd, env, stdio: 'inherit' });
  const forward = (signal: NodeJS.Signals): boolean => child.kill(signal);
  process.on('SIGINT', forward).on('SIGTERM', forward);
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => {
      process.off('SIGINT', forward).off('SIGTERM', forward);
      resolve({ isOk: code === 0 && !child.killed, isInterrupted: child.killed });
    });
  });
}
