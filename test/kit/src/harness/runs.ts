/** Turns the lists of selection.ts into runs of vitest. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { ROOT } from '../programs.js';
import type { Job, TestFile } from './plan.js';
import { CI, FEATURES, PARTS, QUICK } from './selection.js';

export const VITEST = path.join(ROOT, 'node_modules', 'vitest', 'vitest.mjs');

export interface Run {
  readonly name: string;
  readonly files: readonly Job[];
  /** A regular expression. Servers are downloaded in advance only for the names of tests that match it. */
  readonly downloadsFor?: string;
  readonly workers?: number;
}

/** Many integration tests wait for a timeout or a server, so the usual three workers leave the processor idle at times. */
const WORKERS = 4;

/** Paths that no test of the long suite reads, unless a part names them. */
const OUTSIDE_LONG_SUITE =
  /^(docs|\.ci|\.github|test\/(architecture|bench|docs|surface|upgrade))\/|^test\/times\.json$/;

/** Every file that a project of vitest.config.ts includes. */
export function listTestFiles(): TestFile[] {
  const args = [VITEST, 'list', '--filesOnly', '--json'];
  const json = execFileSync(process.execPath, args, { cwd: ROOT, encoding: 'utf8' });
  return (JSON.parse(json) as { file: string; projectName: string }[]).map(({ file, projectName }) => ({
    file: path.relative(ROOT, file),
    project: projectName,
  }));
}

export function quickRuns(all: readonly TestFile[]): Run[] {
  return [
    // One run for all packages, so that each source file is transformed once.
    { name: 'unit suites', files: jobsOf('unit', all) },
    {
      name: 'simulation and promises',
      files: jobsOf('promises', all),
      downloadsFor: noneOf(QUICK.deferred),
      workers: WORKERS,
    },
  ];
}

export function ciRun(all: readonly TestFile[]): Run {
  return { name: 'CI suites', files: jobsOf('ci', all), downloadsFor: noneOf(CI.deferred), workers: WORKERS };
}

/** The files of all parts share one run, and with it their servers. */
export function longRun(all: readonly TestFile[], parts: readonly string[]): Run {
  const divided = all.map(divide);
  const files = parts.flatMap((part) =>
    divided.flatMap((jobs) => jobs[part] ?? []).map((job) => ({ ...job, part })),
  );
  return { name: 'long suites', files, workers: WORKERS };
}

/** The parts that a change of these paths concerns, in the order of `PARTS`. */
export function partsConcerning(paths: readonly string[], all: readonly TestFile[]): string[] {
  const concerned = new Set(paths.flatMap((changed) => partsOfPath(changed, all)));
  return Object.keys(PARTS).filter((part) => concerned.has(part));
}

function partsOfPath(changed: string, all: readonly TestFile[]): string[] {
  const testFile = all.find(({ file }) => file === changed);
  if (testFile !== undefined) return Object.keys(divide(testFile));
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

/** Divides the tests of a file among the places, so that each test has exactly one. */
function divide(testFile: TestFile): Record<string, Job> {
  const place = placeOf(testFile);
  const required = Object.values(FEATURES).flatMap(({ file, tests }) =>
    matches(testFile.file, file) ? tests : [],
  );
  // Only suites on real servers have variants, so no other file is imported by a second command.
  const hasVariants = testFile.file.startsWith('test/integration/');
  const only = (testNames: string): Job => ({ ...testFile, testNames });

  if (place === 'promises' && hasVariants)
    return {
      promises: { ...only(noneOf([...QUICK.leftToCi, ...QUICK.deferred])), required },
      ci: { ...only(`${noneOf(QUICK.deferred)}.*(${QUICK.leftToCi.join('|')})`), share: 'ci' },
      variants: { ...only(QUICK.deferred.join('|')), share: 'variants' },
    };
  if (place === 'ci' && hasVariants)
    return {
      ci: { ...only(noneOf(CI.deferred)), required },
      variants: { ...only(CI.deferred.join('|')), share: 'variants' },
    };
  if (place in PARTS && required.length > 0) {
    const names = required.map((start) => `^${start.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&')}`);
    return { ci: { ...only(names.join('|')), share: 'ci', required }, [place]: only(noneOf(names)) };
  }
  return { [place]: { ...testFile, required } };
}

function jobsOf(place: string, all: readonly TestFile[]): Job[] {
  return all.flatMap((file) => divide(file)[place] ?? []);
}

function noneOf(names: readonly string[]): string {
  return `^(?!.*(${names.join('|')}))`;
}
