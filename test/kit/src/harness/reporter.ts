import { appendFileSync } from 'node:fs';
import type { Reporter, TestCase, TestModule } from 'vitest/node';
import { requireVariable } from './required.js';
import { timeLines, type Times } from './times.js';

const SLOWEST_SHOWN = 10;

/**
 * Names the slowest files and the tests that were left out. Records the counts, failures and times that
 * scripts/test.mjs adds up over several runs.
 */
export default class SummaryReporter implements Reporter {
  /** vitest prints the causes at the end, which an interrupted run does not reach. */
  onTestCaseResult(test: TestCase): void {
    if (test.result().state === 'failed') process.stderr.write(`failed: ${describeFailure(test)}\n`);
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    const times = timesOf(modules);
    const slowest = timeLines(times).slice(0, SLOWEST_SHOWN);
    if (slowest.length > 1) process.stderr.write(`Slowest files:\n${slowest.join('\n')}\n`);
    printLeftOut(modules);
    const file = process.env['STRANDLINE_TEST_COUNTS'];
    if (file === undefined) return;
    const tests = (state: 'passed' | 'failed' | 'skipped'): TestCase[] =>
      modules.flatMap(({ children }) => [...children.allTests(state)]).filter(isSelected);
    const failures = tests('failed').map(describeFailure);
    const counts = {
      passed: tests('passed').length,
      failed: failures.length,
      skipped: tests('skipped').length,
    };
    appendFileSync(file, `${JSON.stringify({ ...counts, failures, times })}\n`);
  }
}

/** Tests and hooks, without imports, which only the first file of a process pays for. A file in which no test ran has no time. */
function timesOf(modules: readonly TestModule[]): Times {
  const ran = (test: TestCase): boolean => ['passed', 'failed'].includes(test.result().state);
  return Object.fromEntries(
    modules
      .filter(({ children }) => [...children.allTests()].some(ran))
      .map((module) => [module.relativeModuleId, Math.round(module.diagnostic().duration / 100) / 10]),
  );
}

function describeFailure(test: TestCase): string {
  const [cause = ''] = test.result().errors?.[0]?.message.split('\n') ?? [];
  return `${test.module.relativeModuleId} > ${test.fullName}: ${cause}`;
}

/** vitest reports the tests that `-t` excludes as skipped. */
function isSelected({ project, fullName }: TestCase): boolean {
  return project.vitest.config.testNamePattern?.test(fullName.replaceAll(' > ', ' ')) ?? true;
}

function printLeftOut(modules: readonly TestModule[]): void {
  const filesByReason = new Map<string, Set<string>>();
  for (const module of modules) {
    for (const task of [module, ...module.children.allSuites(), ...module.children.allTests()]) {
      const reason = task.meta().unavailable;
      if (reason === undefined) continue;
      filesByReason.set(
        reason,
        (filesByReason.get(reason) ?? new Set<string>()).add(module.relativeModuleId),
      );
    }
  }
  for (const [reason, files] of filesByReason)
    process.stderr.write(`\nLeft out: tests in ${[...files].sort().join(', ')}\n${reason}\n`);
  if (filesByReason.size > 0) process.stderr.write(`\nSet ${requireVariable}=all to make this an error.\n`);
}
