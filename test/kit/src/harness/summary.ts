/** The last lines of the test commands. */
import path from 'node:path';
import type { FileResult } from './journal.js';
import type { Job } from './plan.js';
import { requireVariable } from './required.js';

export function print(...lines: string[]): void {
  process.stdout.write(lines.map((line) => `${line}\n`).join(''));
}

/** Repeated at the end, because CI may keep only the end of the output. */
export function failureLines(results: readonly FileResult[]): string[] {
  return results.flatMap(({ failures }) => failures.map((text) => `failed: ${text}`));
}

/** Each reason once, with the number of its tests and their files. */
export function skipLines(results: readonly FileResult[]): string[] {
  const reasons = new Set(results.flatMap(({ skips }) => Object.keys(skips)));
  const lines = [...reasons].flatMap((reason) => {
    const affected = results.filter(({ skips }) => reason in skips);
    const count = sum(affected.map(({ skips }) => skips[reason] ?? 0));
    const files = affected.map(({ file }) => path.basename(file, '.test.ts')).toSorted();
    return [`skipped: ${counted(count, 'test')} in ${files.join(', ')}`, reason.replaceAll(/^/gm, '  ')];
  });
  if (results.some(({ state }) => state === 'incomplete'))
    lines.push(`Set ${requireVariable}=all to make an unavailable server or tool fail its tests.`);
  return lines;
}

export function countLine(results: readonly FileResult[], failedSteps: number): string {
  const [passed, failed, skipped] = testCounts(results);
  // A static check or a setup hook can fail without a failed test.
  return `tests: ${String(passed)} passed, ${String(Math.max(failed, failedSteps))} failed, ${String(skipped)} skipped`;
}

/** A Markdown table with a row for each part, and their total. */
export function partsTable(jobs: readonly Job[], results: ReadonlyMap<string, FileResult>): string[] {
  const row = (name: string, own: readonly Job[]): string[] => {
    const ended = own.flatMap(({ file }) => results.get(file) ?? []);
    const notRun = own.length - ended.length;
    const has = (state: FileResult['state']): boolean => ended.some((result) => result.state === state);
    const verdict = has('failed') ? 'FAILED' : has('incomplete') || notRun > 0 ? 'incomplete' : 'ok';
    const time = Math.round(sum(ended.map(({ seconds }) => seconds)));
    return [name, own.length, notRun, ...testCounts(ended), time, verdict].map(String);
  };
  const head = ['part', 'files', 'not run', 'tests passed', 'failed', 'skipped', 'seconds', 'result'];
  const parts = [...new Set(jobs.flatMap(({ part }) => part ?? []))];
  const jobsOf = (name: string): Job[] => jobs.filter(({ part }) => part === name);
  const rows = [...parts.map((name) => row(name, jobsOf(name))), row('total', jobs)];
  const widths = head.map((_, n) => Math.max(...[head, ...rows].map((cells) => cells[n]?.length ?? 0)));
  const pad = (cell: string, n: number): string =>
    /^\d/.test(cell) ? cell.padStart(widths[n] ?? 0) : cell.padEnd(widths[n] ?? 0);
  const rule = widths.map((width) => '-'.repeat(width));
  return [head, rule, ...rows].map((cells) => `| ${cells.map(pad).join(' | ')} |`);
}

export function wallTimeLine(secondsOfCalls: readonly number[]): string {
  return `wall time: ${(sum(secondsOfCalls) / 60).toFixed(1)} min in ${counted(secondsOfCalls.length, 'call')}`;
}

function testCounts(results: readonly FileResult[]): [passed: number, failed: number, skipped: number] {
  return [
    sum(results.map(({ passed }) => passed)),
    sum(results.map(({ failed }) => failed)),
    sum(results.flatMap(({ skips }) => Object.values(skips))),
  ];
}

function counted(count: number, noun: string): string {
  return `${String(count)} ${noun}${count === 1 ? '' : 's'}`;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
