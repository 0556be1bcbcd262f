import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';

export interface FileResult {
  readonly file: string;
  /** `incomplete` means that nothing failed, but a server or tool was unavailable. */
  readonly state: 'passed' | 'failed' | 'incomplete';
  readonly passed: number;
  readonly failed: number;
  /** The number of skipped tests by reason. Tests that another command runs are not counted. */
  readonly skips: Readonly<Record<string, number>>;
  /** One line for each failed test, failed hook and unhandled error. */
  readonly failures: readonly string[];
  /** Tests and hooks, without imports, which only the first file of a process pays for. */
  readonly seconds: number;
}

interface Facts {
  readonly seed?: string;
  readonly result?: FileResult;
  readonly hasTreeChanged?: boolean;
}

interface Entry extends Facts {
  readonly call: number;
  readonly at: number;
}

/**
 * The results of a run, as lines of JSON. The command and vitest's reporter only append, so a kill at any instant
 * loses at most the line that was being written.
 */
export class Journal {
  readonly file: string;
  /** When this call of the command began, in milliseconds since the epoch. It also identifies the call's entries. */
  readonly call: number;

  constructor(file: string, call: number = performance.timeOrigin) {
    this.file = file;
    this.call = call;
  }

  append(facts: Facts): void {
    mkdirSync(path.dirname(this.file), { recursive: true });
    // The line break comes first, so that it also ends a line that a kill has cut short.
    appendFileSync(this.file, `\n${JSON.stringify({ ...facts, call: this.call, at: Date.now() })}`);
  }

  remove(): void {
    rmSync(this.file, { force: true });
  }

  entries(): Entry[] {
    const lines = existsSync(this.file) ? readFileSync(this.file, 'utf8').split('\n') : [];
    return lines.flatMap((line) => {
      try {
        return [JSON.parse(line) as Entry];
      } catch {
        return [];
      }
    });
  }

  /** The latest result of each file. */
  results(): Map<string, FileResult> {
    return new Map(
      this.entries().flatMap(({ result }) => (result === undefined ? [] : [[result.file, result]])),
    );
  }

  /** The wall time of each call. A call that was killed counts up to its last entry. */
  secondsOfCalls(): number[] {
    return [...new Map(this.entries().map(({ call, at }) => [call, (at - call) / 1000])).values()];
  }
}
