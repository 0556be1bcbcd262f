/**
 * The test commands. Each installs and builds first.
 *
 *   npm test               static checks, unit suites, a short simulation, and the promises on real servers
 *   npm run test:full      the linter, and every other suite
 *   npm test -- NAME …     the matching suites of either group and nothing else; the arguments go to vitest
 */
import { spawn } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statfsSync,
  writeFileSync,
} from 'node:fs';
import { availableParallelism } from 'node:os';
import path from 'node:path';
import { build, install, requireNode, root, say, turbo, turboEnvironment } from './prepare.mjs';

const vitest = [path.join(root, 'node_modules', 'vitest', 'vitest.mjs'), 'run'];
const projects = (...names) => [...vitest, ...names.map((name) => `--project=${name}`)];
const tasks = (...names) => [
  turbo,
  'run',
  ...names,
  '--continue',
  '--output-logs=errors-only',
  `--concurrency=${availableParallelism() + 1}`,
];

/** Names of the promise tests that wait for the full run: the third database, and slow variants of a test that stays. */
const deferred = [
  'mariadb|wide rows|however many gaps|an earlier owner had settled|owners are stopped',
  '(?:^| )mysql: .*(?:200,000 rows|killed|5000 rows)',
].join('|');

const LINT = 'lint, and types of the tests';

const groups = {
  quick: {
    'static checks': tasks('check:format', 'check:types'),
    // One run for all packages, so that each source file is transformed once.
    'unit suites': projects('unit', 'workspace'),
    'simulation and promises': [...projects('simulation', 'promises'), '-t', `^(?!.*(${deferred}))`],
  },
  full: {
    // The build checks the types of the packages, and check:types those of the console page.
    [LINT]: tasks('check:lint', 'check:test-types'),
    'remaining promises': [...projects('promises'), '-t', deferred],
    // Many of these wait for a timeout or a server, so three workers leave the processor idle at times.
    'remaining suites': [...projects('integration', 'servers', 'mutants', 'long-unit'), '--maxWorkers=4'],
  },
};

const [group, ...args] = process.argv.slice(2);
const steps = args.length === 0 ? groups[group] : { 'selected suites': [...vitest, ...args] };

requireNode(20, 19);
await install();
await build();

/** Each vitest run appends a line to it (test/kit/src/harness/reporter.ts). */
const countsFile = path.join(root, '.cache', `test-counts-${process.pid}.jsonl`);
mkdirSync(path.dirname(countsFile), { recursive: true });
writeFileSync(countsFile, '');

const runs = runsInMemory();
if (runs !== undefined) process.env.STRANDLINE_TEST_RUNS = runs;

// MySQL downloads during the static checks. The tests that need it report a failure.
const { prepareMysql } = await import('../infra/servers/dist/index.js');
if (args.length === 0) prepareMysql().catch(() => undefined);

const { downloadAll } = await import('../test/kit/dist/global-setup-downloads.js');

const failedSteps = [];
for (const [name, command] of Object.entries(steps)) {
  const startedAt = Date.now();
  say(`── ${name}`);
  const downloads = name === LINT ? downloadAll() : undefined;
  const { code, isInterrupted } = await run(command);
  if (!isInterrupted) await downloads;
  say(`── ${name}: ${code === 0 ? 'ok' : 'FAILED'} in ${Math.round((Date.now() - startedAt) / 1000)} s`);
  if (code !== 0 || isInterrupted) failedSteps.push(name);
  if (isInterrupted) break;
}
if (args.length === 0) process.stdout.write(`${summary()}\n`);
rmSync(countsFile);
if (runs !== undefined) rmSync(runs, { recursive: true, force: true, maxRetries: 5 });
process.exitCode = failedSteps.length === 0 ? 0 : 1;

/** A temporary folder in memory for the servers' data, where there is room: the suites write several gigabytes. */
function runsInMemory() {
  const memory = '/dev/shm';
  if (process.env.STRANDLINE_TEST_RUNS !== undefined || !existsSync(memory)) return undefined;
  const { bavail, bsize } = statfsSync(memory);
  if (Math.min(bavail * bsize, process.availableMemory()) < 12 * 2 ** 30) return undefined;
  const folder = mkdtempSync(path.join(memory, 'strandline-test-'));
  // Under root, the servers run as another user.
  chmodSync(folder, 0o755);
  return folder;
}

/** Runs a Node script on this terminal and forwards signals to it. */
function run(command) {
  const env = { ...process.env, ...turboEnvironment, STRANDLINE_TEST_COUNTS: countsFile };
  const child = spawn(process.execPath, command, { cwd: root, env, stdio: 'inherit' });
  const forward = (signal) => child.kill(signal);
  process.on('SIGINT', forward).on('SIGTERM', forward);
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code) => {
      process.off('SIGINT', forward).off('SIGTERM', forward);
      resolve({ code, isInterrupted: child.killed });
    });
  });
}

function summary() {
  const runs = readFileSync(countsFile, 'utf8')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line));
  const total = (state) => runs.reduce((sum, counts) => sum + counts[state], 0);
  // A static check or a setup hook can fail without a failed test.
  const failed = Math.max(total('failed'), failedSteps.length);
  // Repeated here because CI may keep only the end of the output.
  return [
    ...failedSteps.map((name) => `failed step: ${name}`),
    ...runs.flatMap(({ failures }) => failures).map((failure) => `failed: ${failure}`),
    `tests: ${total('passed')} passed, ${failed} failed, ${total('skipped')} skipped`,
  ].join('\n');
}
