import type { PipelineConfig } from '../config/config.js';
import { pipelineError } from '../support/errors.js';
import { Tasks } from '../support/promises.js';
import { Comparison } from '../verify/comparison.js';
import { openContext, type VerifyContext } from '../verify/context.js';
import { deliverRepair } from '../verify/deliver-repair.js';
import { planRepair } from '../verify/plan-repair.js';
import type { RepairOptions, RepairReport, VerifyOptions, VerifyReport } from '../verify/report.js';
import type { OperationsContext } from './context.js';
import { mustNotRun } from './offsets.js';

/** `verify` and `repair`. Both end when the pipeline stops. */
export class VerifyOperations {
  readonly #context: OperationsContext;
  readonly #config: PipelineConfig;
  readonly #tasks = new Tasks();

  constructor(context: OperationsContext, config: PipelineConfig) {
    this.#context = context;
    this.#config = { ...config, offsets: context.offsets };
  }

  verify({ onMissing, signal }: VerifyOptions): Promise<VerifyReport> {
    return this.#with(signal, async (context) => {
      const comparison = new Comparison(context);
      try {
        return (await comparison.run(onMissing)).report;
      } finally {
        await comparison.close();
      }
    });
  }

  repair(options: RepairOptions): Promise<RepairReport> {
    return this.#with(options.signal, async (context) => {
      // A repair follows a source that has moved, whatever its names: the history shows whose offset it is.
      await this.#context.identity.checkReplacement(true);
      const first = await this.#repairOnce(context, options);
      const { found, state } = first.report;
      if (!first.continued || state !== 'completed' || found.missing === found.undeliverable)
        return first.report;
      // These rows went missing after the unfinished repair was planned.
      const { report } = await this.#repairOnce(context, { ...options, onMissing: undefined });
      return {
        ...report,
        found,
        rows: first.report.rows + report.rows,
        settled: first.report.settled + report.settled,
      };
    });
  }

  /** Resolves when no repair needs the stores any more. */
  idle(): Promise<void> {
    return this.#tasks.idle();
  }

  async #repairOnce(
    context: VerifyContext,
    options: RepairOptions,
  ): Promise<{ readonly report: RepairReport; readonly continued: boolean }> {
    const { found, at, continued } = await planRepair(context, options, () => mustNotRun(this.#context));
    if (at === null) return { report: { found, rows: 0, settled: 0, state: 'completed' }, continued };
    return {
      report: { found, ...(await deliverRepair(this.#config, context, at, options.onProgress)) },
      continued,
    };
  }

  async #with<T>(given: AbortSignal | undefined, work: (context: VerifyContext) => Promise<T>): Promise<T> {
    const { state } = this.#context.lifecycle;
    if (state === 'stopping' || state === 'stopped' || state === 'failed')
      throw pipelineError(
        'PIPELINE_STATE',
        `The pipeline ${this.#context.name} is ${state}, and its connections are closed.`,
        'Define it again to verify or repair it.',
      );
    const { signal: closing, log } = this.#context;
    const signal = given === undefined ? closing : AbortSignal.any([closing, given]);
    const result = openContext(this.#config, signal, log).then(async (context) => {
      try {
        return await work(context);
      } finally {
        await context.outbox.close();
      }
    });
    this.#tasks.add(result.catch(() => undefined));
    return result;
  }
}
