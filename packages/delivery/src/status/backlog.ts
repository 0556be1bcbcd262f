import { Growth } from './growth.js';
import type { PipelineStatus } from './status.js';

/** Growth by fewer events than this, or by less than `MIN_SECONDS` of work, is noise or a rise in traffic. */
const MIN_EVENTS = 50;
const MIN_SECONDS = 3;
/** Samples that span two measurements of the log's end, which Postgres makes every ten seconds. */
const LAG_SAMPLES = 21;
/** A lag of more bytes than this is a backlog, and not just the writes of other tables. */
const LARGE_LAG = 1024 * 1024;

/** Measures, in one ownership session, for how long the backlog has grown: in the log, and after it was read. */
export class BacklogGrowth {
  readonly #takeover = Date.now();
  #pending = new Growth();
  readonly #unread = new Growth();
  readonly #delay = new Growth();
  #lags: number[] = [];
  #lastDelay = NaN;
  #commitAtFirstRise = NaN;
  /** Milliseconds for which the unread part of the log has grown. */
  logGrowingFor = 0;
  /** The same for the events in the window and the dead letters of released and overflowing keys. */
  pendingGrowingFor = 0;

  /** @param last the status of a second ago */
  sample(status: PipelineStatus, last: PipelineStatus, now: number, period: number): void {
    const { source, succeeded, unsettled, storedEvents = 0 } = status;
    this.#lags = [...this.#lags.slice(1 - LAG_SAMPLES), source?.lagBytes ?? 0];
    const [earlierLag = 0] = this.#lags;
    const lagChange = (source?.lagBytes ?? 0) - earlierLag;
    const isSnapshot = source?.state === 'snapshot';
    const least = Math.max(MIN_EVENTS, MIN_SECONDS * (succeeded - last.succeeded));

    // The events of parked and held keys in the table wait for an operator, not for capacity.
    const pending = unsettled + storedEvents;
    // While an old backlog is read, events only move here from the log.
    const isCatchingUp = isSnapshot || (lagChange < 0 && earlierLag > LARGE_LAG);
    // Growth whose cause has ended says nothing about the handler's speed.
    if ([hasFailingGroups, hasStoredWork].some((cause) => cause(last) && !cause(status)))
      this.#pending = new Growth();
    this.#pending.sample(isCatchingUp ? NaN : pending, now, period);
    this.pendingGrowingFor = this.#pending.duration(least);

    const unread = source?.lagEvents ?? null;
    this.#unread.sample(unread ?? NaN, now, period);
    if (unread !== null) this.logGrowingFor = this.#unread.duration(least);
    else this.logGrowingFor = this.#sampleDelay(status, last, isSnapshot ? -1 : lagChange, now, period);
  }

  /**
   * An SQL log does not count its unread events, and its bytes include other tables. The measure is therefore how late
   * events are read. That delay also rises while a burst drains, so it must rise for a whole period of commit times too.
   */
  #sampleDelay(
    { newestCommit, paused }: PipelineStatus,
    last: PipelineStatus,
    lagChange: number,
    now: number,
    period: number,
  ): number {
    const commit = Date.parse(newestCommit ?? '');
    if (paused !== null || newestCommit !== last.newestCommit)
      this.#lastDelay = (Date.now() - commit) / 1_000;
    this.#delay.sample(this.#lastDelay, now, period);
    if (this.#delay.duration(0) === 0) this.#commitAtFirstRise = commit;
    const isLogGrowing = lagChange > 0 && this.#lags.length === LAG_SAMPLES;
    if (lagChange < 0 || !(isLogGrowing || commit >= this.#takeover)) return 0;
    return commit - this.#commitAtFirstRise >= period ? this.#delay.duration(MIN_SECONDS) : 0;
  }
}

function hasFailingGroups({ groups }: PipelineStatus): boolean {
  return (groups?.failing ?? 0) + (groups?.hanging ?? 0) > 0;
}

function hasStoredWork({ releasing, overflowing }: PipelineStatus): boolean {
  return releasing.length + overflowing > 0;
}
