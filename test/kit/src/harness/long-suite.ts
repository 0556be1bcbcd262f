/**
 * Runs the long suite over one or more calls. Each fingerprint of the tree has its own journal, with one seed. A call
 * runs the files that have not passed in that journal, and then reports on all the files that it was asked for.
 */
import { randomInt } from 'node:crypto';
import path from 'node:path';
import { ROOT } from '../programs.js';
import { seedVariable } from '../seed.js';
import { fingerprint } from './fingerprint.js';
import { Journal } from './journal.js';
import type { Job } from './plan.js';
import type { Run } from './runs.js';
import { runStep, vitestStep } from './step.js';
import { failureLines, partsTable, print, skipLines, wallTimeLine } from './summary.js';
import { measuredTimes, recordTimes } from './times.js';

export class LongSuite {
  readonly #run: Run;
  readonly #root: string;
  readonly #tree: string | undefined;
  readonly #journal: Journal;
  readonly #isResumed: boolean;
  readonly #seed: string;

  constructor(run: Run, { isFresh, root = ROOT }: { isFresh: boolean; root?: string }) {
    this.#run = run;
    this.#root = root;
    this.#tree = fingerprint(root);
    this.#journal = new Journal(path.join(root, '.cache', 'long-suite', `${this.#tree ?? 'no-git'}.jsonl`));
    const stored = isFresh || this.#tree === undefined ? undefined : this.#journal.entries()[0]?.seed;
    const given = process.env[seedVariable] ?? '';
    // Below 2 ** 30, because the simulations count upwards from it.
    this.#seed = given === '' ? (stored ?? String(randomInt(2, 2 ** 30))) : given;
    this.#isResumed = this.#seed === stored;
  }

  /** The files that `run` would run. */
  remaining(): Run {
    return this.#isResumed ? { ...this.#run, files: this.#notPassed() } : this.#run;
  }

  /** Resolves to whether every file has passed. */
  async run({ isRecording }: { isRecording: boolean }): Promise<boolean> {
    if (this.#tree === undefined) print('This run cannot be resumed, because git cannot list the files.');
    if (!this.#isResumed) this.#journal.remove();
    const files = this.#notPassed();
    print(this.#progressLine());
    if (files.length > 0) await this.#runFiles(files);
    if (isRecording) recordTimes(measuredTimes(this.#run.files, this.#journal.results()), this.#root);
    this.#printSummary();
    return this.#notPassed().length === 0;
  }

  async #runFiles(files: readonly Job[]): Promise<void> {
    const journal = this.#journal;
    process.env[seedVariable] = this.#seed;
    journal.append({ seed: this.#seed });
    const { isOk, isInterrupted } = await runStep(vitestStep({ ...this.#run, files }), journal, this.#root);
    // vitest can fail after the last file, as when it crashes in the teardown. That file fails for it, or the next call
    // would report success without running anything.
    const last = journal.entries().at(-1)?.result;
    if (!isOk && !isInterrupted && this.#notPassed().length === 0 && last !== undefined) {
      const failures = [`${last.file}: vitest failed after this file, which was the last. See its output.`];
      journal.append({ result: { ...last, state: 'failed', failures } });
    }
    journal.append({ hasTreeChanged: fingerprint(this.#root) !== this.#tree });
  }

  #notPassed(): Job[] {
    const results = this.#journal.results();
    return this.#run.files.filter(({ file }) => results.get(file)?.state !== 'passed');
  }

  #progressLine(): string {
    const all = this.#run.files.length;
    return `${String(all - this.#notPassed().length)} of ${String(all)} files have passed with ${seedVariable}=${this.#seed}`;
  }

  #printSummary(): void {
    const results = this.#journal.results();
    const own = this.#run.files.flatMap(({ file }) => results.get(file) ?? []);
    print(...skipLines(own), ...failureLines(own), '', ...partsTable(this.#run.files, results), '');
    print(wallTimeLine(this.#journal.secondsOfCalls()), this.#progressLine());
    if (this.#journal.entries().some(({ hasTreeChanged }) => hasTreeChanged === true))
      print('Files changed while the tests ran, so these results are not all of one tree.');
    else if (this.#notPassed().length === 0) print('Add --fresh to run them again.');
    else if (this.#tree !== undefined) print('The same command on an unchanged tree runs only the others.');
  }
}
