import { StrandlineError, type GapKind, type Logger, type Offset } from '@strandline/core';
import { loadProgress } from '../../delivery/checkpoint/progress.js';
import type { PipelineConfig } from '../../config/config.js';
import { writeRepairRecord } from '../repair/record.js';
import type { GapPolicy, ReadEvents } from '../repair/gap-policy.js';
import { errorFields } from '../../support/error-fields.js';
import { addToProblem, problemOf } from '../../support/errors.js';
import { decodeProgress } from '../../support/progress.js';
import { openContext, type VerifyContext } from './context.js';
import { describeLostEvents, reportUnnoticedLoss, type LostEventsRequest } from './lost-events.js';
import { planRepair, withRepairLock, type LockedContext } from './plan-repair.js';
import { mayBeRestored, whyUnsafe, whyUnusable } from './safety.js';

/** Consecutive attempts at a gap that changes while it is repaired. */
const ATTEMPTS = 3;

class NoGap extends Error {
  override readonly message = 'A second reader finds no gap in the log.';
}

/** The `onGap` option: plans the same repair as `verify --repair` where that is safe, and explains a stop otherwise. */
export class OnGap implements GapPolicy {
  readonly #config: PipelineConfig;
  readonly #signal: AbortSignal;
  readonly #log: Logger;
  #attempts = 0;

  constructor(config: PipelineConfig, signal: AbortSignal, log: Logger) {
    this.#config = config;
    this.#signal = signal;
    this.#log = log;
  }

  async mayRepair(error: StrandlineError): Promise<boolean> {
    return this.#config.onGap === 'repair' && (await this.#kindOf(error)) === 'lost';
  }

  async repair(error: StrandlineError, failedAt: Offset | null): Promise<number | null> {
    let context: VerifyContext | undefined;
    try {
      context = await openContext(this.#config, this.#signal, this.#log);
      return await withRepairLock(context, (locked) => this.#plan(locked, error, failedAt));
    } catch (cause) {
      if (!(cause instanceof StrandlineError) || cause.transient || cause === error) throw cause;
      throw notRepaired(error, cause.message);
    } finally {
      await context?.outbox.close();
    }
  }

  explain(error: StrandlineError, read: ReadEvents | null): Promise<void> {
    return this.#withHistory(async (request) => {
      if ((await this.#kindOf(error)) !== 'unusable') return;
      if (request.onGap === 'repair') {
        const { offset } = await loadProgress(request);
        if (offset !== null)
          notRepaired(error, await whyUnusable(request.source, request.opening, read?.offset ?? offset));
      }
      addToProblem(error, await describeLostEvents(request, read));
    });
  }

  continued(read: ReadEvents): Promise<void> {
    return this.#withHistory((request) => reportUnnoticedLoss(request, read));
  }

  /** Never rejects. */
  async #withHistory(work: (request: LostEventsRequest) => Promise<void>): Promise<void> {
    const { history, name: pipeline } = this.#config;
    const [signal, log] = [this.#signal, this.#log];
    try {
      if (history !== undefined) await work({ ...this.#config, history, opening: { pipeline, signal, log } });
    } catch (cause) {
      if (!signal.aborted)
        log.warn({ err: errorFields(cause) }, 'cannot list the events that the database may have lost');
    }
  }

  async #plan(
    context: LockedContext,
    error: StrandlineError,
    failedAt: Offset | null,
  ): Promise<number | null> {
    const { offsets, lists, pipeline, log } = context;
    const saved = await offsets.load(pipeline);
    if (saved?.epoch !== failedAt?.epoch || saved?.watermark !== failedAt?.watermark) return null;
    const { code } = error;
    log.warn({ code, problem: problemOf(error) }, 'the log has a gap; comparing the outbox with the history');
    try {
      const { found, at, rows } = await planRepair(context, {
        approve: async (compared, comparison) => {
          if (compared.report.gap === null) throw new NoGap();
          const reason = await whyUnsafe(context, compared, comparison);
          if (reason !== null) throw notRepaired(error, reason);
        },
        mayRestartFirst: async (lost) => !(await mayBeRestored(context, lost)),
        planned: (count, after) => writeRepairRecord(lists, pipeline, { code, rows: count, after }),
      });
      if (at === null || found.gap === null) throw new NoGap();
      log.warn(
        { code, rows, order: found.order, position: at.log },
        'repairing the gap: the missing rows are delivered from the table, and then the log continues',
      );
      this.#attempts = 0;
      return rows;
    } catch (cause) {
      if (cause === error) throw error;
      if (cause instanceof StrandlineError && cause.code === 'PIPELINE_OFFSET_MOVED') {
        await fenceFormerOwner(context, saved);
        return null;
      }
      // The log was lost again, or the address has resolved to two different servers.
      const hasChanged = cause instanceof NoGap || context.recovery.gapOf(cause) === 'lost';
      if (!hasChanged || !(cause instanceof Error)) throw cause;
      this.#attempts += 1;
      if (this.#attempts < ATTEMPTS) return null;
      throw notRepaired(error, cause.message);
    }
  }

  async #kindOf(error: StrandlineError): Promise<GapKind | null> {
    const { source, name: pipeline } = this.#config;
    const recovery = await source.recovery?.({ pipeline, signal: this.#signal, log: this.#log });
    return recovery?.gapOf(error.code === 'PIPELINE_STORE_BEHIND' ? error.cause : error) ?? null;
  }
}

function notRepaired(error: StrandlineError, reason: string): StrandlineError {
  return addToProblem(error, `The automatic repair was refused. ${reason}`);
}

/**
 * An owner that is cut off from the database can still save its offset, and would defeat every attempt to replace it.
 */
async function fenceFormerOwner({ offsets, pipeline }: VerifyContext, saved: Offset | null): Promise<void> {
  const latest = await offsets.load(pipeline);
  if (latest !== null && decodeProgress(latest).isCommitted && latest.epoch === saved?.epoch)
    await offsets.claim(pipeline, latest);
}
