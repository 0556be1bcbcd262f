import path from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { readPlan } from './plan.js';
import { readTimes, timeKey, type Times } from './times.js';

/** Shorter files keep vitest's order. */
const LONG_SECONDS = 15;

/**
 * Starts long files first, so that the run does not end with one of them alone. The files of a project stay together:
 * a process is reused only if the next file is of the same project, and a new one imports all sources again. The project
 * with the most files is last, so that its short files fill the end of the run.
 */
export class LongestFirst extends BaseSequencer {
  override async sort(specifications: TestSpecification[]): Promise<TestSpecification[]> {
    const times = readTimes();
    const jobs = readPlan()?.jobs ?? [];
    const files = (await super.sort(specifications)).map((specification) => {
      const { moduleId, project } = specification;
      const file = path.relative(this.ctx.config.root, moduleId);
      const job = jobs.find((each) => each.file === file);
      // vitest's command line has one filter for all files, and only a sequencer is given each file's own.
      // vitest joins the names of a test and its suites with ` > `, and selection.ts with a space.
      const pattern = new RegExp(job?.testNames?.replaceAll(' ', ' (?:> )?') ?? '');
      if (job !== undefined) Object.assign(specification, { testNamePattern: pattern });
      const size = specifications.filter((other) => other.project === project).length;
      return { specification, size, project: project.name, rank: rankOf(file, times, job?.share) };
    });
    return files
      .toSorted((a, b) => a.size - b.size || a.project.localeCompare(b.project) || b.rank - a.rank)
      .map(({ specification }) => specification);
  }
}

/** Files of a higher rank start earlier. */
export function rankOf(file: string, times: Times, share?: string): number {
  // They read the shared servers' logs from the beginning, so they precede the files that write much.
  if (/\/(log-reader|source)-mysql\.test\.ts$/.test(file)) return Number.MAX_SAFE_INTEGER;
  // The last of the long files. Beside `kafka-demo`, a broker and four workers would starve its restarts.
  if (file.endsWith('/demo.test.ts')) return 1;
  const seconds = times[timeKey(file, share)] ?? times[file] ?? usualSeconds(file);
  return seconds < LONG_SECONDS ? 0 : seconds;
}

/** The guess for a file without a recorded time. A simulation can keep one core busy for minutes. */
function usualSeconds(file: string): number {
  if (file.startsWith('test/simulation/')) return 600;
  return /^test\/(integration|conformance)\//.test(file) ? 60 : 0;
}
