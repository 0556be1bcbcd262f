/**
 * The test commands. Each installs and builds first. CONTRIBUTING.md describes the flags, and
 * test/kit/src/harness/selection.ts says which command runs which file.
 *
 *   npm test                     static checks, unit suites, a short simulation, and the promises on real servers
 *   npm run test:ci              the linter, and the most valuable of the other suites
 *   npm run test:full -- PART …  the long suite, which is everything else; it resumes on an unchanged tree
 *   npm test -- NAME …           the matching suites of any command and nothing else; the arguments go to vitest
 *   npm run coverage             the suites of the first two commands, or the matching ones, and what they cover
 */
import { execFileSync } from 'node:child_process';
import { availableParallelism } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { build, install, requireNode, root, say, turbo, turboEnvironment } from './prepare.mjs';

requireNode();
await install();
await build();

const { Journal } = await import('../test/kit/dist/harness/journal.js');
const { LongSuite } = await import('../test/kit/dist/harness/long-suite.js');
const { ciRun, listTestFiles, longRun, partsConcerning, quickRuns, VITEST } =
  await import('../test/kit/dist/harness/runs.js');
const { PARTS } = await import('../test/kit/dist/harness/selection.js');
const { runStep, vitestStep } = await import('../test/kit/dist/harness/step.js');
const { countLine, failureLines, print, skipLines } = await import('../test/kit/dist/harness/summary.js');
const { measuredTimes, readTimes, recordTimes, timeKey, timeLines } =
  await import('../test/kit/dist/harness/times.js');

const [tier, ...words] = process.argv.slice(2);
const isRecording = words.includes('--record-times');
const isDryRun = words.includes('--dry-run');
const args = words.filter((word) => word !== '--record-times' && word !== '--dry-run');
const isSelection = ['quick', 'coverage'].includes(tier) && args.length > 0;

Object.assign(process.env, turboEnvironment);
if (tier === 'full') await runLongSuite();
else if (tier === 'coverage') await runCoverage();
else {
  const steps = isSelection ? selectedSteps() : { quick: quickSteps, ci: ciSteps }[tier]();
  if (isDryRun) steps.forEach(printStep);
  else await runSteps(steps);
}

function selectedSteps() {
  if (isRecording && args.some((word) => /^(-t|--testNamePattern)|:\d+$/.test(word)))
    refuse('--record-times needs whole files, so it cannot be combined with a filter of tests.');
  return [{ name: 'selected suites', command: [VITEST, 'run', ...args] }];
}

function quickSteps() {
  const [unit, promises] = quickRuns(listTestFiles()).map(vitestStep);
  return [
    { ...turboStep('static checks', 'check:format', 'check:types'), prepares: promises },
    unit,
    promises,
  ];
}

function ciSteps() {
  if (args.length > 0) refuse(`Unknown argument: ${args[0]}`);
  const suites = vitestStep(ciRun(listTestFiles()));
  // The build checks the types of the packages, and check:types those of the console page.
  const lint = turboStep('lint, and types of the tests', 'check:lint', 'check:test-types');
  return [{ ...lint, prepares: suites }, suites];
}

async function runCoverage() {
  if (isRecording) refuse('--record-times cannot be combined with coverage, which slows the tests.');
  const { measure, report } = await import('../test/kit/dist/harness/coverage.js');
  if (!args.includes('--report-only')) {
    const all = listTestFiles();
    const steps = isSelection ? selectedSteps() : [...quickRuns(all), ciRun(all)].map(vitestStep);
    if (isDryRun) return steps.forEach(printStep);
    await runSteps(measure(steps));
  }
  print(...(await report()));
}

async function runLongSuite() {
  const { values, positionals: named } = parseLongArguments();
  const all = listTestFiles();
  const concerned = values.changed === undefined ? [] : partsConcerning(changedSince(values.changed), all);
  const isEverything = named.length === 0 && values.changed === undefined;
  const parts = Object.keys(PARTS).filter((part) => isEverything || [...named, ...concerned].includes(part));
  if (parts.length === 0) print('The change concerns no part.');
  else if (values.list) print(...parts.map((part) => partLine(part, all)));
  else {
    const suite = new LongSuite(longRun(all, parts), { isFresh: values.fresh === true });
    if (isDryRun) printStep(suite.remaining());
    else process.exitCode = (await suite.run({ isRecording })) ? 0 : 1;
  }
}

function parseLongArguments() {
  const options = { list: { type: 'boolean' }, fresh: { type: 'boolean' }, changed: { type: 'string' } };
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

/** The recorded time of each file of a run, or undefined. */
function timesOf({ files = [] }) {
  const times = readTimes();
  return Object.fromEntries(
    files.map(({ file, share }) => timeKey(file, share)).map((key) => [key, times[key]]),
  );
}

/** Files run side by side, so their sum is several times the duration of a run. */
function sizeOf(run) {
  const times = Object.values(timesOf(run));
  const sum = times.reduce((total, seconds = 0) => total + seconds, 0);
  const recorded = times.filter((seconds) => seconds !== undefined).length;
  return `${Math.round(sum)} s in ${recorded} of ${times.length} files`;
}

function partLine(part, all) {
  return `${part.padEnd(10)} ${sizeOf(longRun(all, [part])).padStart(24)}  ${PARTS[part].about}`;
}

function printStep(step) {
  print(`── ${step.name}${step.files === undefined ? '' : `: ${sizeOf(step)}`}`, ...timeLines(timesOf(step)));
}

function refuse(problem) {
  say(problem);
  process.exit(2);
}

async function runSteps(steps) {
  const journal = new Journal(path.join(root, '.cache', `test-results-${process.pid}.jsonl`));
  // A killed run with the same process id may have left one.
  journal.remove();
  const failedSteps = [];
  for (const step of steps) {
    // A later step's servers download during the static checks. Its own setup waits for what is unfinished.
    if (step.prepares !== undefined) void download(step.prepares);
    const { isOk, isInterrupted } = await runStep(step, journal);
    if (!isOk) failedSteps.push(`failed step: ${step.name}`);
    if (isInterrupted) break;
  }
  const byFile = journal.results();
  const results = [...byFile.values()];
  journal.remove();

  const jobs = isSelection ? results : steps.flatMap(({ files = [] }) => files);
  if (isRecording) recordTimes(measuredTimes(jobs, byFile));
  print(...skipLines(results));
  if (!isSelection) print(...failedSteps, ...failureLines(results), countLine(results, failedSteps.length));
  process.exitCode = failedSteps.length === 0 ? 0 : 1;
}

async function download({ files, downloadsFor }) {
  const { downloadFor } = await import('../test/kit/dist/global-setup-downloads.js');
  await downloadFor(
    files.map(({ file }) => file),
    new RegExp(downloadsFor),
  );
}
