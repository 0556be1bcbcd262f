/** Turns the lists of selection.ts into runs of vitest. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { ROOT } from '../programs.js';
import { CI, PARTS, QUICK } from './selection.js';

export interface TestFile {
  /** Relative to the root. */
  readonly file: string;
  readonly project: string;
}

export interface Run {
  readonly name: string;
  readonly files: readonly TestFile[];
  /** A regular expression that the names of the tests must match. */
  readonly testNames?: string;
  /** Set if these are tests that the first run of the same files leaves out. Their times are recorded under it. */
  readonly share?: 'ci' | 'variants';
  readonly workers?: number;
}

/** Many integration tests wait for a timeout or a server, so the usual three workers leave the processor idle at times. */
const WORKERS = 4;

/** Paths that no test of the long suite reads, unless a part names them. */
const OUTSIDE_LONG_SUITE =
  /^(docs|\.ci|\.github|test\/(architecture|bench|docs|surface|upgrade))\/|^test\/times\.json$/;

/** Every file that a project of vitest.config.ts includes. */
export function listTestFiles(): TestFile[] {
  const args = [path.join(ROOT, 'node_modules', 'vitest', 'vitest.mjs'), 'list', '--filesOnly', '--json'];
  const json = execFileSync(process.execPath, args, { cwd: ROOT, encoding: 'utf8' });
  return (JSON.parse(json) as { file: string; projectName: string }[]).map(({ file, projectName }) => ({
    file: path.relative(ROOT, file),
    project: projectName,
  }));
}

export function quickRuns(all: readonly TestFile[]): Run[] {
  return [
    // One run for all packages, so that each source file is transformed once.
    { name: 'unit suites', files: filesOf('unit', all) },
    {
      name: 'simulation and promises',
      files: filesOf('promises', all),
      testNames: noneOf([...QUICK.leftToCi, ...QUICK.deferred]),
      workers: WORKERS,
    },
  ];
}

export function ciRuns(all: readonly TestFile[]): Run[] {
  const leftToCi = `${noneOf(QUICK.deferred)}.*(${QUICK.leftToCi.join('|')})`;
  return [
    { name: 'remaining promises', files: filesOf('promises', all), testNames: leftToCi, share: 'ci' },
    { name: 'CI suites', files: filesOf('ci', all), testNames: noneOf(CI.deferred), workers: WORKERS },
  ];
}

/** The files of all parts share one run, and with it their servers. A filter by name applies to a whole run. */
export function longRuns(all: readonly TestFile[], parts: readonly string[]): Run[] {
  const deferred = (name: string, place: string, names: readonly string[]): Run => ({
    name,
    files: parts.includes('variants') ? filesOf(place, all) : [],
    testNames: names.join('|'),
    share: 'variants',
  });
  return [
    deferred('variants of npm test', 'promises', QUICK.deferred),
    deferred('variants of the CI suites', 'ci', CI.deferred),
    { name: 'long suites', files: parts.flatMap((part) => filesOf(part, all)), workers: WORKERS },
  ].filter(({ files }) => files.length > 0);
}

/** The parts that a change of these paths concerns, in the order of `PARTS`. */
export function partsConcerning(paths: readonly string[], all: readonly TestFile[]): string[] {
  const concerned = new Set(paths.flatMap((changed) => partsOfPath(changed, all)));
  return Object.keys(PARTS).filter((part) => concerned.has(part));
}

function partsOfPath(changed: string, all: readonly TestFile[]): string[] {
  const testFile = all.find(({ file }) => file === changed);
  if (testFile !== undefined) {
    const place = placeOf(testFile);
    return [place === 'promises' || place === 'ci' ? 'variants' : place];
  }
  // A deleted test, or something that only unit suites and people read. Tests run examples from the manual in docs/.
  if (/\.test\.ts$|^packages\/[^/]+\/test\/|^(?!docs\/).*\.md$/.test(changed)) return [];
  const naming = Object.entries(PARTS)
    .filter(([, { concerns }]) => concerns.some((start) => changed.startsWith(start)))
    .map(([name]) => name);
  if (naming.length > 0) return naming;
  return OUTSIDE_LONG_SUITE.test(changed) ? [] : Object.keys(PARTS);
}

export function matches(file: string, pattern: string): boolean {
  return new RegExp(`(^|/)${pattern.replaceAll('*', '.*')}\\.test\\.ts$`).test(file);
}

/** `unit` or `promises` for the two runs of `npm test`, `ci`, or the name of a part. */
function placeOf({ file, project }: TestFile): string {
  if (QUICK.unitProjects.includes(project)) return 'unit';
  if (QUICK.serverProjects.includes(project)) return 'promises';
  const lists = [['ci', CI] as const, ...Object.entries(PARTS)];
  const list = lists.find(([, { files }]) => files.some((pattern) => matches(file, pattern)));
  if (list === undefined) throw new Error(`No list of selection.ts has ${file}.`);
  return list[0];
}

function filesOf(place: string, all: readonly TestFile[]): TestFile[] {
  return all.filter((file) => placeOf(file) === place);
}

function noneOf(names: readonly string[]): string {
  return `^(?!.*(${names.join('|')}))`;
}
