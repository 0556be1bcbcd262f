import { appendFileSync } from 'node:fs';
import type { Reporter, TestCase, TestModule } from 'vitest/node';
import { requireVariable } from './required.js';

/** Names the tests that were left out, and records the counts that scripts/test.mjs adds up over several runs. */
export default class SummaryReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    printLeftOut(modules);
    const file = process.env['STRANDLINE_TEST_COUNTS'];
    if (file === undefined) return;
    const count = (state: 'passed' | 'failed' | 'skipped'): number =>
      modules.flatMap(({ children }) => [...children.allTests(state)]).filter(isSelected).length;
    const counts = { passed: count('passed'), failed: count('failed'), skipped: count('skipped') };
    appendFileSync(file, `${JSON.stringify(counts)}\n`);
  }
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
