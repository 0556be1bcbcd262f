import {
  StrandlineError,
  type InstanceReport,
  type LogState,
  type Offset,
  type OffsetChange,
  type Position,
  type ReplacedOffset,
} from '@strandline/core';
import type { LogTarget } from '../replay/options.js';
import { pipelineError } from '../support/errors.js';
import type { OperationsContext } from './context.js';
import { inspect, locate, mustBeReachable, reachOf, UNKNOWN } from './locate.js';
import { completedAbove, moveOf, type OffsetMove } from './offset-move.js';
import { exportText, importText } from './offset-text.js';
import { planSkip, type SkipConfig, type SkipOptions, type SkippedEvent } from './skip-event.js';

/** A look at an offset, and at how far the log reaches. */
export interface OffsetView {
  /** Null when there is none: the pipeline never ran, or was reset. */
  readonly offset: Offset | null;
  /** What `undo` would put back. */
  readonly replaced: ReplacedOffset | null;
  /** Null when the log can't be looked at; `trouble` says why. */
  readonly log: OffsetLogView | null;
  readonly trouble: StrandlineError | null;
}

export interface OffsetLogView {
  readonly head: Position;
  /** The position after which everything can be read; null when nothing can. */
  readonly earliest: Position | null;
  /** Bytes of log from the watermark to the head; null when it can't be told. */
  readonly bytesBehind: number | null;
  /** Whether the log still has what follows the watermark; null when it can't be told. */
  readonly reachable: boolean | null;
}

/** Is told what a change would do, before it is done. To leave everything as it is, it throws. */
export type Review = (move: OffsetMove) => unknown;

interface ReplaceOptions {
  /** Replaces the offset even if it belongs to an unrelated source, or the source cannot be asked. */
  readonly force?: boolean | undefined;
}

/**
 * The offset of a pipeline, for an operator: from any process that has the pipeline's definition.
 *
 * What changes it throws `PIPELINE_RUNNING` while the pipeline runs or stands by anywhere, `PIPELINE_IDENTITY`, `PIPELINE_POSITION` for what
 * the log does not reach, `PIPELINE_OFFSET_MOVED` when somebody else was faster, and what offset store and source throw.
 * A process that runs unseen all the same is fenced. Each change keeps what was there, for `undo`.
 */
export interface OffsetDesk {
  show(): Promise<OffsetView>;
  /**
   * Everything up to the place counts as settled, and what follows is delivered, again if need be. Back, all of it;
   * forward, without what was handled already.
   */
  set(place: LogTarget | 'earliest' | 'now', review?: Review, options?: ReplaceOptions): Promise<OffsetMove>;
  /**
   * The pipeline becomes one that never ran: it begins as its source says. What the server keeps for it, such as a
   * replication slot, stays as it is. Throws `PIPELINE_NO_OFFSET`.
   */
  reset(review?: Review, options?: ReplaceOptions): Promise<OffsetMove>;
  /**
   * Settles exactly one undeliverable event, at the position that its error gives. All other events are still delivered,
   * including earlier unsettled ones. Throws `PIPELINE_POSITION` if no such event is there.
   */
  skip(position: Position, options?: SkipOptions): Promise<SkippedEvent>;
  /** Puts back what the last change has replaced; the next `undo` undoes that. Throws `PIPELINE_NO_OFFSET`. */
  undo(review?: Review, options?: ReplaceOptions): Promise<OffsetMove>;
  /** The offset as JSON, to keep it outside of the store. Throws `PIPELINE_NO_OFFSET`. */
  export(): Promise<string>;
  /** Puts an exported offset in place. Throws `PIPELINE_IMPORT`. */
  import(text: string, review?: Review, options?: ReplaceOptions): Promise<OffsetMove>;
}

export class OffsetOperations implements OffsetDesk {
  readonly #context: OperationsContext;
  readonly #config: SkipConfig;

  constructor(context: OperationsContext, config: SkipConfig) {
    this.#context = context;
    this.#config = config;
  }

  async show(): Promise<OffsetView> {
    const { name, offsets } = this.#context;
    const offset = await offsets.load(name);
    const replaced = await offsets.replaced(name);
    const { state, trouble } = await this.#look();
    return { offset, replaced, log: state && viewOf(offset, state), trouble };
  }

