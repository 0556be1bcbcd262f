import { availableParallelism } from 'node:os';
import { fail, findingsOf, pass, readThrown, warn, type Check, type Finding } from '@strandline/core';
import { SILENT_LOG } from '../telemetry/logger.js';
import type { ThreadSettings } from './messages.js';
import { Thread, type ThreadEnd } from './thread.js';

interface ThreadFacts {
  readonly module: string;
  readonly count: number;
  readonly cores: number;
  /** Why the module cannot be loaded; null if it can. */
  readonly failure: string | null;
}

const THREAD_CHECKS: readonly Check<ThreadFacts>[] = [
  {
    /** The handler module loads in a thread and exports a function, which is not called. */
    check: 'threads-module',
    why: 'The pipeline does not start if its threads cannot load the handler.',
    judge: ({ module, failure }) =>
      failure === null
        ? pass(`${module} exports a handler`)
        : fail(
            `${module}: ${failure}`,
            'Make the handler the default export of a JavaScript or TypeScript module, and install what it imports.',
          ),
  },
  {
    /** There are no more threads than cores. */
    check: 'threads-count',
    why: 'More threads than cores use more memory without adding throughput.',
    judge: ({ count, cores }) => {
      const found = `${String(count)} threads, ${String(cores)} cores on this machine`;
      return count <= cores ? pass(found) : warn(found, `Set threads: ${String(cores)}.`);
    },
  },
];

/** Loads the module in a temporary thread, without calling the handler. */
export async function diagnoseThreads(
  settings: ThreadSettings,
  module: number,
  count: number,
): Promise<readonly Finding[]> {
  const href = settings.modules[module] ?? '';
  const failure = await loadFailure({ ...settings, modules: [href] });
  const cores = availableParallelism();
  const checks = module === 0 ? THREAD_CHECKS : THREAD_CHECKS.slice(0, 1);
  return findingsOf(checks, { module: href, count, cores, failure });
}

async function loadFailure(settings: ThreadSettings): Promise<string | null> {
  const end = await new Promise<ThreadEnd>((resolve) => {
    const thread = new Thread({
      settings,
      name: 'strandline doctor',
      log: SILENT_LOG,
      levels: () => 0,
      ready: () => {
        void thread.close();
      },
      onResult: () => undefined,
      ended: resolve,
    });
  });
  if (end.why === 'closed') return null;
  const { message } = readThrown(end.error);
  return message === '' ? `its thread exited with code ${String(end.exitCode)}` : message;
}
