import { withFlags } from './report/advice.js';
import { makePasteable } from '@strandline/core';
import { errorWarning } from '@strandline/delivery';
import type { Replay, ReplayPreview, ReplayState, ReplayStatus, ReplaySummary } from './report/replay.js';
import type { IncompleteKey, ReplayPlan } from './request/plan.js';
import { UnitLoop, type OpenedUnits, type UnitsRequest } from './unit-loop.js';

/** The most selected keys that a status names. */
const LISTED_KEYS = 10;

/** The `Replay` that a caller gets. It runs the units, and derives the status and the summary from their progress. */
export class RunningReplay implements Replay {
  readonly finished: Promise<ReplaySummary>;
  readonly #replay: UnitsRequest;
  readonly #opened: OpenedUnits;
  readonly #preview: ReplayPreview;
  readonly #loop: UnitLoop;
  readonly #startedAt = performance.now();
  /** The fraction that earlier attempts have completed. */
  readonly #resumedAt: number | null;
  #state: ReplayState = 'running';
  #endedAt: number | null = null;

  constructor(replay: UnitsRequest, opened: OpenedUnits, preview: ReplayPreview) {
    this.#replay = replay;
    this.#opened = opened;
    this.#preview = preview;
    this.#loop = new UnitLoop(opened.units, replay);
    this.#resumedAt = this.#progress();
    this.finished = this.#run();
  }

  get name(): string {
    return this.#replay.request.name;
  }

  /** Whether the caller is a replay's handler, before its first await. */
  get insideHandler(): boolean {
    return this.#loop.work?.insideHandler === true;
  }

  async stop(): Promise<void> {
    this.#loop.stop();
    if (this.insideHandler) return;
    // `finished` reports the error.
    await this.finished.catch(() => undefined);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  status(): ReplayStatus {
    const { request, tally, inbox } = this.#replay;
    const { range, units } = this.#opened;
    const duration = (this.#endedAt ?? performance.now()) - this.#startedAt;
    const progress = this.#state === 'completed' ? 1 : this.#progress();
    const keys = units.keys ?? (request.filter.key === undefined ? null : [request.filter.key]);
    const { keyCounts } = units;
    const doubts = this.#replay.doubts.open.map(({ problem }) => problem);
    const warnings = [...(this.#preview.warnings ?? []), ...tally.warnings.values()];
    return {
      name: request.name,
      mode: request.mode,
      selection: keys && { count: keys.length, keys: keys.slice(0, LISTED_KEYS) },
      state: this.#state,
      dryRun: request.dryRun,
      from: range.after,
      to: range.until,
      ...this.#preview,
      ...(warnings.length > 0 && { warnings }),
      ...(keyCounts && { keyCounts, complete: this.#preview.complete && keyCounts.incomplete === 0 }),
      ...(doubts.length > 0 && { complete: false, omissions: [...this.#preview.omissions, ...doubts] }),
      // Keys that were left stay incomplete, because the live pipeline delivers their remaining events only to its own
      // handler.
      ...(!request.isLive && units.leftKeys.length > 0 && { complete: false }),
      ...(inbox && { inbox: inbox.counts, ...(inbox.counts.refusedKeys > 0 && { complete: false }) }),
      position: this.#loop.position,
      events: tally.events,
      ...(this.#plannedEvents !== undefined && { plannedEvents: this.#plannedEvents }),
      skipped: tally.skipped,
      passedOver: tally.passedOver,
      heldKeys: this.#loop.work?.heldKeys ?? 0,
      retries: tally.retries,
      progress,
      rate: duration === 0 ? 0 : (tally.events * 1_000) / duration,
      remaining: this.#remaining(progress, duration),
      duration,
    };
  }

  summary(): ReplaySummary {
    const { keys, types, committed } = this.#replay.tally;
    const { leftKeys, leftOut = 0 } = this.#opened.units;
    const incompleteKeys = (this.#opened.units.incompleteKeys ?? this.#replay.inbox?.refusedKeys)?.map(
      this.#withFlags,
    );
    const counts = { keys: keys.size, topKeys: keys.top(), topTypes: types.top() };
    return {
      ...this.status(),
      ...counts,
      ...(committed && { committed: { ...committed } }),
      ...(leftKeys.length > 0 && { unsettledKeys: leftKeys }),
      ...(incompleteKeys && { incompleteKeys }),
      ...(leftOut > 0 && { leftOut }),
      ...(this.#replay.request.dryRun && this.#state === 'completed' && { plan: this.#plan() }),
    };
  }

  #plan(): ReplayPlan {
    const { request, terms, tally } = this.#replay;
    const { key } = request.filter;
    const leftOut = this.#replay.inbox?.refusedKeys ?? [];
    const whole = {
      keys: key === undefined ? null : leftOut.length > 0 ? [] : [key],
      leftOut,
      omissions: [],
    };
    const covered = this.#opened.units.covered?.() ?? whole;
    return { ...terms, ...covered, leftOut: covered.leftOut.map(this.#withFlags), events: tally.events };
  }

  readonly #withFlags = ({ key, reason }: IncompleteKey): IncompleteKey => ({
    key,
    reason: withFlags(reason, this.#replay.config.name, {
      replay: this.name,
      key,
      handler: this.#replay.request.handlerName,
    }),
  });

  /** The tally has only this attempt's events, whereas the plan of a continued rebuild has those of the whole range. */
  get #plannedEvents(): number | undefined {
    const { plan } = this.#replay.request;
    return plan?.unfinished === 'continued' ? undefined : plan?.events;
  }

  /**
   * More events may have come since the plan. A share of the log is no substitute for one: other tables fill most of the log, and
   * one slow key holds the position back, so it can be 20 % when nine in ten events are done.
   */
  #progress(): number | null {
    const planned = this.#plannedEvents ?? 0;
    if (planned > 0) return Math.min(0.99, this.#replay.tally.events / planned);
    return this.#opened.progress?.() ?? null;
  }

  async #run(): Promise<ReplaySummary> {
    const { log } = this.#replay;
    try {
      const state = await this.#loop.run();
      await this.#replay.doubts.load();
      this.#end(state);
      log.info({ state: this.#state, position: this.#loop.position }, 'the replay has ended');
    } catch (error) {
      this.#end('failed');
      makePasteable(error, this.#replay.config.name);
      log.error(
        { ...errorWarning(error), position: this.#loop.position },
        'the replay was stopped by an error',
      );
      throw error;
    }
    return this.summary();
  }

  #end(state: ReplayState): void {
    this.#state = state;
    this.#endedAt = performance.now();
  }

  #remaining(progress: number | null, duration: number): number | null {
    if (this.#state === 'completed') return 0;
    const before = this.#resumedAt;
    if (progress === null || before === null || progress <= before) return null;
    return (duration * (1 - progress)) / (progress - before);
  }
}
