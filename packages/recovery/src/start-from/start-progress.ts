import { warning, type IdListStore, type Logger } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  errorFields,
  isLogPosition,
  repairOf,
  type PipelineConfig,
  type Session,
  type StartFromStatus,
} from '@strandline/delivery';
import { hasFinished } from '../history/spans.js';
import { StartPlan } from '../repair/start-plan.js';

/** Milliseconds. */
const POLL_INTERVAL = 100;
const RETRY_DELAY = 1_000;
/** The pipeline has caught up if it reaches a position within this many milliseconds after that was the end of the log. */
const MAX_LAG = 5_000;

const LEFT_EARLY =
  'The offset was moved or repaired before the history was delivered, so events may be missing or out of order. To rebuild the projection, clear it and start the pipeline under a new name.';

/**
 * Follows a pipeline with `startFrom` until it has caught up, and records that for all processes.
 *
 * The end of the log keeps moving, so reaching it once proves little. The check reads the end, and waits until the
 * watermark gets there. If that takes longer than `MAX_LAG`, or a key is parked, it reads the end again.
 */
export class StartProgress {
  readonly #config: PipelineConfig;
  readonly #lists: IdListStore;
  readonly #log: Logger;
  /** Undefined until it is loaded, and null for a pipeline that had run before it got `startFrom`. */
  #plan: StartPlan | null | undefined;

  constructor(config: PipelineConfig, lists: IdListStore, log: Logger) {
    this.#config = config;
    this.#lists = lists;
    this.#log = log;
  }

  async load(): Promise<void> {
    const wasKnown = this.#plan !== undefined;
    await this.#lists.prepare();
    this.#plan = await StartPlan.load(this.#lists, this.#config.name);
    if (this.#plan === null && !wasKnown)
      this.#log.warn(
        warning(
          'PIPELINE_START_FROM',
          'Remove startFrom, or give the pipeline a new name to build it from that history.',
        ),
        'startFrom has no effect: the pipeline has run before',
      );
  }

  status(session: Session | null): StartFromStatus | undefined {
    if (this.#plan === null) return undefined;
    const {
      pipeline = this.#config.startFrom?.pipeline ?? '',
      plan,
      events = null,
      omissions = [],
      caughtUpAt = null,
      isOver,
    } = this.#plan?.note ?? {};
    const at = repairOf(session?.executor.progress.watermark);
    const hasLeft = isOver === true || (session !== null && at?.plan !== plan);
    const remaining = events === null ? null : hasLeft ? 0 : events - (at?.row ?? 0);
    return {
      pipeline,
      caughtUp: caughtUpAt !== null,
      caughtUpAt,
      events,
      remaining,
      complete: omissions.length === 0,
      omissions: [...omissions],
    };
  }

  /** Ends when the pipeline has caught up, or the signal aborts. Never rejects. */
  async follow(session: Session, signal: AbortSignal): Promise<void> {
    while (this.#plan?.note.caughtUpAt === null && !signal.aborted) {
      try {
        await this.#check(session, signal);
      } catch (error) {
        if (hasAborted(signal)) return;
        this.#log.warn(
          { err: errorFields(error) },
          'cannot find out whether the pipeline has caught up; retrying',
        );
        await pause(RETRY_DELAY, signal);
      }
    }
  }

  async #check(session: Session, signal: AbortSignal): Promise<void> {
    const { name: pipeline, source } = this.#config;
    const { committer, executor, stream } = session;
    if (!(await until(() => isLogPosition(committer.watermark), signal))) return;
    // The stream may have added an omission.
    await this.load();
    const plan = this.#plan;
    if (!plan) return;
    if (!plan.note.isOver) await this.#leave(plan, session);
    await plan.removeEntries();
    for (;;) {
      // A parked key's events count as settled although they were not delivered, so the watermark alone is not enough.
      if (!(await until(() => executor.parked.size === 0, signal))) return;
      const since = performance.now();
      const { head } = await source.inspect({ pipeline, signal, log: this.#log });
      if (!(await until(() => stream.compare(executor.progress.watermark, head) >= 0, signal))) return;
      if (performance.now() - since <= MAX_LAG && executor.parked.size === 0) break;
    }
    await plan.update({ caughtUpAt: new Date().toISOString() });
    this.#log.info({ from: plan.note.pipeline, events: plan.note.events }, 'caught up');
  }

  async #leave(plan: StartPlan, { stream }: Session): Promise<void> {
    const { history, name } = this.#config;
    const { plan: id, events, omissions } = plan.note;
    const spans = (await history?.store.state(name))?.spans ?? [];
    const wasDelivered =
      events === 0 || repairOf(stream.offset.watermark)?.plan === id || hasFinished(spans, id);
    await plan.update({ isOver: true, omissions: wasDelivered ? omissions : [...omissions, LEFT_EARLY] });
  }
}

/** False if the signal aborts first. */
async function until(condition: () => boolean, signal: AbortSignal): Promise<boolean> {
  while (!signal.aborted && !condition()) await pause(POLL_INTERVAL, signal);
  return !signal.aborted;
}

function hasAborted(signal: AbortSignal): boolean {
  return signal.aborted;
}
