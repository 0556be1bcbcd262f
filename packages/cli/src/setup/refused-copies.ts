import { internalsOf, type Pipeline } from '@strandline/pipeline';
import type { Examination } from '../inspect/examine.js';
import { isStrandlineError } from '../output/print-error.js';

/**
 * The checks of `doctor` write nothing. A physical copy that repeats `setup && run` would therefore pass as soon as production is
 * deployed, unless the set-up records its refusal.
 */
export async function recordRefusedCopies(
  pipelines: readonly Pipeline[],
  failures: readonly Examination[],
): Promise<void> {
  for (const pipeline of pipelines) {
    const findings = failures.find((one) => one.pipeline === pipeline.name)?.findings ?? [];
    if (!findings.some(({ check }) => check === 'pipeline-environment')) continue;
    try {
      await internalsOf(pipeline)?.refuseCopy();
    } catch (error) {
      // The failed check reports it.
      if (!isStrandlineError(error)) throw error;
    }
  }
}
