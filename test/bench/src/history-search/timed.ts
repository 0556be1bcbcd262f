import { FaultError } from '../readers/check.js';

/** The milliseconds that the work takes. It resolves with whether its answer was right, and a wrong one fails the part. */
export async function timed(what: string, work: () => Promise<boolean>): Promise<number> {
  const began = performance.now();
  if (!(await work())) throw new FaultError(`${what} gave a wrong answer.`);
  return performance.now() - began;
}
