import { expect, test } from 'vitest';
import { parseArguments } from '../src/arguments.js';
import type { Figure } from '../src/report/figure.js';
import { toJson } from '../src/report/json.js';
import { toMarkdown, withResults } from '../src/report/markdown.js';
import type { Findings, Report } from '../src/report/report.js';
import { toTable } from '../src/report/table.js';
import { runPart } from '../src/run-part.js';

const ratio = (...rounds: number[]): Figure => ({
  name: '  of the loop',
  unit: 'ratio',
  rounds,
  goal: { rule: '>=', bound: 0.75 },
});

const POSTGRES: Findings = {
  benchmark: 'inbox',
  about: 'a backlog',
  database: 'postgres',
  versions: { Postgres: '18.4', Redis: '7.0' },
  seconds: 1,
  figures: [
    { name: 'ours', unit: 'events/s', rounds: [9_000, 11_000, 10_000] },
    { name: '  processor time', unit: 'µs/event', rounds: [1], isDetail: true },
    ratio(0.8, 0.7, 0.9),
    { name: 'a peer', unit: 'events/s', rounds: [500] },
    { name: '  of the loop', unit: 'ratio', rounds: [0.04] },
  ],
};

const MYSQL: Findings = {
  ...POSTGRES,
  database: 'mysql',
  versions: { MySQL: '8.4', Redis: '7.0' },
  figures: [{ name: 'ours', unit: 'events/s', rounds: [4_000] }, ratio(0.5)],
};

const report = (...findings: Findings[]): Report => ({
  machine: { cpu: 'Xeon', cores: 2, memoryGib: 8, kernel: 'Linux x64', node: '20.20.2' },
  options: parseArguments([]),
  findings,
});

test('the table has median, lowest and highest, and whether the goal was met', () => {
  expect(toTable(POSTGRES)).toContain('10,000 events/s   9,000 events/s   11,000 events/s');
  expect(toTable(POSTGRES)).toMatch(/of the loop +0\.800 +0\.700 +0\.900 +>= 0\.750 +met\n/);
});

test('JSON is one line with the machine, the options and the findings', () => {
  const text = toJson(report(MYSQL));
  expect(text).not.toContain('\n');
  expect(JSON.parse(text)).toMatchObject({
    machine: { cores: 2 },
    options: { rows: 200_000 },
    findings: [
      { database: 'mysql', failure: null, figures: [{ median: 4_000 }, { median: 0.5, met: false }] },
    ],
  });
});

test('Markdown has a column for each database, marks missed goals and omits details', () => {
  const [machine, summary, heading, table = ''] = toMarkdown(report(POSTGRES, MYSQL)).split('\n\n');
  expect(machine).toBe('Xeon, 2 cores, 8 GiB, Linux x64; Node 20.20.2, MySQL 8.4, Postgres 18.4, Redis 7.0.');
  expect(summary).toContain('--rows 200000');
  expect(heading).toBe('### `inbox`');
  expect(table.trimEnd().split('\n')).toEqual([
    '| Figure | Postgres | MySQL | Goal |',
    '| --- | ---: | ---: | --- |',
    '| ours | 10,000 events/s (9,000–11,000) | 4,000 events/s |  |',
    '| &emsp;of the loop | 0.800 (0.700–0.900) | 0.500, **missed** | >= 0.75 |',
    '| a peer | 500 events/s |  |  |',
    '| &emsp;of the loop | 0.040 |  |  |',
  ]);
});

test('a limit is not reported as a goal, and a part with neither has no column for them', () => {
  const withGoal = (goal?: Figure['goal']): Findings => ({ ...MYSQL, figures: [{ ...ratio(2), goal }] });
  expect(toTable(withGoal({ rule: '<=', bound: 3, isLimit: true }))).toContain('within the limit');
  const markdown = toMarkdown(report(withGoal({ rule: '<=', bound: 1, isLimit: true })));
  expect(markdown).toContain('| Figure | MySQL | Limit |');
  expect(markdown).toContain('| 2.000, **beyond the limit** | <= 1 |');
  expect(toMarkdown(report(withGoal()))).toContain('| Figure | MySQL |\n');
});

test('a part with goals and limits names the kind of each, and lists the goal of each database', () => {
  const on = (database: Findings['database'], bound: number): Findings => ({
    ...MYSQL,
    database,
    figures: [
      { ...ratio(2), name: 'a', goal: { rule: '>=', bound } },
      { ...ratio(2), name: 'b', goal: { rule: '<=', bound: 3, isLimit: true } },
    ],
  });
  const markdown = toMarkdown(report(on('postgres', 1.1), on('mysql', 0.8)));
  expect(markdown).toContain('| Figure | Postgres | MySQL | Goal or limit |');
  expect(markdown).toContain('| a | 2.000 | 2.000 | Goal >= 1.1, >= 0.8 |');
  expect(markdown).toContain('| b | 2.000 | 2.000 | Limit <= 3 |');
});

test('new results replace the old ones and keep the text above them', () => {
  const page = '# Page\n\nMethod.\n\n## Results\n\nOld.\n\n### `inbox`\n';
  expect(withResults(page, 'New.\n\n### `inbox`\n')).toBe(
    '# Page\n\nMethod.\n\n## Results\n\nNew.\n\n### `inbox`\n',
  );
});

test('the parts that did not run keep their results and their machine', () => {
  const page = '# Page\n\n## Results\n\nOld machine.\n\n### `a`\n\n1\n\n### `b`\n\n2\n';
  expect(withResults(page, 'New machine.\n\n### `a`\n\n3\n')).toBe(page.replace('1', 'New machine.\n\n3'));
});

test('a part that fails on one database is reported beside its figures on the other', async () => {
  const lines: string[] = [];
  const failed = await runPart(
    MYSQL,
    () => Promise.reject(new Error('row 2 is missing\n  at check')),
    (line) => lines.push(line),
  );
  expect(failed.figures).toEqual([]);
  expect(lines).toEqual(['inbox on mysql failed: row 2 is missing\n  at check']);
  expect(toTable(failed)).toContain('failed: row 2 is missing');
  const markdown = toMarkdown(report(POSTGRES, failed));
  expect(markdown).toContain('| a peer | 500 events/s |  |\n');
  expect(markdown).toMatch(/\*\*Failed on MySQL:\*\* row 2 is missing\n$/);
});
