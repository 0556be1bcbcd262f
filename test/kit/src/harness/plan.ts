/** What a test command tells the sequencer and the reporter inside vitest. */
import { readFileSync } from 'node:fs';

/** The path of a JSON file with a `Plan`. It is unset when vitest is called directly. */
export const planVariable = 'STRANDLINE_TEST_PLAN';

export interface TestFile {
  /** Relative to the root. */
  readonly file: string;
  readonly project: string;
}

/** The tests of one file that one command runs. */
export interface Job extends TestFile {
  /** A regular expression that the full names of the tests must match. All tests run without one. */
  readonly testNames?: string;
  /** Set if another command runs the main tests of the file. The time is recorded under it. */
  readonly share?: 'ci' | 'variants';
  /** Beginnings of full names. The file fails unless a test with each of them runs. */
  readonly required?: readonly string[];
  /** The part of the long suite. */
  readonly part?: string;
}

export interface Plan {
  readonly jobs: readonly Job[];
  /** The arguments of the `Journal` that receives the results. */
  readonly journal: { readonly file: string; readonly call: number };
}

export function readPlan(): Plan | undefined {
  const file = process.env[planVariable];
  return file === undefined ? undefined : (JSON.parse(readFileSync(file, 'utf8')) as Plan);
}
