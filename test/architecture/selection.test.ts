import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { repositoryFiles, root } from '../docs/pages.js';
import {
  ciRun,
  listTestFiles,
  longRun,
  matches,
  partsConcerning,
  quickRuns,
  type Run,
} from '../kit/src/harness/runs.js';
import { CI, FEATURES, PARTS, QUICK } from '../kit/src/harness/selection.js';

const all = listTestFiles();
const parts = Object.keys(PARTS);
const ci = ciRun(all);
const long = longRun(all, parts);
const inCi = [...quickRuns(all), ci];
const everyRun = [...inCi, long];

/** It uses Node's own runner, and package.test.ts runs it against the installed tarball. */
const EXAMPLE_STORE = 'examples/postgres-offsets/test/offsets.test.ts';

function runsOf(runs: readonly Run[], file: string, name: string): Run[] {
  return runs.filter(({ files }) =>
    files.some((job) => job.file === file && new RegExp(job.testNames ?? '').test(name)),
  );
}

test('vitest finds every test file of the repository, in one project', () => {
  const files = repositoryFiles().filter((file) => /\.test\.[cm]?[jt]sx?$/.test(file));
  expect([...all.map(({ file }) => file), EXAMPLE_STORE].toSorted()).toEqual(files.toSorted());
});

/** A name for each filter of selection.ts, one that none matches, and one that two match. */
const NAMES = [
  'postgres: a plain test',
  'mysql: a process is killed',
  'a process is killed under load: mysql, with offsets in a file',
  'postgres: a transaction of 5000 rows',
  'postgres: also when the process is killed',
  'under load, while Redis hangs',
  'mysql: a process is killed among wide rows',
  'mariadb: a plain test',
  'postgres: however many gaps',
  'postgres: an earlier owner had settled',
  'postgres: owners are stopped',
  'on Postgres 17 a failover',
  'on mysql a reset takes a new id',
  'on mysql, with the config that init writes a gap in an outbox',
  'mysql: three processes of one pipeline are restarted',
  'release 5b5a124 on postgres its checkpoint replaces a lost offset',
  'release eaeb910 on mysql its checkpoint replaces a lost offset',
  'checks of release eaeb910 on mariadb a lost log is repaired beside its table mark',
  'rebuilds of release eaeb910 on mysql its killed rebuild of all keys starts over',
  'checks of release 9cf288a on mysql its unfinished comparison continues',
  'ids of release 9cf288a on mysql a repair repeats none of its expired events',
  'copies of release 3493b3b on mysql a refused copy stays refused',
  'the installed 0.7.0 as the owner finishes a killed rebuild',
  ...Object.values(FEATURES).flatMap(({ tests }) => tests),
];

test.each(NAMES)('in every file, exactly one run has a test named "%s"', (name) => {
  expect(all.filter(({ file }) => runsOf(everyRun, file, name).length !== 1)).toEqual([]);
});

test('those names exercise every filter by name', () => {
  const filters = [...QUICK.leftToCi, ...QUICK.deferred, ...CI.deferred];
  expect(filters.filter((filter) => !NAMES.some((name) => new RegExp(filter).test(name)))).toEqual([]);
});

test('a file that no list names is in the last part', () => {
  const files = [{ file: 'test/integration/unheard-of.test.ts', project: 'integration' }];
  expect(longRun(files, parts.slice(-1))).toMatchObject({ files });
});

test('a suite of test/integration is in the folder of its part, or in one that CI runs', () => {
  const misplaced = long.files.filter(
    ({ file, share, part = '' }) =>
      share === undefined &&
      file.startsWith('test/integration/') &&
      path.dirname(file) !== `test/integration/${part}`,
  );
  expect(misplaced).toEqual([]);
});

test('every pattern of the CI list has a file, so a renamed suite cannot leave CI unnoticed', () => {
  expect(CI.files.filter((pattern) => !ci.files.some(({ file }) => matches(file, pattern)))).toEqual([]);
});

test.each(Object.entries(FEATURES))('CI runs and requires the case of %s', (_, feature) => {
  const jobs = ci.files.filter(({ file }) => matches(file, feature.file));
  expect(jobs).toHaveLength(1);
  for (const name of feature.tests) {
    expect(name).toMatch(new RegExp(jobs[0]?.testNames ?? ''));
    expect(jobs[0]?.required).toContain(name);
  }
});

test('no command has a file twice, because results are stored by file', () => {
  for (const runs of [quickRuns(all), [ci], [long]]) {
    const files = runs.flatMap((run) => run.files.map(({ file }) => file));
    expect(files).toEqual([...new Set(files)]);
  }
});

test('every part has files, and every path that it names exists', () => {
  expect(parts.filter((part) => !long.files.some((job) => job.part === part))).toEqual([]);
  const files = repositoryFiles();
  const concerns = Object.values(PARTS).flatMap((part) => part.concerns);
  expect(concerns.filter((start) => !files.some((file) => file.startsWith(start)))).toEqual([]);
});

test('CI runs every suite of the promises that test/README.md lists, on Postgres and MySQL', () => {
  const readme = readFileSync(path.join(root, 'test', 'README.md'), 'utf8');
  const rows = /^## The promises\n\n((?:\|.*\n)+)/m.exec(readme)?.[1]?.trim().split('\n').slice(2) ?? [];
  expect(rows).toHaveLength(8);
  const files = [...rows.join().matchAll(/`([\w-]+)`/g)].map(
    ([, name = '']) => `test/integration/promises/${name}.test.ts`,
  );
  for (const name of ['postgres: killed', 'mysql: killed', 'on postgres killed', 'on mysql killed'])
    expect(files.filter((file) => runsOf(inCi, file, name).length === 0)).toEqual([]);
});

describe('the parts that a change concerns', () => {
  test.each<[string, string[]]>([
    ['README.md', []],
    ['docs/reference/glossary.md', []],
    ['packages/core/test/helper.ts', []],
    ['test/integration/deleted.test.ts', []],
    ['test/integration/chaos/chaos.test.ts', ['chaos']],
    ['test/integration/promises/verify-answers.test.ts', ['variants']],
    ['test/chaos/src/plan.ts', ['chaos']],
    ['packages/kafka/src/relay/index.ts', ['chaos', 'kafka']],
    ['packages/core/src/index.ts', parts],
    ['packages/new/src/index.ts', parts],
    ['package-lock.json', parts],
  ])('%s', (changed, concerned) => {
    expect(partsConcerning([changed], all)).toEqual(concerned);
  });
});
