import path from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { readTimes, type Times } from './times.js';

/** Shorter files keep vitest's order, by project: a process is reused only if the next file is of the same project. */
const LONG_SECONDS = 15;

/** Starts long files first, so that the run does not end with one of them alone. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const times = readTimes();
    const rank = ({ moduleId }: TestSpecification): number =>
      rankOf(path.relative(this.ctx.config.root, moduleId), times);
    return (await super.sort(files)).toSorted((a, b) => rank(b) - rank(a));
  }
}

/** Files of a higher rank start earlier. */
export function rankOf(file: string, times: Times): number {
  // They read the shared servers' logs from the beginning, so they precede the files that write much.
  if (/\/(log-reader|source)-mysql\.test\.ts$/.test(file)) return Number.MAX_SAFE_INTEGER;
  // The last of the long files. Beside `kafka-demo`, a broker and four workers would starve its restarts.
  if (file.endsWith('/demo.test.ts')) return 1;
  const seconds = times[file] ?? usualSeconds(file);
  return seconds < LONG_SECONDS ? 0 : seconds;
}

/** The guess for a file without a recorded time. A simulation can keep one core busy for minutes. */
function usualSeconds(file: string): number {
  if (file.startsWith('test/simulation/')) return 600;
  return /^test\/(integration|conformance)\//.test(file) ? 60 : 0;
}
