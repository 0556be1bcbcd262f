import {
  NO_CONTROLS,
  type Controls,
  type Executor,
  type HandlerEnvironment,
  type Position,
  type SourceStream,
  type Strand,
} from '@strandline/core';
import { Checkpointer } from '../checkpoint/checkpointer.js';
import type { FirstCheckpoint } from '../checkpoint/first-checkpoint.js';
import { DeadLetterQueue } from '../dead-letters/dead-letter-queue.js';
import type { ClaimedTable } from '../dead-letters/table.js';
import { Committer } from '../engine/committer.js';
import { Dispatcher } from '../engine/dispatcher.js';
import { HaltedKeys } from '../engine/halted-keys.js';
import { refusingUndeliverable, type AnyHandler } from '../engine/handlers.js';
import type { OnExhausted } from '../engine/outcomes.js';
import { SessionContext, type ContextOptions, type IdCheck } from '../engine/session-context.js';
import type { Recorder, Recording } from '../engine/recorder.js';
import type { Counters } from '../telemetry/counters.js';
import { Admission } from './admission.js';
import { AlreadySettled } from './already-settled.js';
import type { Background } from './background.js';
import { Backpressure } from './backpressure.js';
import { ControlSync } from './control-sync.js';
import { HoldFlush } from './hold-flush.js';
import { Interventions } from './interventions.js';
import { behindLeftCalls } from './left-calls.js';
import { OffsetKeeper } from './offset-keeper.js';
import { Shutdown } from './shutdown.js';
import type { SessionView } from './view.js';

export interface SessionOptions extends ContextOptions {
  /** The claimed dead-letter table; null without one. */
  readonly claimed: ClaimedTable | null;
  /** The claimed event history. A replay records none. */
  readonly recording?: Recording | null;
  /** Null without a SQL store, and in a replay. */
  readonly checkpoint?: FirstCheckpoint | null;
  /** The pause and holds, read after the offset was claimed. A replay has none. */
  readonly controls?: Controls;
  /** A replay has none. */
  readonly background?: Background;
  /** Called when the session obeys a new hold of a replay, or has saved its progress under one. The replay waits for that report. */
  readonly onReplayHold?: (() => void) | undefined;
  /** Replaces the failure policy: an event that is out of retries ends the session with the returned error, or is skipped. */
  readonly failWith?: (strand: Strand, error: unknown) => Error | 'skip';
}

/**
 * One period of ownership, from a claimed offset until the log ends, the pipeline stops or a newer owner appears. This
 * class only connects the stages that an event passes, in one direction:
 *
 *     read ──► admit ──► dispatch ──► settle ──► commit ──► confirm
 *     └─ Admission ─┘    └─── Dispatcher ───┘    Committer   the stream
 */
export class Session implements SessionView {
  readonly stream: SourceStream;
  readonly executor: Executor;
  readonly counters: Counters;
  readonly backpressure: Backpressure;
  readonly admission: Admission;
  readonly dispatcher: Dispatcher;
  readonly committer: Committer;
  readonly halted: HaltedKeys;
  readonly deadLetters: DeadLetterQueue | null;
  readonly controls: ControlSync | null;
  readonly holdFlush: HoldFlush;
  readonly keeper: OffsetKeeper | null;
  readonly interventions: Interventions;
  readonly shutdown: Shutdown;
  readonly recorder: Recorder | null;
  readonly witnesses: SessionContext['witnesses'];
  /** Where both stores would resume. */
  confirmed: Position;
  readonly #checkpointer: Checkpointer | null;
  readonly #context: SessionContext;

