import {
  advise,
  readThrown,
  isUndeliverable,
  OwnershipLostError,
  PermanentError,
  strandline,
  type Position,
  type Strand,
  type Witness,
} from '@strandline/core';
import { stopWatchingWrites, succeeded } from '@strandline/core/mistakes';
import { pause } from '@strandline/core/timing';
import {
  errorFields,
  lossIn,
  failureFields,
  NOT_CALLED,
  PipelineError,
  problemOf,
  refusingUndeliverable,
  reportsLostEffects,
  Session,
  succeededIn,
  type AnyHandler,
} from '@strandline/delivery';
import type { LogDoubts } from '../../coverage/log-doubts.js';
import { replayCheck } from '../../reuse/in-replay.js';
import type { HandledKeys } from './handled-keys.js';
import { HandlerWarnings } from './handler-warnings.js';
import type { Handover } from '../handover/handover.js';
import { forgetOffset, type OpenReplayRequest } from '../reading/open-replay.js';
import { releaseOf } from '../report/advice.js';
import { OperatorHolds } from '../holds/operator-holds.js';
import { obeysHolds } from '../request/options.js';
import { clearsKeys } from '../request/plan-terms.js';
import { savedRange, storedMode } from '../request/range.js';
import { hiddenInboxError } from '../request/refusals.js';
import type { ReplayStream } from '../reading/replay-stream.js';
import type { ReplayWork } from '../report/replay.js';
import { SkippedLive } from '../handover/skipped-live.js';
import type { Tally } from '../report/tally.js';

interface HandlerWorkOptions extends OpenReplayRequest {
  readonly stream: ReplayStream;
  readonly tally: Tally;
  readonly doubts?: LogDoubts;
  readonly handover: Handover | null;
  readonly handledKeys?: HandledKeys | null;
  readonly witnesses?: {
    readonly inherited: readonly Witness[];
    save(own: readonly Witness[]): Promise<void>;
  } | null;
  /** For a replay of several keys, in which one key can fail while the others finish. */
  readonly group?: {
    guard(handle: AnyHandler): AnyHandler;
    /** `guard` must drop the key's further events. */
    failed(key: string, error: Error): void;
  };
}

/**
 * Runs a replay as an ordinary session: ordered per key, in parallel, with retries and commits. It parks nothing,
 * because the dead letters belong to the live pipeline. The first event that fails permanently stops it, unless the
 * live pipeline skipped that event too.
 */
export class HandlerWork implements ReplayWork {
  readonly #options: HandlerWorkOptions;
  readonly #session: Session;
  readonly #skippedLive: SkippedLive;
  readonly #warnings: HandlerWarnings;
  readonly #holds: OperatorHolds | null;

