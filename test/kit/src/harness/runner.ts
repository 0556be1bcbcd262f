import { TestRunner, type RunnerTask, type RunnerTestSuite, type TestError } from 'vitest';
import { seedVariable, testSeed } from '../seed.js';
import { isEverythingRequired } from './required.js';

declare module 'vitest' {
  interface TaskMeta {
    /** Why the server or tool that this test or suite needs is unavailable. */
    unavailable?: string;
  }
}

/** Skips a test or suite whose server is unavailable on this machine, and adds the seed to every other failure. */
export default class Runner extends TestRunner {
  override onAfterRunTask(test: RunnerTask): void {
    reviewFailure(test);
    super.onAfterRunTask(test);
  }

  override onAfterRunSuite(suite: RunnerTestSuite): Promise<void> {
    reviewFailure(suite);
    return super.onAfterRunSuite(suite);
  }
}

function reviewFailure(task: RunnerTask): void {
  // Later errors follow from the first, as when a hook stops a server that never started.
  const error = task.result?.errors?.[0];
  if (error === undefined) return;
  if (error['code'] === 'SERVER_UNAVAILABLE' && !isEverythingRequired()) {
    task.mode = 'skip';
    task.result = { state: 'skip' };
    task.meta.unavailable = error.message;
  } else {
    error.message = causesOf(error).join('\nand then: ');
    error.message += `\n(${seedVariable}=${String(testSeed)})`;
  }
}

/** When `await using` fails to clean up after a failure, both errors are wrapped in one that has no message. */
function causesOf(error: TestError): string[] {
  if (error.name !== 'SuppressedError') return [error.message];
  return [error['suppressed'], error['error']].flatMap((cause) => causesOf(cause as TestError));
}
