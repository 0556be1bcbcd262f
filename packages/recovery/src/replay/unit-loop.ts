import type { Position } from '@strandline/core';
import { PipelineError } from '@strandline/delivery';
import type { ReplayHost } from './holds/hold-store.js';
import type { LiveHold } from './holds/live-hold.js';
import type { InboxReplay } from './inbox/inbox-replay.js';
import type { ReplayWitnesses } from './inbox/replay-witnesses.js';
import type { OpenReplayRequest } from './reading/open-replay.js';
import type { HandledKeys } from './work/handled-keys.js';
import type { OpenWork } from './work/open-work.js';
import type { ReplayPlan } from './request/plan.js';
import type { PlanTerms } from './request/plan-terms.js';
import type { ReplayRange } from './request/range.js';
import type { IncompleteKey, KeyCounts, ReplayPreview, ReplayWork } from './report/replay.js';
import type { LogDoubts } from '../coverage/log-doubts.js';
import type { Tally } from './report/tally.js';

/** The part of a replay that runs in one session, under one hold: its whole range, or a group of its keys. */
export interface Unit {
  readonly hold: LiveHold | null;
  /** Null until it has begun. */
  readonly work: ReplayWork | null;
  /**
   * Places the unit's hold and joins the queue, unless that was done when the replay was opened. The previous unit's
   * hold is released only then, so that a crash always leaves a hold to find.
   */
  prepare?(previous: LiveHold | null): Promise<void>;
  /** @param lost aborts when the hold is lost. Live events may come between the replayed ones from then on. */
  run(lost: AbortSignal): Promise<void>;
  stop(): void;
}

/** The units of a replay, and its progress through them. */
export interface Units {
  readonly start: Position;
  /** Null when none is left, or the last one is unfinished. */
  next(stopping: AbortSignal): Promise<Unit | null>;
  readonly isDone: boolean;
  /** Called once, before the last hold is released or kept. Never rejects. */
  close(): Promise<void>;
  /** Removes the progress of a finished replay. */
  forget(): Promise<void>;
  /** Called last, so that `forget` cannot remove the plan of the next attempt. Never rejects. */
  unlock?(): Promise<void>;
  /** As `ReplaySummary.unsettledKeys`, with those of earlier attempts. */
  readonly leftKeys: readonly string[];
  /** For a replay of several keys: all of them, and those that this attempt covers or leaves as they are. */
  readonly keys?: readonly string[];
  covered?(): Pick<ReplayPlan, 'keys' | 'leftOut' | 'omissions'>;
  /** As `ReplaySummary.leftOut`. */
  readonly leftOut?: number;
  readonly keyCounts?: KeyCounts;
  readonly incompleteKeys?: readonly IncompleteKey[];
}

export interface OpenedUnits extends Pick<ReplayPreview, 'omissions' | 'tableOrder'> {
  readonly units: Units;
  readonly range: Pick<ReplayRange, 'after' | 'until'>;
  /** The completed fraction of the keys, if there is a list of them. */
  readonly progress?: () => number;
}

/** The arguments for opening the units of a replay. */
export interface UnitsRequest extends OpenReplayRequest {
  readonly live: ReplayHost;
  readonly openWork: OpenWork;
  readonly tally: Tally;
  /** Those that the replay's readers have met. */
  readonly doubts: LogDoubts;
  readonly terms: PlanTerms;
  readonly handledKeys: HandledKeys | null;
  readonly inbox: InboxReplay | null;
  readonly witnesses: ReplayWitnesses | null;
  /** Null if the replay holds no keys. An undefined key stands for all. */
  readonly holdOf: ((keys: readonly (string | undefined)[], signal: AbortSignal) => LiveHold) | null;
  /**
   * Whether the replay was stopped because its pipeline is shutting down. The next owner then finishes it. After
   * Ctrl-C, no owner does.
   */
  readonly isDeployment: () => boolean;
}

/** Runs the units of a replay one after the other. A hold is released only when its unit has finished. */
export class UnitLoop {
  readonly #units: Units;
  readonly #replay: UnitsRequest;
  readonly #stopping = new AbortController();
  #position: Position;
  #unit: Unit | null = null;

  constructor(units: Units, replay: UnitsRequest) {
    this.#units = units;
    this.#replay = replay;
    this.#position = units.start;
  }

  async run(): Promise<'completed' | 'interrupted'> {
    try {
      return await this.#runAll();
    } finally {
      await this.#units.unlock?.();
    }
  }

  async #runAll(): Promise<'completed' | 'interrupted'> {
    const { signal } = this.#stopping;
    let isDone = false;
    let failure: { readonly error: unknown } | null = null;
    try {
      for (let unit = await this.#units.next(signal); unit !== null; unit = await this.#units.next(signal))
        await this.#run(unit);
      if (this.#units.isDone) await this.#unit?.hold?.release();
      isDone = this.#units.isDone;
    } catch (error) {
      // A stop aborts whatever the unit was waiting for.
      if (!signal.aborted || error instanceof PipelineError) failure = { error };
    }
    await this.#units.close();
    // Another attempt would be refused too, so nothing is kept for one.
    const isRefused = failure?.error instanceof PipelineError && failure.error.code === 'REPLAY_REFUSED';
    const isOver = isDone || (isRefused && (await this.#releaseHold()));
    if (!isOver) await this.#keepHold(failure?.error);
    await this.#replay.inbox?.end(!isOver);
    if (isOver) await this.#units.forget();
    if (failure !== null) throw failure.error;
    return isDone ? 'completed' : 'interrupted';
  }

  stop(): void {
    this.#stopping.abort();
    this.#stopUnit();
  }

  get position(): Position {
    return this.#unit?.work?.position ?? this.#position;
  }

  /** The work of the present unit. */
  get work(): ReplayWork | null {
    return this.#unit?.work ?? null;
  }

  async #run(unit: Unit): Promise<void> {
    const previous = this.#unit?.hold ?? null;
    this.#position = this.position;
    this.#unit = unit;
    if (this.#stopping.signal.aborted) this.#stopUnit();
    try {
      await unit.prepare?.(previous);
    } catch (error) {
      await previous?.release().catch(() => undefined);
      throw error;
    }
    const lost = new AbortController();
    void unit.hold?.lost().then((error) => {
      if (error === null) return;
      lost.abort(error);
      unit.hold?.stop();
      unit.stop();
    });
    await unit.hold?.earlierReplaysEnded();
    if (!this.#stopping.signal.aborted && !lost.signal.aborted) await unit.run(lost.signal);
    if (!this.#units.isDone) lost.signal.throwIfAborted();
  }

  #stopUnit(): void {
    this.#unit?.hold?.stop();
    this.#unit?.stop();
  }

  /** False if the store fails. */
  async #releaseHold(): Promise<boolean> {
    try {
      await this.#unit?.hold?.release();
      return true;
    } catch {
      return false;
    }
  }

  async #keepHold(error: unknown): Promise<void> {
    const { isDeployment } = this.#replay;
    const { hold = null, work = null } = this.#unit ?? {};
    const isClean = error === undefined || (error instanceof PipelineError && error.code === 'REPLAY_FAILED');
    await hold?.keep(error === undefined && isDeployment(), isClean && work?.isSaved === true);
  }
}