  constructor(options: HandlerWorkOptions) {
    this.#options = options;
    const { config, request, stream, log, shared, group, handover } = options;
    const { run } = savedRange(stream.offset, request.name);
    const rebuilds = request.isLive && clearsKeys(request) ? config.name : null;
    const ofRebuild = request.mode === 'rebuild' &&
      request.former !== 'lenient' && { isRebuild: true as const };
    this.#skippedLive = new SkippedLive(config, log);
    this.#warnings = new HandlerWarnings(options, stream, options.tally);
    const counted = handover?.guard(this.#counted()) ?? this.#counted();
    const handle = group?.guard(counted) ?? counted;
    const watched = this.#skippedLive.watch(refusingUndeliverable(config.filter?.guard(handle) ?? handle));
    this.#session = new Session({
      config: {
        ...config,
        name: request.name,
        handle: handover?.watch(watched) ?? watched,
        replayRun: run === undefined ? null : { id: run, rebuilds, ...ofRebuild },
        replayNotes: this.#warnings,
        usesLiveRecords: request.isLive && storedMode(request) === 'replay',
        deadLetters: undefined,
        onFailure: 'halt',
        overflow: 'pause',
        // The stream decides whether to stop at an undeliverable event. If it yields one, that event fails like any
        // other.
        onUndeliverable: 'park',
      },
      stream,
      claimed: null,
      log,
      shared,
      replayOf: config.name,
      userHandler: request.userHandler,
      expectsFailure: (event) => this.#skippedLive.has(event) || handover?.isParked(event) === true,
      failWith: (strand, error) => {
        if (this.#warnings.hasMetHiddenInbox) return hiddenInboxError(request, config, options.tally.events);
        const { event } = strand.head;
        const isSkipped = this.#skippedLive.has(event) && handover?.mustLeave(event) !== true;
        if (isSkipped || (request.allowIncomplete && isUndeliverable(event))) {
          if (isSkipped) handover?.passOver(event);
          return this.#passOver(strand, error);
        }
        if (handover?.leave(event, run) === true) return 'skip';
        if (group === undefined) return this.#failed(strand, error);
        group.failed(strand.key, this.#failed(strand, error));
        return 'skip';
      },
    });
    this.#session.witnesses.adopt(options.witnesses?.inherited);
    this.#holds = obeysHolds(request) ? new OperatorHolds(config, this.#session, log) : null;
  }

  async run(): Promise<void> {
    try {
      const { environment } = this.#options.config;
      const identity = environment && (await environment.identity());
      const ids = await replayCheck(this.#options.config, this.#options.stream, this.#options);
      await this.#markStarted();
      await this.#holds?.start();
      await this.#session.run(identity, ids);
      await this.#options.witnesses?.save(this.#session.witnesses.own);
    } catch (error) {
      if (!(error instanceof OwnershipLostError)) throw error;
      throw reportsLostEffects(error) ? this.#effectsLost(error) : this.#taken(error);
    } finally {
      this.#holds?.stop();
      stopWatchingWrites(this.#warnings);
      await this.#warnings.settled();
      await this.#skippedLive.close();
    }
  }

  forget(): Promise<void> {
    return forgetOffset(this.#options, this.#options.stream.offset.epoch);
  }

  stop(): void {
    this.#holds?.stop();
    this.#session.shutdown.stop();
  }

  get isDone(): boolean {
    return this.#options.stream.isDone;
  }

  get isSaved(): boolean {
    const { committer, executor } = this.#session;
    return committer.available && committer.savedSettled === executor.progress.settled;
  }

  /** Whether all events of the key are settled. */
  hasFinished(key: string): boolean {
    return this.#options.stream.isAdmitted && !this.#session.executor.strands.has(key);
  }

  get position(): Position {
    return this.#session.executor.progress.watermark;
  }

  get heldKeys(): number {
    return this.#session.executor.counts().held;
  }

  get insideHandler(): boolean {
    return this.#session.dispatcher.calling;
  }

  /**
   * Saves the offset before the first event, so that `onReplayStart` does not run again after a crash. If it did, it
   * would clear the effects of the first events, and the inbox, which has recorded them for this run, would not apply
   * them again.
   */
  async #markStarted(): Promise<void> {
    const { committer, backpressure } = this.#session;
    while (committer.savedRevision === 0 && !backpressure.isStopped()) {
      await committer.rewrite();
      if (!committer.available) await pause(this.#options.config.commitInterval);
    }
  }

  #counted(): AnyHandler {
    const { request, tally, handledKeys } = this.#options;
    const handle = request.handle as AnyHandler;
    return async (input, ctx) => {
      if (ctx.attempt > 1) tally.retries += 1;
      // A wrapper may pass on only a part of a batch.
      const given = 'key' in input ? null : new Set(input);
      this.#failIfRefused();
      const result = await succeeded(() => handle(input, ctx), ctx, { input, endsCall: true }).finally(
        this.#failIfRefused,
      );
      if (result === NOT_CALLED) return NOT_CALLED;
      for (const event of succeededIn(input, ctx)) {
        if (given?.has(event) === false) continue;
        tally.add(event);
        handledKeys?.add(event);
      }
      return undefined;
    };
  }

  /** The function around an inbox may have swallowed its refusal, or made a transient error of it. */
  readonly #failIfRefused = (): void => {
    if (this.#warnings.hasMetHiddenInbox) throw new PermanentError('An inbox has refused the replay.');
  };

  #passOver(strand: Strand, error: unknown): 'skip' {
    this.#options.tally.passedOver += 1;
    this.#options.log.warn(
      { ...failureFields(strand, error), id: strand.head.event.id },
      isUndeliverable(strand.head.event)
        ? 'the replay passes over an undeliverable event'
        : 'an event that was skipped live has failed again; the replay passes over it',
    );
    return 'skip';
  }

  #failed({ key, attempt, head }: Strand, cause: unknown): Error {
    const { position, id } = head.event;
    const resumes = `It resumes at this ${this.#options.group === undefined ? 'event' : 'key'}.`;
    if (isUndeliverable(head.event)) {
      return new PipelineError(
        'REPLAY_FAILED',
        `The replay has reached an undeliverable event. ${problemOf(head.event.undeliverable(''))}`,
        `Correct its row or the mapping, or skip its dead letter, and start the same replay again. ${resumes} To pass over all such events, add --allow-incomplete.`,
        { key, position },
      );
    }
    this.#options.log.error(
      { key, position, attempt, err: errorFields(cause) },
      'handler failed permanently; stopping the replay',
    );
    return new PipelineError(
      'REPLAY_FAILED',
      `The handler failed permanently for event ${id}, after ${String(attempt)} ` +
        `${attempt === 1 ? 'call' : 'calls'}: ${describe(cause)}.`,
      `${remedyFor(cause)} and start the same replay again. ${resumes}`,
      { cause, key, position },
    );
  }

  #effectsLost(cause: OwnershipLostError): Error {
    const { request, witnesses } = this.#options;
    // A restart would miss an inherited witness again.
    if (witnesses?.inherited.length && lossIn(cause) !== undefined)
      return new PipelineError(
        'REPLAY_EFFECTS_LOST',
        `The database of the inbox has lost effects, perhaps of other keys than those of the rebuild ${request.name}.`,
        advise`Run ${releaseOf(request.name)}, and then ${strandline('rebuild')}, which rebuilds all keys.`,
        { cause },
      );
    return new PipelineError(
      'REPLAY_EFFECTS_LOST',
      `The database of the inbox failed over or restarted during the replay ${request.name}, and may have lost effects that the replay had applied.`,
      'Start it from the beginning with restart (--restart). Resuming it might not apply them again.',
      { cause },
    );
  }

  #taken(cause: OwnershipLostError): Error {
    return new PipelineError(
      'REPLAY_TAKEN',
      `Another process has taken over the replay ${this.#options.request.name}.`,
      'No event is lost. Follow the replay in that process.',
      { cause },
    );
  }
}

/**
 * Describes a handler's error by its name alone, because its message may contain a payload. The log has the message.
 * The errors of webhooks and relays contain no payload, and are quoted.
 */
function describe(error: unknown): string {
  const { isError, name, code, message } = readThrown(error);
  if (!isError) return `the thrown value is not an Error (${typeof error})`;
  const { remedy } = error as { readonly remedy?: unknown };
  if (/^(WEBHOOK|BROKER|RELAY)_/.test(code ?? '') && typeof remedy === 'string')
    return `${String(code)}: ${message.replace(remedy, '').replace(/[. ]+$/, '')}`;
  return code?.startsWith('HANDLER_') === true ? `${name} (${code})` : name;
}

/**
 * The start of the remedy. `HANDLER_FOLLOW_UP` occurs only in a replay, so no dead letter shows its remedy, and it is
 * spelled out here.
 */
function remedyFor(cause: unknown): string {
  return readThrown(cause).code === 'HANDLER_FOLLOW_UP'
    ? 'It would have written a follow-up event a second time. Put the call under if (!ctx.replay),'
    : 'Fix the cause';
}
