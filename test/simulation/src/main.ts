import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { testSeed } from '@strandline/test-kit/seed';
import { isExemption, type Exemption } from './exemptions.js';
import type { BrokenSeed, Figures } from './figures.js';
import { recordSeeds } from './mutants.js';
import { isSimulationName, simulations, type SimulationName } from './simulations.js';
import { playOnThreads } from './threads.js';

const { values } = parseArgs({
  options: {
    /** `delivery`, `bursts`, `overflow`, `groups`, `waits`, `recovery`, `stories`, `projections`, `restores` or `environments`. Default: all. */
    only: { type: 'string' },
    seed: { type: 'string', default: String(testSeed) },
    runs: { type: 'string' },
    threads: { type: 'string', default: String(availableParallelism()) },
    /** Plays only the regression schedules. */
    found: { type: 'boolean', default: false },
    /** Plays every schedule, and counts the failures by rule. */
    'keep-going': { type: 'boolean', default: false },
    /** Plays a schedule again where only that shows whether it needs an exemption. */
    exemptions: { type: 'boolean', default: false },
    /** Withdraws this exemption, so that the schedules that need it fail. */
    without: { type: 'string' },
    /** Plays the mutations instead, and records a schedule that finds each. */
    'record-mutations': { type: 'boolean', default: false },
    /** Prints the figures of each simulation as a line of JSON, and nothing else. */
    json: { type: 'boolean', default: false },
  },
});

const seed = wholeNumber('seed', values.seed, 0);
const threads = wholeNumber('threads', values.threads, 1);
const keepGoing = values['keep-going'];
const counting = { decides: values.exemptions, without: exemptionOf(values.without) };
const names = Object.keys(simulations)
  .filter(isSimulationName)
  .filter((name) => (values.only ?? name) === name);
if (names.length === 0)
  refuse(
    `--only takes delivery, bursts, overflow, groups, waits, recovery, stories, projections, restores or environments, not ${String(values.only)}.`,
  );

if (values['record-mutations']) {
  const survivors = await recordSeeds(print);
  print(`mutations that were not found: ${String(survivors.length)}`, ...survivors);
  process.exit(survivors.length === 0 ? 0 : 1);
}

for (const name of names) {
  const simulation = await simulations[name]();
  const runs = values.runs === undefined ? simulation.runs.default : wholeNumber('runs', values.runs, 1);
  const progress = ({ runs: played }: Figures): void => {
    if (process.stdout.isTTY && !values.json) process.stdout.write(`\r${String(played)} of ${String(runs)}`);
  };
  const began = process.hrtime.bigint();
  const figures = values.found
    ? await simulation.playFound(Infinity, counting)
    : await playOnThreads({ simulation: name, first: seed, runs, keepGoing, counting }, threads, progress);
  const seconds = Number(process.hrtime.bigint() - began) / 1e9;
  if (values.json) print(JSON.stringify({ seed, seconds, ...figures }));
  else await report(name, figures, seconds);
  if (figures.broken.length === 0) continue;
  process.exitCode = 1;
  // Explaining a failure has replaced this thread's clock.
  break;
}

async function report(name: SimulationName, figures: Figures, seconds: number): Promise<void> {
  const { runs, seen, faults, rows, excused, undecided, broken } = figures;
  print(
    '',
    `${name}: ${String(runs)} schedules from seed ${String(seed)} in ${seconds.toFixed(1)} s: ${String(Math.round(runs / seconds))} a second`,
    `seen: ${listed({ rows, ...seen })}`,
    `faults: ${listed(faults)}`,
    `schedules that an exemption excused: ${listed(excused) || 'none'}`,
    `further schedules that may need one (--exemptions decides): ${listed(undecided) || 'none'}`,
    `broken promises: ${String(broken.length)}`,
  );
  if (keepGoing) {
    printRules(broken);
    return;
  }
  const without = values.without === undefined ? '' : ` --without ${values.without}`;
  for (const { seed: one, name: found, error } of broken)
    print(
      `\n${found ?? `seed ${String(one)}`}: ${error}`,
      `again: npm run simulate -- --only ${name} ${found === undefined ? `--seed ${String(one)} --runs 1` : '--found'}${without}`,
    );
  const [first] = broken;
  if (first !== undefined)
    print(...(await (await simulations[name]()).explain(first.seed, first.name, counting)));
}

function printRules(broken: readonly BrokenSeed[]): void {
  const ruleOf = ({ error }: BrokenSeed): string => error.split(':')[0] ?? error;
  for (const rule of new Set(broken.map(ruleOf))) {
    const seeds = broken.filter((one) => ruleOf(one) === rule).map((one) => one.seed);
    print(`${String(seeds.length).padStart(6)}  ${rule} (seeds ${seeds.slice(0, 8).join(', ')})`);
  }
}

function listed(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .map(([what, count]) => `${what} ${String(count)}`)
    .join(', ');
}

function print(...lines: readonly string[]): void {
  process.stdout.write(`${lines.join('\n')}\n`);
}

function wholeNumber(name: string, text: string, least: number): number {
  const number = Number(text);
  if (Number.isSafeInteger(number) && number >= least) return number;
  return refuse(`--${name} takes a whole number from ${String(least)} on, not ${text}.`);
}

function exemptionOf(name: string | undefined): Exemption | undefined {
  if (name === undefined || isExemption(name)) return name;
  return refuse(`--without takes a name from exemptions.ts, not ${name}.`);
}

function refuse(problem: string): never {
  process.stderr.write(`${problem}\n`);
  process.exit(2);
}
