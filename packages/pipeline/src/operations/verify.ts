import type { PipelineConfig } from '../config/config.js';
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
      const { found, at } = await planRepair(context, options, () => mustNotRun(this.#context));
      if (at === null) return { found, rows: 0, settled: 0, state: 'completed' };
      return { found, ...(await deliverRepair(this.#config, context, at, options.onProgress)) };
    });
  }

  /** Resolves when no repair needs the stores any more. */
  idle(): Promise<void> {
    return this.#tasks.idle();
  }

  #with<T>(given: AbortSignal | undefined, work: (context: VerifyContext) => Promise<T>): Promise<T> {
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
