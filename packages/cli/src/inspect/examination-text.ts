import type { Finding } from '@strandline/core';
import type { Ansis } from 'ansis';
import { printable, printableLines } from '../output/text.js';
import { COMPONENTS, type Examination, type Component, type ComponentFinding } from './examine.js';

const HEADINGS: Readonly<Record<Component, string>> = {
  pipeline: 'pipeline',
  source: 'source',
  offsets: 'offsets',
  deadLetters: 'dead letters',
  handler: 'handler',
};

const RESULTS = ['fail', 'warn', 'pass'] as const;

/** One finding, as each of the pipelines that share it has it. Only their remedies can differ, by naming the pipeline. */
type Shared = readonly [Owned, ...Owned[]];
type Owned = ComponentFinding & { readonly pipeline: string };

/**
 * Prints the failures and warnings with their reasons and remedies, by component. A finding that several pipelines share is printed
 * once, under all their names.
 *
 * @param verbose also lists the checks that passed
 */
export function examinationText(
  examinations: readonly Examination[],
  colors: Ansis,
  verbose = false,
): string {
  const shared = sharedOf(examinations).filter(([{ result }]) => verbose || result !== 'pass');
  const sections = Map.groupBy(shared, (all) => [...new Set(all.map(({ pipeline }) => pipeline))].join(', '));
  return [...sections]
    .map(([names, findings]) => `${colors.bold(printable(names))}\n${sectionText(findings, colors)}`)
    .join('\n');
}

function sharedOf(examinations: readonly Examination[]): Shared[] {
  const all = examinations.flatMap(({ pipeline, findings }) => findings.map((one) => ({ ...one, pipeline })));
  const alike = Map.groupBy(all, ({ place, check, result, found, why }) =>
    [place, check, result, found, why].join('\n'),
  );
  return [...alike.values()] as [Owned, ...Owned[]][];
}

function sectionText(findings: readonly Shared[], colors: Ansis): string {
  const widest = Math.max(...findings.map(([{ check }]) => check.length));
  return COMPONENTS.flatMap((place) => {
    const here = RESULTS.flatMap((result) =>
      findings.filter(([one]) => one.place === place && one.result === result),
    );
    const lines = here.map((finding) => findingText(finding, widest, colors));
    return here.length === 0 ? [] : [`  ${HEADINGS[place]}\n`, ...lines];
  }).join('');
}

function findingText(shared: Shared, widest: number, colors: Ansis): string {
  const [{ check, result, found, why }] = shared;
  const line = `    ${mark(result, colors)}  ${printable(check.padEnd(widest))}  ${printable(found)}\n`;
  const reason = result === 'pass' ? '' : `          ${printable(why)}\n`;
  const steps = [...new Set(shared.flatMap(({ remedy }) => remedy ?? []))].flatMap(printableLines);
  return line + reason + steps.map((step) => `          ${colors.bold(step)}\n`).join('');
}

/** `1 fail, 2 warn, 31 pass`. A shared finding counts once. */
export function summaryText(examinations: readonly Examination[]): string {
  const all = sharedOf(examinations);
  const count = (result: Finding['result']): string =>
    `${String(all.filter(([finding]) => finding.result === result).length)} ${result}`;
  return `${RESULTS.map(count).join(', ')}\n`;
}

function mark(result: Finding['result'], colors: Ansis): string {
  const colour = { pass: colors.green, warn: colors.yellow, fail: colors.red }[result];
  return colour(result);
}
