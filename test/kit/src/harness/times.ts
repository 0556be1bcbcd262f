import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { ROOT } from '../programs.js';
import type { FileResult } from './journal.js';
import type { Job } from './plan.js';

/** Seconds by test file, relative to the root. Tests that a later command runs have an entry of their own. */
export type Times = Readonly<Record<string, number>>;

export const TIMES_FILE = 'test/times.json';

/** @param share see `Job` in plan.ts */
export function timeKey(file: string, share?: string): string {
  return share === undefined ? file : `${file} (${share})`;
}

export function readTimes(root = ROOT): Times {
  return JSON.parse(readFileSync(path.join(root, TIMES_FILE), 'utf8')) as Times;
}

/** Only files that passed have a time, because a timeout or a skip would distort it. */
export function measuredTimes(
  jobs: readonly Pick<Job, 'file' | 'share'>[],
  results: ReadonlyMap<string, FileResult>,
): Times {
  return Object.fromEntries(
    jobs.flatMap(({ file, share }) => {
      const result = results.get(file);
      return result?.state === 'passed' ? [[timeKey(file, share), result.seconds]] : [];
    }),
  );
}

/** Rewrites the committed times. Files that did not run keep their entries, and files that are gone lose them. */
export function recordTimes(measured: Times, root = ROOT): void {
  const entries = Object.entries({ ...readTimes(root), ...measured })
    .filter(([key]) => existsSync(path.join(root, key.replace(/ \(\w+\)$/, ''))))
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(path.join(root, TIMES_FILE), `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`);
}

/** One line for each file, the slowest first. A file without a time is last. */
export function timeLines(times: Readonly<Record<string, number | undefined>>): string[] {
  return Object.entries(times)
    .toSorted(([, a = -1], [, b = -1]) => b - a)
    .map(([file, seconds]) => `${(seconds?.toFixed(1) ?? '?').padStart(7)} s  ${file}`);
}
