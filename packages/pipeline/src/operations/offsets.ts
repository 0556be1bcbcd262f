import {
  advise,
  strandline,
  StrandlineError,
  type InstanceReport,
  type LogState,
  type Offset,
  type OffsetChange,
  type OffsetStore,
  type Position,
  type ReplacedOffset,
} from '@strandline/core';
import {
  checkpointsOf,
  isLogPosition,
  loadProgress,
  PipelineError,
  rangesInLog,
  recordsOf,
  repairOf,
  replacing,
  saveMove,
  withSettledAhead,
  type OperationsContext,
  type PipelineConfig,
} from '@strandline/delivery';
import {
  isStoreLost,
  noteLostStore,
  checkRewind,
  HistoryNotes,
  listsOf,
  withoutRefuted,
  type LogTarget,
} from '@strandline/recovery';
import { inspect, locate, mustBeReachable, reachOf, stamped, UNKNOWN } from './locate.js';
import { completedAbove, moveOf, type OffsetMove } from './offset-move.js';
import { exportText, importText } from './offset-text.js';
import { planSkip, type SkipOptions, type SkippedEvent } from './skip-event.js';

/** An offset, and the extent of its log. */
export interface OffsetView {
  /** Null when there is none: the pipeline never ran, or was reset. */
  readonly offset: Offset | null;
  /** The offset that `undo` would restore. */
  readonly replaced: ReplacedOffset | null;
  /** Null if the log cannot be inspected; `trouble` says why. */
  readonly log: OffsetLogView | null;
  readonly trouble: StrandlineError | null;
}

export interface OffsetLogView {
  readonly head: Position;
  /** The position after which everything can be read; null when nothing can. */
  readonly earliest: Position | null;
  /** Bytes of log from the watermark to the head; null if unknown. */
  readonly bytesBehind: number | null;
  /** Whether the log still has everything after the watermark; null if unknown. */
  readonly reachable: boolean | null;
}

/** Called with the effect of a change before it is made. Throw to cancel. */
export type Review = (move: OffsetMove) => unknown;

interface ReplaceOptions {
  /**
   * Replaces the offset even if it belongs to an unrelated source, or the source is unreachable. It never replaces the offset from
   * another environment's database.
   */
  readonly force?: boolean | undefined;
}

/**
 * Manages a pipeline's offset from any process that has its definition. Each change fences any process that
 * is still running undetected, and keeps the previous offset for `undo`.
 *
 * A change throws `PIPELINE_RUNNING` while any process runs or stands by, `PIPELINE_IDENTITY`,
 * `PIPELINE_POSITION` for a position outside the log or a move back over a repair or an unchecked failover, `PIPELINE_OFFSET_MOVED` after a concurrent change, and
 * the errors of the offset store and source.
 */
export interface OffsetClient {
  show(): Promise<OffsetView>;
  /**
   * Marks everything up to the position as settled. Moving back redelivers every later event; moving forward
   * does not redeliver later events that were already settled.
   */
  set(target: LogTarget | 'earliest' | 'now', review?: Review, options?: ReplaceOptions): Promise<OffsetMove>;
  /**
   * Removes the offset, so that the pipeline starts like a new one. Server resources such as the replication
   * slot are kept, and so are the records of an inbox, which therefore skips the events that it has recorded. To
   * fill an emptied projection again, use `rebuild`. Throws `PIPELINE_NO_OFFSET`.
   */
  reset(review?: Review, options?: ReplaceOptions): Promise<OffsetMove>;
  /**
   * Settles exactly one undeliverable event, at the position that its error gives. All other events are still delivered,
   * including earlier unsettled ones. Throws `PIPELINE_POSITION` if no such event is there.
   */
  skip(position: Position, options?: SkipOptions): Promise<SkippedEvent>;
  /**
   * Restores the offset from before the last change. A second `undo` reverses the first. Throws
   * `PIPELINE_NO_OFFSET`.
   */
  undo(review?: Review, options?: ReplaceOptions): Promise<OffsetMove>;
  /** Returns the offset as JSON, for a backup. Throws `PIPELINE_NO_OFFSET`. */
  export(): Promise<string>;
  /** Restores an exported offset. Throws `PIPELINE_IMPORT`. */
  import(text: string, review?: Review, options?: ReplaceOptions): Promise<OffsetMove>;
}

export class OffsetOperations implements OffsetClient {
  readonly #context: OperationsContext;
  readonly #config: PipelineConfig;

  constructor(context: OperationsContext, config: PipelineConfig) {
    this.#context = context;
    this.#config = { ...config, name: context.name, source: context.source, offsets: context.offsets };
  }

