/**
 * The test commands. Each installs and builds first. CONTRIBUTING.md describes the flags, and
 * test/kit/src/harness/selection.ts says which command runs which file.
 *
 *   npm test                     static checks, unit suites, a short simulation, and the promises on real servers
 *   npm run test:ci              the linter, and the most valuable of the other suites
 *   npm run test:full -- PART …  the long suite, which is everything else, on a new seed
 *   npm test -- NAME …           the matching suites of any command and nothing else; the arguments go to vitest
 */
import { execFileSync, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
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
import { parseArgs } from 'node:util';
import { build, install, requireNode, root, say, turbo, turboEnvironment } from './prepare.mjs';

requireNode(20, 19);
await install();
await build();

const { ciRuns, listTestFiles, longRuns, partsConcerning, quickRuns } =
  await import('../test/kit/dist/harness/runs.js');
const { PARTS } = await import('../test/kit/dist/harness/selection.js');
const { readTimes, recordTimes, timeKey, timeLines } = await import('../test/kit/dist/harness/times.js');

const vitest = [path.join(root, 'node_modules', 'vitest', 'vitest.mjs'), 'run'];
const print = (...lines) => process.stdout.write(lines.map((line) => `${line}\n`).join(''));

const [tier, ...words] = process.argv.slice(2);
const isRecording = words.includes('--record-times');
const isDryRun = words.includes('--dry-run');
const args = words.filter((word) => word !== '--record-times' && word !== '--dry-run');
const isSelection = tier === 'quick' && args.length > 0;

/** A step has a `name` and a `command`. One that runs listed files also has the fields of a `Run`. */
const steps = isSelection ? selectedSteps() : { quick: quickSteps, ci: ciSteps, full: longSteps }[tier]();
if (isDryRun) printSteps();
else if (steps.length > 0) await runSteps();

function selectedSteps() {
  if (isRecording && args.some((word) => /^(-t|--testNamePattern)|:\d+$/.test(word)))
    refuse('--record-times needs whole files, so it cannot be combined with a filter of tests.');
  return [{ name: 'selected suites', command: [...vitest, ...args] }];
}

function quickSteps() {
  const [unit, promises] = quickRuns(listTestFiles()).map(vitestStep);
  return [
    { ...turboStep('static checks', 'check:format', 'check:types'), downloadsFor: promises },
    unit,
    promises,
  ];
}

function ciSteps() {
  if (args.length > 0) refuse(`Unknown argument: ${args[0]}`);
  const [promises, suites] = ciRuns(listTestFiles()).map(vitestStep);
  // The build checks the types of the packages, and check:types those of the console page.
  const lint = turboStep('lint, and types of the tests', 'check:lint', 'check:test-types');
  return [{ ...lint, downloadsFor: suites }, promises, suites];
}

function longSteps() {
  const { values, positionals: named } = parseLongArguments();
  const all = listTestFiles();
  const concerned = values.changed === undefined ? [] : partsConcerning(changedSince(values.changed), all);
  const isEverything = named.length === 0 && values.changed === undefined;
  const parts = Object.keys(PARTS).filter((part) => isEverything || [...named, ...concerned].includes(part));
  print(
    ...(parts.length === 0 ? ['The change concerns no part.'] : parts.map((part) => partLine(part, all))),
  );
  return values.list ? [] : longRuns(all, parts).map(vitestStep);
}

function parseLongArguments() {
  const options = { list: { type: 'boolean' }, changed: { type: 'string' } };
  let parsed;
  try {
    parsed = parseArgs({ args, options, allowPositionals: true });
  } catch (error) {
    refuse(error.message);
  }
  const unknown = parsed.positionals.find((name) => !Object.hasOwn(PARTS, name));
  if (unknown !== undefined)
    refuse(`Unknown part: ${unknown}. The parts are ${Object.keys(PARTS).join(', ')}.`);
  return parsed;
}

/** The paths that differ from the last commit shared with `ref`, including uncommitted and untracked ones. */
function changedSince(ref) {
  const git = (...command) => execFileSync('git', command, { cwd: root, encoding: 'utf8' }).split('\0');
  try {
    return [
      ...git('diff', '-z', '--name-only', '--no-renames', '--merge-base', ref, '--'),
      ...git('ls-files', '-z', '--others', '--exclude-standard'),
    ].filter(Boolean);
  } catch {
    return refuse(`--changed needs a git ref that shares a commit with HEAD (got "${ref}").`);
  }
}

function turboStep(name, ...tasks) {
  const flags = ['--continue', '--output-logs=errors-only', `--concurrency=${availableParallelism() + 1}`];
  return { name, command: [turbo, 'run', ...tasks, ...flags] };
}

function vitestStep(suites) {
  const { files, testNames, workers } = suites;
  const command = [
    ...vitest,
    ...new Set(files.map(({ project }) => `--project=${project}`)),
    ...(testNames === undefined ? [] : ['-t', testNames]),
    ...(workers === undefined ? [] : [`--maxWorkers=${workers}`]),
    ...files.map(({ file }) => file),
  ];
  return { ...suites, command };
}

/** The recorded time of each file of a run, or undefined. */
function timesOf({ files = [], share }) {
  const times = readTimes();
  return Object.fromEntries(files.map(({ file }) => [file, times[timeKey(file, share)]]));
}

/** Files run side by side, so their sum is several times the duration of a run. */
function sizeOf(...runs) {
  const times = runs.flatMap((each) => Object.values(timesOf(each)));
  const sum = times.reduce((total, seconds = 0) => total + seconds, 0);
  const recorded = times.filter((seconds) => seconds !== undefined).length;
  return `${Math.round(sum)} s in ${recorded} of ${times.length} files`;
}

function partLine(part, all) {
  return `${part.padEnd(10)} ${sizeOf(...longRuns(all, [part])).padStart(24)}  ${PARTS[part].about}`;
}

function printSteps() {
  for (const step of steps) {
    print(`── ${step.name}${step.files === undefined ? '' : `: ${sizeOf(step)}`}`);
    if (step.testNames !== undefined) print(`tests named ${step.testNames}`);
    print(...timeLines(timesOf(step)));
  }
}

function refuse(problem) {
  say(problem);
  process.exit(2);
}

async function runSteps() {
  // Below 2 ** 30, because the simulations count upwards from it.
  if (tier === 'full') process.env.STRANDLINE_TEST_SEED ||= String(randomInt(2, 2 ** 30));
  const seedLines = tier === 'full' ? [`seed: STRANDLINE_TEST_SEED=${process.env.STRANDLINE_TEST_SEED}`] : [];
  print(...seedLines);

  const runs = runsInMemory();
  if (runs !== undefined) process.env.STRANDLINE_TEST_RUNS = runs;
  const outcomes = [];
  for (const step of steps) {
    const outcome = await runStep(step);
    outcomes.push(outcome);
    if (outcome.isInterrupted) break;
  }
  if (runs !== undefined) rmSync(runs, { recursive: true, force: true, maxRetries: 5 });

  if (!isSelection) print(...failureLines(outcomes), ...seedLines, countLine(outcomes));
  process.exitCode = outcomes.every(({ isOk }) => isOk) ? 0 : 1;
}

async function runStep({ name, command, downloadsFor, share }) {
  const startedAt = Date.now();
  say(`── ${name}`);
  // A later step's servers download during the static checks. Its own setup waits for what is unfinished.
  if (downloadsFor !== undefined) void download(downloadsFor);

  /** vitest appends a line to it (test/kit/src/harness/reporter.ts). */
  const countsFile = path.join(root, '.cache', `test-counts-${process.pid}.jsonl`);
  mkdirSync(path.dirname(countsFile), { recursive: true });
  writeFileSync(countsFile, '');
  const { code, isInterrupted } = await run(command, countsFile);
  const reports = readFileSync(countsFile, 'utf8')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line));
  rmSync(countsFile);

  if (isRecording && !isInterrupted) {
    const times = reports.flatMap((report) => Object.entries(report.times));
    recordTimes(Object.fromEntries(times.map(([file, seconds]) => [timeKey(file, share), seconds])));
  }
  say(`── ${name}: ${code === 0 ? 'ok' : 'FAILED'} in ${Math.round((Date.now() - startedAt) / 1000)} s`);
  return { name, reports, isInterrupted, isOk: code === 0 && !isInterrupted };
}

async function download({ files, testNames }) {
  const { downloadFor } = await import('../test/kit/dist/global-setup-downloads.js');
  await downloadFor(
    files.map(({ file }) => file),
    new RegExp(testNames),
  );
}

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
function run(command, countsFile) {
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

/** Repeated at the end, because CI may keep only the end of the output. */
function failureLines(outcomes) {
  return [
    ...outcomes.filter(({ isOk }) => !isOk).map(({ name }) => `failed step: ${name}`),
    ...outcomes
      .flatMap(({ reports }) => reports)
      .flatMap(({ failures }) => failures.map((text) => `failed: ${text}`)),
  ];
}

function countLine(outcomes) {
  const total = (state) =>
    outcomes.flatMap(({ reports }) => reports).reduce((sum, counts) => sum + counts[state], 0);
  // A static check or a setup hook can fail without a failed test.
  const failed = Math.max(total('failed'), outcomes.filter(({ isOk }) => !isOk).length);
  return `tests: ${total('passed')} passed, ${failed} failed, ${total('skipped')} skipped`;
}
