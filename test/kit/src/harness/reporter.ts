import type { Reporter, TestCase, TestModule, TestSuite, Vitest } from 'vitest/node';
import { failuresOf, missingCases, resultOf, type Failure } from './file-result.js';
import { Journal, type FileResult } from './journal.js';
import { readPlan, type Job } from './plan.js';
import { skipLines } from './summary.js';
import { timeLines } from './times.js';

const SLOWEST_SHOWN = 10;
const DIFF_LINES = 40;
const FRAMES = 5;
/** vitest tells reporters of unhandled errors only at the end, which an interrupted run does not reach. */
const UNHANDLED_POLL_MS = 200;

type Unhandled = Failure['error'] & { readonly VITEST_TEST_PATH?: string };

/** Prints each failure when it happens, and writes each file's result to the journal when the file ends. */
export default class ResultReporter implements Reporter {
  readonly #plan = readPlan();
  readonly #journal = this.#plan && new Journal(this.#plan.journal.file, this.#plan.journal.call);
  /** The files that have begun, by absolute path. `result` is set once a file has ended. */
  readonly #files = new Map<string, { module: TestModule; failures: Failure[]; result?: FileResult }>();
  readonly #blamed = new Set<Unhandled>();
  #vitest: Vitest | undefined;
  #poll: NodeJS.Timeout | undefined;

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onTestRunStart(): void {
    this.#files.clear();
    this.#poll = setInterval(() => {
      this.#blameUnhandled();
    }, UNHANDLED_POLL_MS).unref();
  }

  onTestModuleQueued(module: TestModule): void {
    this.#track(module);
  }

  /** vitest replaces the object of a queued file once it has imported the file. */
  onTestModuleCollected(module: TestModule): void {
    this.#track(module);
  }

  onTestCaseResult(test: TestCase): void {
    if (test.result().state === 'failed') failuresOf(test).forEach(printFailure);
  }

  onTestSuiteResult(suite: TestSuite): void {
    this.#fail(suite.module, failuresOf(suite));
  }

  onTestModuleEnd(module: TestModule): void {
    this.#blameUnhandled();
    this.#fail(module, [...failuresOf(module), ...missingCases(module, this.#jobOf(module))]);
    this.#store(module);
  }

  onTestRunEnd(): void {
    clearInterval(this.#poll);
    this.#blameUnhandled();
    // A file whose process has died never ends.
    for (const { module, failures, result } of this.#files.values())
      if (result === undefined && failures.length > 0) this.#store(module);

    const results = [...this.#files.values()].flatMap(({ result }) => result ?? []);
    const slowest = timeLines(Object.fromEntries(results.map(({ file, seconds }) => [file, seconds])));
    if (slowest.length > 1) print(['Slowest files:', ...slowest.slice(0, SLOWEST_SHOWN)]);
    // A test command prints the skips of all its steps at its own end.
    if (this.#plan === undefined) print(skipLines(results));
  }

  /** An error that names no file fails the files that are running, or else the one that began last. */
  #blameUnhandled(): void {
    for (const error of (this.#vitest?.state.getUnhandledErrors() ?? []) as Unhandled[]) {
      if (this.#blamed.has(error)) continue;
      const files = [...this.#files.values()];
      const suspects = [
        files.filter(({ module }) => module.moduleId === error.VITEST_TEST_PATH),
        files.filter(({ result }) => result === undefined),
        files.slice(-1),
      ].find((some) => some.length > 0);
      for (const { module, result } of suspects ?? []) {
        this.#blamed.add(error);
        this.#fail(module, [{ where: `${module.relativeModuleId} (unhandled error)`, error }]);
        if (result !== undefined) this.#store(module);
      }
    }
  }

  #track(module: TestModule): { failures: Failure[]; result?: FileResult } {
    const file = { failures: [], ...this.#files.get(module.moduleId), module };
    this.#files.set(module.moduleId, file);
    return file;
  }

  #fail(module: TestModule, failures: readonly Failure[]): void {
    failures.forEach(printFailure);
    this.#track(module).failures.push(...failures);
  }

  #store(module: TestModule): void {
    const file = this.#track(module);
    file.result = resultOf(module, this.#jobOf(module), file.failures);
    this.#journal?.append({ result: file.result });
  }

  #jobOf({ relativeModuleId }: TestModule): Job | undefined {
    return this.#plan?.jobs.find(({ file }) => file === relativeModuleId);
  }
}

/** vitest prints the causes only at the end of the run. */
function printFailure({ where, error }: Failure): void {
  const linesOf = (text: unknown): string[] => (typeof text === 'string' ? text.split('\n') : []);
  const [cause = '', ...rest] = String(error.message).split('\n');
  const frames = linesOf(error.stack).filter((line) => /^\s+at (?!.*node(_modules|:)).*:\d+/.test(line));
  const details = [...rest, ...linesOf(error.diff).slice(0, DIFF_LINES), ...frames.slice(0, FRAMES)];
  print([`failed: ${where}: ${cause}`, ...details.map((line) => `  ${line}`)]);
}

function print(lines: readonly string[]): void {
  for (const line of lines) process.stderr.write(`${line}\n`);
}
