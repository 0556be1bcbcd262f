/** Decides from vitest's record of a test file whether the file has passed. */
import type { TestCase, TestModule, TestSuite } from 'vitest/node';
import type { FileResult } from './journal.js';
import type { Job } from './plan.js';

export interface Failure {
  /** The file, and the test or suite if there is one. */
  readonly where: string;
  readonly error: { readonly message?: unknown; readonly diff?: unknown; readonly stack?: unknown };
}

/** vitest has no note for `runIf`, `skipIf` and `.skip`. */
const BY_CONDITION = 'A condition in the test file excludes them on this database, library or platform.';

/** @param others the failures outside the tests */
export function resultOf(module: TestModule, job: Job | undefined, others: readonly Failure[]): FileResult {
  // vitest reports the tests that a filter excludes as skipped.
  const isSelected = (test: TestCase): boolean =>
    job === undefined
      ? (module.project.vitest.config.testNamePattern?.test(test.fullName) ?? true)
      : new RegExp(job.testNames ?? '').test(nameOf(test));
  const tests = (state: 'passed' | 'failed' | 'skipped'): TestCase[] =>
    [...module.children.allTests(state)].filter(isSelected);
  const failures = [...tests('failed').flatMap((test) => failuresOf(test).slice(0, 1)), ...others];
  const skips: Record<string, number> = {};
  for (const reason of tests('skipped').map(skipReason)) skips[reason] = (skips[reason] ?? 0) + 1;
  const isIncomplete = tests('skipped').some((test) => unavailable(test) !== undefined);
  return {
    file: module.relativeModuleId,
    state: failures.length > 0 || !module.ok() ? 'failed' : isIncomplete ? 'incomplete' : 'passed',
    passed: tests('passed').length,
    failed: tests('failed').length,
    skips,
    failures: failures.map(({ where, error }) => `${where}: ${String(error.message).replace(/\n.*/s, '')}`),
    seconds: Math.round(module.diagnostic().duration / 100) / 10,
  };
}

/** A suite's own errors are those of its hooks, and a file's also those of its import. */
export function failuresOf(task: TestCase | TestSuite | TestModule): Failure[] {
  const where =
    task.type === 'module' ? task.relativeModuleId : `${task.module.relativeModuleId} > ${task.fullName}`;
  const errors = task.type === 'test' ? (task.result().errors ?? []) : task.errors();
  return errors.map((error) => ({ where, error }));
}

/** The required tests that were renamed or skipped. `STRANDLINE_TEST_REQUIRE` decides about an unavailable server. */
export function missingCases(module: TestModule, job: Job | undefined): Failure[] {
  // A failed hook or import also keeps them from running, and its own error says why.
  if (!module.ok()) return [];
  const names = [...module.children.allTests()]
    .filter((test) => test.result().state !== 'skipped' || unavailable(test) !== undefined)
    .map(nameOf);
  return (job?.required ?? [])
    .filter((start) => !names.some((name) => name.startsWith(start)))
    .map((start) => ({
      where: module.relativeModuleId,
      error: { message: `No test named "${start}" ran. Restore it, or update FEATURES in selection.ts.` },
    }));
}

/** The name as selection.ts has it. */
function nameOf({ name, parent }: TestCase | TestSuite): string {
  return parent.type === 'module' ? name : `${nameOf(parent)} ${name}`;
}

function lineage(task: TestCase | TestSuite | TestModule): (TestCase | TestSuite | TestModule)[] {
  return task.type === 'module' ? [task] : [task, ...lineage(task.parent)];
}

function unavailable(test: TestCase): string | undefined {
  return lineage(test).flatMap((task) => task.meta().unavailable ?? [])[0];
}

function skipReason(test: TestCase): string {
  const result = test.result();
  const note = unavailable(test) ?? (result.state === 'skipped' ? result.note : undefined);
  return (
    note ?? (lineage(test).flatMap(failuresOf).length > 0 ? 'A hook of their suite failed.' : BY_CONDITION)
  );
}