  async set(
    place: LogTarget | 'earliest' | 'now',
    review?: Review,
    options?: ReplaceOptions,
  ): Promise<OffsetMove> {
    await this.#mayReplace(options);
    const read = await this.#load();
    const state = await inspect(this.#context);
    const { position, identity } = await locate(place, state, this.#context);
    const completed = completedAbove(read, position, state);
    return this.#replace(read, { identity, watermark: position, completed }, state, review);
  }

  async reset(review?: Review, options?: ReplaceOptions): Promise<OffsetMove> {
    await this.#mayReplace(options);
    const read = await this.#load();
    if (read === null) throw this.#nothing('there is nothing to reset');
    return this.#replace(read, null, null, review);
  }

  async skip(position: Position, { deadLetter = false, review }: SkipOptions = {}): Promise<SkippedEvent> {
    await mustNotRun(this.#context);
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
    if (replaced === null) throw this.#nothing('no change of it is remembered that could be undone');
    const { offset } = replaced;
    return offset === null ? this.#replace(read, null, null, review) : this.#restore(read, offset, review);
  }

  async export(): Promise<string> {
    const offset = await this.#load();
    if (offset === null) throw this.#nothing('there is nothing to export');
    return exportText(this.#context.name, offset);
  }

  async import(text: string, review?: Review, options?: ReplaceOptions): Promise<OffsetMove> {
    const change = importText(this.#context.name, text);
    await this.#mayReplace(options);
    return this.#restore(await this.#load(), change, review);
  }

  async #mayReplace({ force = false }: ReplaceOptions = {}): Promise<void> {
    await mustNotRun(this.#context);
    await this.#context.identity.checkReplacement(force);
  }

  async #restore(read: Offset | null, change: OffsetChange, review?: Review): Promise<OffsetMove> {
    const state = await inspect(this.#context);
    const { watermark: position, identity } = change;
    await mustBeReachable({ position, identity }, state, this.#context);
    return this.#replace(read, change, state, review);
  }

  async #replace(
    read: Offset | null,
    by: OffsetChange | null,
    state: LogState | null,
    review: Review = () => undefined,
  ): Promise<OffsetMove> {
    const move = moveOf(read, by, state);
    await review(move);
    // Somebody may have thought about it for long.
    await mustNotRun(this.#context);
    await this.#save(this.#context.name, read, by);
    return move;
  }

  async #save(name: string, read: Offset | null, by: OffsetChange | null): Promise<void> {
    if ((await this.#context.offsets.replace(name, read, by)) === 'replaced') return;
    throw pipelineError(
      'PIPELINE_OFFSET_MOVED',
      `The offset of the pipeline ${name} was changed by somebody else meanwhile: nothing was done.`,
      'Look at it, and ask again if it is still what you want.',
    );
  }

  async #look(): Promise<Pick<OffsetView, 'trouble'> & { readonly state: LogState | null }> {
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

  #nothing(what: string): Error {
    return pipelineError(
      'PIPELINE_NO_OFFSET',
      `The pipeline ${this.#context.name} has no offset like that: ${what}.`,
      'strandline offsets show tells what there is.',
    );
  }
}

function viewOf(offset: Offset | null, state: LogState): OffsetLogView {
  const { head, earliest } = state;
  const { bytes, reachable } = offset === null ? UNKNOWN : reachOf(offset.watermark, state);
  return { head, earliest, bytesBehind: bytes, reachable };
}

/** States in which a process does not and will not hand out events. */
const AT_REST: ReadonlySet<string> = new Set(['idle', 'stopped', 'failed']);

/** Throws `PIPELINE_RUNNING` while the pipeline runs or stands by, here or in any process that says so. */
export async function mustNotRun(context: OperationsContext): Promise<void> {
  const { name, offsets } = context;
  const { state } = context.lifecycle;
  if (!AT_REST.has(state)) throw running(name, `is ${state} in this process`);
  const active = (await offsets.instances.list(name)).filter((report) => !AT_REST.has(report.state));
  if (active.length > 0) throw running(name, `runs: ${active.map(describe).join(', ')}`);
}

function describe({ host, pid, state }: InstanceReport): string {
  return `process ${String(pid)} on ${host} (${state})`;
}

function running(name: string, how: string): Error {
  return pipelineError(
    'PIPELINE_RUNNING',
    `The pipeline ${name} ${how}, so its offset can't be changed or removed.`,
    'Stop all of its processes first. One that was killed is forgotten after some seconds.',
  );
}
