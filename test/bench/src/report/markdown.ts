import { PRODUCTS } from '../databases/names.js';
import { isMet, verdictOf, type Figure, type Goal } from './figure.js';
import { format } from './format.js';
import { machineText } from './machine.js';
import type { Findings, Report } from './report.js';
import { median } from './statistics.js';

const RESULTS = '\n## Results\n';

/**
 * Replaces the results below the heading "Results", which is the page's last section. The parts that did not run keep theirs,
 * and the introduction stays with them, so each new part then gets the introduction of its own run.
 */
export function withResults(page: string, markdown: string): string {
  const [before = '', results = ''] = page.split(RESULTS);
  const [[oldIntroduction, old], [introduction, measured]] = [partsOf(results), partsOf(markdown)];
  if ([...old.keys()].every((heading) => measured.has(heading))) return `${before}${RESULTS}\n${markdown}`;
  for (const [heading, text] of measured) old.set(heading, `${introduction}\n\n${text}`);
  return `${before}${RESULTS}\n${[oldIntroduction, ...[...old].flat()].join('\n\n')}\n`;
}

/** The text before the first part, and that of each part by its heading. */
function partsOf(markdown: string): [string, Map<string, string>] {
  const [introduction = '', ...rest] = markdown.split(/^(### .*)$/m).map((text) => text.trim());
  const parts = rest.flatMap((heading, at): [string, string][] =>
    at % 2 === 0 ? [[heading, rest[at + 1] ?? '']] : [],
  );
  return [introduction, new Map(parts)];
}

/** The machine, and for each part a table with a column for each database. */
export function toMarkdown(report: Report): string {
  const { options, findings } = report;
  const parts = [...new Set(findings.map(({ benchmark }) => benchmark))];
  const blocks = [
    machineText(report),
    `The run used \`--rows ${String(options.rows)}\`. A figure of several rounds is their median, with the range in parentheses.`,
    ...parts.flatMap((part) =>
      section(
        part,
        findings.filter(({ benchmark }) => benchmark === part),
      ),
    ),
  ];
  return `${blocks.join('\n\n')}\n`;
}

function section(part: string, findings: readonly Findings[]): string[] {
  const measured = findings.filter(({ failure }) => failure === undefined);
  const failures = findings.flatMap(({ database, failure }) =>
    failure === undefined ? [] : [`**Failed on ${PRODUCTS[database]}:** ${failure}`],
  );
  return [`### \`${part}\``, ...(measured.length > 0 ? [table(measured)] : []), ...failures];
}

function table(findings: readonly Findings[]): string {
  const columns = findings.map(({ figures }) => byPath(figures));
  const kinds = new Set(
    findings.flatMap(({ figures }) => figures.flatMap(({ goal }) => (goal ? [kindOf(goal)] : []))),
  );
  const rows = [...new Map(columns.flatMap((column) => [...column]))].map(([path, { name }]) => [
    // A table would swallow the indentation.
    name.replace(/^ +/, '&emsp;'),
    ...columns.map((column) => cell(column.get(path))),
    goalCell(
      columns.flatMap((column) => column.get(path)?.goal ?? []),
      kinds.size > 1,
    ),
  ]);
  return [
    [
      'Figure',
      ...findings.map(({ database }) => PRODUCTS[database]),
      kinds.size > 1 ? 'Goal or limit' : [...kinds].join(''),
    ],
    ['---', ...findings.map(() => '---:'), '---'],
    ...rows,
  ]
    .map((row) => `| ${(kinds.size === 0 ? row.slice(0, -1) : row).join(' | ')} |`)
    .join('\n');
}

function kindOf({ isLimit }: Goal): string {
  return isLimit === true ? 'Limit' : 'Goal';
}

/** Goals that differ between the databases are listed in the order of the columns. */
function goalCell(goals: readonly Goal[], namesKind: boolean): string {
  const bounds = new Set(goals.map(({ rule, bound }) => `${rule} ${bound.toLocaleString('en-US')}`));
  const kind = namesKind && goals[0] !== undefined ? `${kindOf(goals[0])} ` : '';
  return `${kind}${[...bounds].join(', ')}`;
}

/** The name of an indented figure is unique only together with that of the figure it belongs to. */
function byPath(figures: readonly Figure[]): Map<string, Figure> {
  const found = new Map<string, Figure>();
  let parent = '';
  for (const figure of figures.filter(({ isDetail }) => isDetail !== true)) {
    if (!figure.name.startsWith(' ')) parent = figure.name;
    found.set(`${parent}/${figure.name}`, figure);
  }
  return found;
}

function cell(figure: Figure | undefined): string {
  if (figure === undefined) return '';
  const { unit, rounds } = figure;
  const bare = (value: number): string => format(value, unit).replace(/ .*/, '');
  const range = rounds.length > 1 ? ` (${bare(Math.min(...rounds))}–${bare(Math.max(...rounds))})` : '';
  return `${format(median(rounds), unit)}${range}${isMet(figure) === false ? `, **${verdictOf(figure)}**` : ''}`;
}