  /** The commands also work while the SQL store is unreachable, or has no tables yet. */
  async #trustedLog(): Promise<LogState> {
    const { name: pipeline, source, signal, log } = this.#context;
    const state = await inspect(this.#context);
    const notes = await HistoryNotes.read(listsOf(this.#config), pipeline).catch(() => null);
    return notes === null
      ? state
      : withoutRefuted({ source, opening: { pipeline, signal, log } }, state, notes);
  }

  async show(): Promise<OffsetView> {
    const { name, offsets } = this.#context;
    const replaced = await offsets.replaced(name);
    // A running pipeline saves its offset and then releases the log. So the start of the log is read before the offset,
    // and its end afterwards.
    const { state: before, trouble } = await this.#tryInspect();
    const offset = await offsets.load(name);
    if (before === null) return { offset, replaced, log: null, trouble };
    const after = await this.#tryInspect();
    return {
      offset,
      replaced,
      log: after.state && viewOf(offset, after.state, before.earliest),
      trouble: after.trouble,
    };
  }

  async set(
    target: LogTarget | 'earliest' | 'now',
    review?: Review,
    options?: ReplaceOptions,
  ): Promise<OffsetMove> {
    await this.#mayReplace(options);
    const read = await this.#load();
    const state = await this.#trustedLog();
    const { position, identity, timeWarning } = await stamped(
      await locate(target, state, this.#context),
      state,
    );
    // A partition may be at its earliest position already, with the dead letters of a lost store among its ranges.
    const isWhole = target === 'earliest' && this.#config.partitioned !== undefined;
    const settled = read === null || isWhole ? null : await withSettledAhead(this.#config, read);
    const completed = (await this.#stillHolds(settled)) ? completedAbove(settled, position, state) : [];
    return this.#replace(read, { identity, watermark: position, completed }, state, review, timeWarning);
  }

  async reset(review?: Review, options?: ReplaceOptions): Promise<OffsetMove> {
    await this.#mayReplace(options);
    const read = await this.#load();
    if (read === null && (await loadProgress(this.#config)).behind === null)
      throw this.#noOffset('has no offset to reset');
    return this.#replace(read, null, null, review);
  }

  async skip(position: Position, { deadLetter = false, review }: SkipOptions = {}): Promise<SkippedEvent> {
    await this.#mustHaveStopped();
    await this.#context.identity.check();
    const plan = await planSkip(this.#context, this.#config, position, deadLetter);
    await review?.(plan.event);
    await mustNotRun(this.#context);
    await plan.storeDeadLetter();
    await this.#save(plan.name, plan.offset, plan.change);
    return plan.event;
  }

  async undo(review?: Review, options?: ReplaceOptions): Promise<OffsetMove> {
    await this.#mayReplace(options);
    const read = await this.#load();
    const replaced = await this.#context.offsets.replaced(this.#context.name);
    if (replaced === null) throw this.#noOffset('has no offset change to undo');
    const { offset } = replaced;
    return offset === null ? this.#replace(read, null, null, review) : this.#restore(read, offset, review);
  }

  async export(): Promise<string> {
    const offset = await this.#load();
    if (offset === null) throw this.#noOffset('has no offset to export');
    return exportText(this.#context.name, offset);
  }

  async import(text: string, review?: Review, options?: ReplaceOptions): Promise<OffsetMove> {
    const change = importText(this.#context.name, text);
    await this.#mayReplace(options);
    return this.#restore(await this.#load(), change, review);
  }

  /** Whether the offset's settled ranges hold. After a fork new events take their positions, and a SQL store that went back lacks their dead letters. */
  async #stillHolds(read: Offset | null): Promise<boolean> {
    if (read === null || read.completed.length === 0) return false;
    const { name: pipeline, source, signal, log } = this.#context;
    const ranges = await rangesInLog(source, { pipeline, signal, log }, read);
    const { behind, owner } = await loadProgress(this.#config);
    // A start checks the ranges against the checkpoint of the replaced offset. One that was moved already names none.
    const isTraceable =
      (owner?.checkpoint ?? null) === null || recordsOf(read.identity).checkpoint !== undefined;
    return ranges.length > 0 && behind === null && isTraceable;
  }

  async #mayReplace({ force = false }: ReplaceOptions = {}): Promise<void> {
    await this.#context.identity.checkEnvironment('change');
    await this.#mustHaveStopped();
    await this.#context.identity.checkReplacement(force);
  }

  /** A process of 0.7.0 without a SQL store reports elsewhere. Its offset lacks `lettersWait`, and only its lock shows that it runs. */
  async #mustHaveStopped(): Promise<void> {
    await mustNotRun(this.#context);
    // A corrupt offset can be reset.
    const saved = await this.#load().catch(() => null);
    if (saved === null || recordsOf(saved.identity).lettersWait !== undefined) return;
    if ((await this.#tryInspect()).state?.isOwned === true)
      throw running(this.#context.name, 'is owned by a process that does not report to this SQL store');
  }

  async #restore(read: Offset | null, change: OffsetChange, review?: Review): Promise<OffsetMove> {
    const state = await inspect(this.#context);
    const { watermark: position, identity } = change;
    await mustBeReachable({ position, identity }, state, this.#context);
    return this.#replace(read, await withSettledAhead(this.#config, change), state, review);
  }

  async #replace(
    read: Offset | null,
    by: OffsetChange | null,
    state: LogState | null,
    review: Review = () => undefined,
    timeWarning?: string,
  ): Promise<OffsetMove> {
    const checked = by === null || state === null ? {} : await this.#checkLog(read, by.watermark, state);
    const isLost = await isStoreLost(this.#config);
    // After a restore of either store, or a crash between their writes, a start would resume at the checkpoint.
    const { offset } = await loadProgress(this.#config);
    const move = {
      ...moveOf(offset, by, state),
      ...checked,
      ...(timeWarning !== undefined && { timeWarning }),
      ...(isLost && { givesUpDeadLetters: true as const }),
    };
    await review(move);
    // The review may have taken long.
    await mustNotRun(this.#context);
    if (isLost) await noteLostStore(this.#config);
    await this.#save(this.#context.name, read, by && { ...by, identity: replacing(read, by.identity) });
    return move;
  }

  /** Refuses an unsafe move back, and finds what else the operator has to confirm. */
  async #checkLog(
    read: Offset | null,
    position: Position,
    state: LogState,
  ): Promise<Pick<OffsetMove, 'isLogUnchecked'>> {
    const [config, { name: pipeline, signal, log }] = [this.#config, this.#context];
    const [{ history }, checkpoint] = [config, (await checkpointsOf(config)?.load(pipeline))?.checkpoint];
    if (history === undefined || !checkpoint) return {};
    const opening = { pipeline, signal, log };
    await checkRewind({ ...config, history, opening }, state, position, checkpoint);
    const recovery = await config.source.recovery?.(opening);
    // After an earlier move to another cluster, only the offset shows that the server has changed since.
    for (const { identity, watermark } of read === null ? [checkpoint] : [checkpoint, read]) {
      const seed = { identity, watermark: repairOf(watermark)?.log ?? watermark };
      if ((await recovery?.isUnproven(seed)) === true) return { isLogUnchecked: true };
    }
    return {};
  }

  async #save(name: string, read: Offset | null, by: OffsetChange | null): Promise<void> {
    if ((await saveMove({ ...this.#config, name }, read, by)) === 'replaced') return;
    throw new PipelineError(
      'PIPELINE_OFFSET_MOVED',
      `Another process changed the offset of the pipeline ${name} during this command. Nothing was changed.`,
      advise`Check it with ${strandline('offsets', 'show')}, and run the command again if it still applies.`,
    );
  }

  async #tryInspect(): Promise<Pick<OffsetView, 'trouble'> & { readonly state: LogState | null }> {
    try {
      return { state: await inspect(this.#context), trouble: null };
    } catch (error) {
      if (!(error instanceof StrandlineError)) throw error;
      return { state: null, trouble: error };
    }
  }

  #load(): Promise<Offset | null> {
    return this.#context.offsets.load(this.#context.name);
  }

  #noOffset(what: string): Error {
    return new PipelineError(
      'PIPELINE_NO_OFFSET',
      `The pipeline ${this.#context.name} ${what}.`,
      advise`Check the pipeline name and the offset store with ${strandline('offsets', 'show')}.`,
    );
  }
}

function viewOf(offset: Offset | null, state: LogState, earliest: Position | null): OffsetLogView {
  // A position in the start snapshot precedes the whole log, and says nothing about how much of it is needed.
  const isInLog = offset !== null && isLogPosition(offset.watermark);
  const { bytes, reachable } = isInLog ? reachOf(offset.watermark, state, earliest) : UNKNOWN;
  return { head: state.head, earliest, bytesBehind: bytes, reachable };
}

/** The states in which a process delivers no events and is not about to. */
const INACTIVE: ReadonlySet<string> = new Set(['idle', 'stopped', 'failed']);

/** Picks the processes that may be active all the same. */
export type IsHarmless = (report: InstanceReport) => boolean;

/** The processes that report that they run the pipeline or are about to. */
export async function activeReports(
  offsets: Pick<OffsetStore, 'instances'>,
  name: string,
): Promise<InstanceReport[]> {
  return ((await offsets.instances?.list(name)) ?? []).filter(({ state }) => !INACTIVE.has(state));
}

/** Throws `PIPELINE_RUNNING` while the pipeline runs or stands by, here or in any process that reports itself. */
export async function mustNotRun(context: OperationsContext, isHarmless?: IsHarmless): Promise<void> {
  const { name, offsets } = context;
  const { state } = context.lifecycle;
  if (!INACTIVE.has(state)) throw running(name, `is ${state} in this process`);
  await mustNotBeReported(offsets, name, isHarmless);
}

/** Throws `PIPELINE_RUNNING` while a process that runs or stands by has a report under the name. */
export async function mustNotBeReported(
  offsets: Pick<OffsetStore, 'instances'>,
  name: string,
  isHarmless: IsHarmless = () => false,
): Promise<void> {
  const active = (await activeReports(offsets, name)).filter((report) => !isHarmless(report));
  if (active.length > 0) throw running(name, `is active in ${active.map(describe).join(', ')}`);
}

function describe({ host, pid, state }: InstanceReport): string {
  return `process ${String(pid)} on ${host} (${state})`;
}

function running(name: string, how: string): Error {
  return new PipelineError(
    'PIPELINE_RUNNING',
    `The pipeline ${name} ${how}, so its offset cannot be changed or removed.`,
    'Stop all of its processes first. After a crash, or in a copy of the database that was made just now, wait a few seconds for the status report to expire.',
  );
}