  constructor({ claimed, recording, checkpoint, controls, failWith, ...options }: SessionOptions) {
    const { background, onReplayHold } = options;
    const rebuilt = recording?.rebuilt;
    const context = new SessionContext(
      { ...options, erased: recording?.erased, noteLate: recording?.noteLate },
      {
        dispatch: this.#dispatch,
        settled: this.#settled,
        failed: (error) => {
          this.shutdown.begin(error);
        },
        lost: (error) => {
          this.shutdown.lose(error);
        },
      },
    );
    this.#context = context;
    context.ids = recording?.ids;
    this.stream = context.stream;
    this.confirmed = context.stream.offset.watermark;
    this.executor = context.executor;
    this.counters = context.counters;
    this.witnesses = context.witnesses;
    this.witnesses.adopt(rebuilt?.witnesses);
    const recorder = recording?.recorderFor(context) ?? null;
    this.recorder = recorder;
    context.stories = recorder?.stories;
    // The controls are connected last, and are first read at a commit.
    const obeyed = (): Controls => this.controls?.current ?? NO_CONTROLS;
    this.#checkpointer = checkpoint
      ? new Checkpointer(context, checkpoint, recorder, obeyed, claimed?.renumbered)
      : null;
    const prerequisite = this.#checkpointer ?? recorder;
    this.committer = new Committer(context, () => this.admission.checkpoint(), this.#confirm, prerequisite);
    this.halted = new HaltedKeys(context);
    const { committer, halted, stream } = this;
    const earlier = new AlreadySettled(stream.offset, (a, b) => stream.compare(a, b));
    this.deadLetters =
      claimed &&
      new DeadLetterQueue(context, claimed, {
        committer,
        halted,
        settledAhead: earlier,
        backOff: (strand, dueAt) => {
          this.dispatcher.backOff(strand, dueAt);
        },
        isHeldForWork: (key) => this.controls?.isHeldForWork(key) === true,
      });
    this.backpressure = new Backpressure(context, committer, this.deadLetters);
    const { backpressure, deadLetters } = this;
    this.admission = new Admission(context, { backpressure, committer, deadLetters, recorder, earlier });
    const handle =
      deadLetters === null ? context.config.handle : refusingUndeliverable(deadLetters.crashes.handler());
    const exhausted: OnExhausted = (strand, error) => {
      const ending = failWith?.(strand, error);
      if (ending === 'skip') this.executor.failures.skip(strand);
      else if (ending !== undefined) {
        this.executor.failures.halt(strand);
        this.shutdown.begin(ending);
      } else if (this.deadLetters === null) this.halted.halt(strand, error);
      else this.deadLetters.exhausted(strand, error);
    };
    const guarded = rebuilt?.guard(handle as AnyHandler) ?? (handle as AnyHandler);
    this.dispatcher = new Dispatcher(
      context,
      behindLeftCalls(
        context.scope.eventsOf,
        (input, ctx) => context.ids?.prepare(input) ?? guarded(input, ctx),
      ),
      exhausted,
      deadLetters?.crashes.mayCall,
    );
    const parts = { backpressure, claimed, rebuilt, onReplayHold, confirmed: (): Position => this.confirmed };
    this.controls = controls === undefined ? null : new ControlSync(context, controls, parts);
    this.holdFlush = new HoldFlush(this, onReplayHold);
    this.keeper = options.replayOf === undefined ? new OffsetKeeper(context, this.committer) : null;
    this.interventions = new Interventions(context, this.deadLetters, this.controls);
    this.shutdown = new Shutdown(context, this, background);
  }

  /**
   * Reads and admits until the session ends, then drains. Rejects with the error that ended it.
   * @param environment required if the config has one
   * @param ids a replay's check, since it has no recording
   */
  run(environment?: HandlerEnvironment, ids?: IdCheck): Promise<void> {
    this.#context.scope.environment = environment;
    this.#context.ids ??= ids;
    return this.shutdown.after(() => {
      this.committer.start();
      this.deadLetters?.start();
      this.controls?.start();
      this.keeper?.start();
      return this.admission.read();
    });
  }

  /** Dispatch: admitted events go to the dead-letter table if their key is parked, and otherwise to the handler. */
  readonly #dispatch = (): void => {
    this.deadLetters?.followers.pump();
    this.dispatcher.pump();
  };

  /** Settle: the watermark may have moved, so there may be something to commit, and capacity to admit more. */
  readonly #settled = (): void => {
    // First, because it adds the event of a successful probe to what a commit saves.
    this.deadLetters?.settled();
    this.committer.hurry();
    this.interventions.settled();
    this.backpressure.settled();
  };

  /** Confirm: the server may release the log only up to where both stores would resume. */
  readonly #confirm = (saved: Position): void => {
    const watermark = this.#checkpointer?.watermark ?? saved;
    this.confirmed = watermark;
    this.stream.confirm(watermark);
    this.deadLetters?.saved(watermark);
    this.backpressure.recheck();
  };
}
