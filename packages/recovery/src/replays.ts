import { databaseOf, makePasteable, warning, type Logger } from '@strandline/core';
import {
  inOperation,
  openHandlers,
  PipelineError,
  Tasks,
  unlessStopped,
  type PipelineConfig,
} from '@strandline/delivery';
import { openKeyUnits } from './key-replay/open-key-units.js';
import { asFormerRun, unlessVoid } from './replay/former-runs.js';
import { apartFrom, type ReplayHost } from './replay/holds/hold-store.js';
import { noteOf, type HoldNote } from './replay/request/hold-note.js';
import { LiveHold } from './replay/holds/live-hold.js';
import { ReplayWitnesses } from './replay/inbox/replay-witnesses.js';
import { refuseForeignInbox } from './replay/inbox/foreign-inbox.js';
import { InboxReplay } from './replay/inbox/inbox-replay.js';
import { LogDoubts } from './coverage/log-doubts.js';
import { HandledKeys } from './replay/work/handled-keys.js';
import type { OpenWork } from './replay/work/open-work.js';
import {
  asRebuild,
  isPartial,
  parseRebuildOptions,
  parseReplayOptions,
  takesHolds,
  type LogTarget,
  type RebuildOptions,
  type ReplayOptions,
  type ReplayRequest,
} from './replay/request/options.js';
import { termsOf, underPlan } from './replay/request/plan-terms.js';
import { refuseRepeats, refuseUncleared } from './replay/request/refusals.js';
import { targetOf } from './replay/request/targets.js';
import { withPlannedRows } from './replay/reading/planned-rows.js';
import { ReplayRecovery } from './replay/recovery.js';
import { previewOf, type Replay, type ReplayPreview } from './replay/report/replay.js';
import { RunningReplay } from './replay/running-replay.js';
import { openSingleUnit } from './replay/single-unit.js';
import { logWarning, olderStateWarnings } from './replay/report/replay-warning.js';
import { notesOf } from './replay/work/start-hook.js';
import { Tally } from './replay/report/tally.js';
import { holdsOf, unfinishedError, unfinishedRange } from './replay/reading/unfinished.js';
import type { OpenedUnits, UnitsRequest } from './replay/unit-loop.js';

/** The least time, in milliseconds, that a replay waits for live handlers to end. */
const SHORTEST_WAIT = 30_000;

/**
 * The replays of one pipeline in this process. A name runs only once at a time, and all replays stop with the pipeline.
 */
export class Replays {
  readonly #config: PipelineConfig;
  readonly #log: Logger;
  readonly #openWork: OpenWork;
  readonly #live: ReplayHost;
  readonly #recovery: ReplayRecovery;
  /** Whether the pipeline runs in this process, as opposed to being defined for a command. */
  #isStarted = false;
  readonly #closing = new AbortController();
  /** By name; null while it opens. A dry run takes no name. */
  readonly #running = new Map<string | symbol, RunningReplay | null>();
  /** `close` waits for these. */
  readonly #tasks = new Tasks();

  constructor(config: PipelineConfig, log: Logger, openWork: OpenWork, live: ReplayHost) {
    this.#config = config;
    this.#log = log;
    this.#openWork = openWork;
    this.#live = live;
    const resume = async (options: ReplayOptions, note: HoldNote): Promise<void> => {
      if (this.#mustLoad()) await this.#load();
      const request = resumed(parseReplayOptions(options, config), config, note);
      // The replay logs its own failure.
      (await this.#start(request, true)).finished.then(
        ({ incompleteKeys = [] }) => {
          for (const { key, reason } of incompleteKeys)
            log.warn(
              {
                replay: request.name,
                key,
                reason,
                ...warning('REPLAY_INCOMPLETE', 'Correct what the reason names, and rebuild the key.'),
              },
              'The history of this key is incomplete.',
            );
        },
        () => undefined,
      );
    };
    this.#recovery = new ReplayRecovery(live, resume, log);
  }

  /** From now on, whenever this process owns the pipeline, it finishes replays whose process has disappeared. */
  recover(): void {
    this.#isStarted = true;
    this.#recovery.start();
  }

  async start(options: ReplayOptions): Promise<Replay> {
    if (this.#mustLoad()) await this.#load();
    return this.#start(parseReplayOptions(options, this.#config), false);
  }

  async rebuild(options: RebuildOptions): Promise<Replay> {
    if (this.#mustLoad()) await this.#load();
    const request = parseRebuildOptions(options, this.#config);
    refuseUncleared(request, this.#config);
    return this.#start(request, false);
  }

  /**
   * Whether the user's code must be loaded first. The meaning of the options depends on its `onReplayStart` hook and
   * its named handlers, so a dry run needs it too.
   */
  #mustLoad(): boolean {
    return this.#config.code.current === null && !this.#isClosing();
  }

  #load(): Promise<void> {
    return this.#config.code.load({
      pipeline: this.#config.name,
      signal: this.#closing.signal,
      log: this.#log,
    });
  }

  async #start(request: ReplayRequest, isRecovery: boolean): Promise<Replay> {
    const { name } = request;
    if (this.#isClosing()) throw this.#closed();
    if (this.#running.has(name)) {
      throw new PipelineError(
        'REPLAY_TAKEN',
        `A replay named ${name} is already running in this process.`,
        'Wait for it, stop it, or give this replay another name with as (--as).',
      );
    }
    const slot = request.dryRun ? Symbol(name) : name;
    this.#running.set(slot, null);
    const ended = new AbortController();
    const forget = (): void => {
      ended.abort();
      this.#running.delete(slot);
    };
    const opening = this.#open(request, isRecovery, ended.signal);
    this.#tasks.add(opening.catch(() => undefined));
    try {
      const replay = await opening;
      this.#running.set(slot, replay);
      this.#tasks.add(replay.finished.then(forget, forget));
      // `close` may have been called while the replay was opening.
      if (this.#isClosing()) void replay.stop();
      return replay;
    } catch (error) {
      forget();
      makePasteable(error, this.#config.name);
      throw this.#isClosing() ? this.#closed() : error;
    }
  }

  /** Opens the range as a dry run does. It reads the events only for several keys, and for an inbox. */
  async preview(options: ReplayOptions): Promise<ReplayPreview> {
    if (this.#mustLoad()) await this.#load();
    const asked = parseReplayOptions(options, this.#config);
    const request = { ...asked, dryRun: true, allowIncomplete: true };
    if (this.#isClosing()) throw this.#closed();
    // With the caller's own options, so that the refusal does not advise `--allow-incomplete`.
    if (!isPartial(asked)) refuseRepeats(asked, this.#config, false);
    const log = this.#log.child({ replay: request.name });
    const inbox = await this.#inboxOf(request, log);
    const risks = olderStateWarnings(request, inbox?.coverage === 'all');
    if (request.keys !== undefined || inbox !== null) {
      const summary = await (await this.#start(request, false)).finished;
      return {
        ...previewOf(summary, this.#config, risks),
        complete: summary.complete,
        ...(summary.inbox && { inbox: summary.inbox }),
      };
    }
    const [ended, doubts] = [new AbortController(), await this.#doubtsOf(request, log)];
    const config = this.#configFor(request, log, ended.signal, doubts);
    const closed = this.#openWork({ config, request, signal: this.#closing.signal, log }).then(
      async (opened) => {
        await opened.reader.close();
        const omissions = [...opened.omissions, ...(await doubts.load()).map(({ problem }) => problem)];
        return previewOf({ ...opened, omissions }, this.#config, risks);
      },
    );
    const end = (): void => {
      ended.abort();
    };
    this.#tasks.add(closed.then(end, end));
    return unlessStopped({ name: this.#config.name, signal: this.#closing.signal }, () => closed);
  }

  /** Whether the caller is a replay's handler, before its first await. */
  get insideHandler(): boolean {
    return [...this.#running.values()].some((replay) => replay?.insideHandler === true);
  }

  /** Refuses new replays and interrupts the running ones. Resolves when all have ended. */
  async close(): Promise<void> {
    // Running replays are stopped first, so that they do not report the abort of their readers as a failure.
    for (const replay of this.#running.values()) void replay?.stop();
    this.#closing.abort();
    this.#recovery.close();
    await this.#tasks.idle();
  }

  async #open(asked: ReplayRequest, isRecovery: boolean, ended: AbortSignal): Promise<RunningReplay> {
    const log = this.#log.child({ replay: asked.name });
    await this.#live.checkIdentity(asked.dryRun);
    const unfinished = await unfinishedRange(this.#config, asked.name, { signal: this.#closing.signal, log });
    const isFormer = !isRecovery && !asked.restart && unfinished !== null && unfinished.mode === undefined;
    const continued = isFormer ? await this.#continuingFormer(asked) : asked;
    const meant = await unlessVoid(continued, this.#config, unfinished);
    const inbox = await this.#inboxOf(meant, log);
    const terms = await termsOf(meant, this.#config, unfinished !== null);
    const request = underPlan(meant, terms);
    if (!request.dryRun) await openHandlers(this.#config, this.#log, this.#closing.signal);
    await refuseForeignInbox(this.#config, request);
    const doubts = await this.#doubtsOf(request, log);
    const replay = {
      doubts,
      config: this.#configFor(request, log, ended, doubts),
      live: this.#live,
      openWork: this.#openWork,
      request,
      log,
      tally: new Tally(),
      terms,
      handledKeys: HandledKeys.of(this.#config, request),
      inbox,
      witnesses: await ReplayWitnesses.begin({
        config: this.#config,
        request,
        signal: this.#closing.signal,
        log,
      }),
      signal: this.#closing.signal,
      holdOf: this.#holdsFor(request, isRecovery, log),
      isDeployment: (): boolean => this.#isStarted && this.#isClosing(),
    };
    let opened: OpenedUnits;
    try {
      if (!request.dryRun) await inbox?.suspendExpiry();
      opened = await (request.keys === undefined ? openSingleUnit(replay) : openKeyUnits(replay));
    } catch (error) {
      await inbox?.end(unfinished !== null);
      throw error;
    }
    await doubts.load();
    const risks = olderStateWarnings(request, inbox?.coverage === 'all');
    if (!request.dryRun) for (const risk of risks) logWarning(log, risk);
    const preview = previewOf(opened, this.#config, [...risks, ...notesOf(request, this.#config)]);
    if (!preview.complete)
      log.info({ omissions: preview.omissions }, 'the range of the replay is incomplete');
    return new RunningReplay(replay, opened, preview);
  }

  /** Throws as `refuseRepeats` does, which depends on the answer. */
  async #inboxOf(request: ReplayRequest, log: Logger): Promise<InboxReplay | null> {
    const inbox = await InboxReplay.of({ config: this.#config, request, signal: this.#closing.signal, log });
    refuseRepeats(request, this.#config, inbox?.coverage === 'all');
    return inbox;
  }

  /** For a request that meets a run of a release up to 0.7.0. If their options differ, it is refused later. */
  async #continuingFormer(request: ReplayRequest): Promise<ReplayRequest> {
    const [hold] = await holdsOf(this.#config, request.name);
    const note = hold === undefined ? null : noteOf(hold.entry);
    if (request.mode === 'replay') return asFormerRun(request, this.#config, note);
    if (note === null || note.strict) return request;
    // The same options could also begin a run that was no rebuild.
    throw await unfinishedError(this.#config, request, await this.#config.offsets.load(request.name));
  }

  /** The readers add further doubts. */
  async #doubtsOf({ from }: ReplayRequest, log: Logger): Promise<LogDoubts> {
    const doubts = new LogDoubts(this.#config);
    const problem = typeof from === 'string' ? undefined : await this.#timeWarningAt(from, log);
    if (problem !== undefined) doubts.note({ name: 'commit times', problem, remedy: '' });
    return doubts;
  }

  async #timeWarningAt(from: LogTarget, log: Logger): Promise<string | undefined> {
    const { name: pipeline, source, offsets } = this.#config;
    const bookmark = 'bookmark' in from ? await offsets.bookmarks.get(pipeline, from.bookmark) : null;
    if (bookmark !== null) return targetOf(bookmark).timeWarning;
    if (!('time' in from) || databaseOf(source) === undefined) return undefined;
    return (await source.inspect({ pipeline, signal: this.#closing.signal, log })).timeWarning;
  }

  #configFor({ isLive }: ReplayRequest, log: Logger, ended: AbortSignal, doubts: LogDoubts): PipelineConfig {
    const config = inOperation(this.#config, () => ended, doubts.note);
    const opening = { pipeline: this.#config.name, signal: this.#closing.signal, log };
    return isLive ? withPlannedRows(config, opening) : config;
  }

  /** Returns the function that creates the replay's holds, or null if it needs none. */
  #holdsFor(request: ReplayRequest, isRecovery: boolean, log: Logger): UnitsRequest['holdOf'] {
    const { isLive, dryRun } = request;
    if (dryRun || !takesHolds(request)) return null;
    const live = isLive ? this.#live : apartFrom(this.#live);
    const timeout = Math.max(SHORTEST_WAIT, this.#config.drainTimeout);
    const options = { live, request, automatic: !isRecovery, timeout, log };
    return (keys, signal) => new LiveHold({ ...options, keys, signal });
  }

  #isClosing(): boolean {
    return this.#closing.signal.aborted;
  }

  #closed(): PipelineError {
    return new PipelineError(
      'PIPELINE_STATE',
      `The pipeline ${this.#config.name} was stopped in this process, so it cannot replay.`,
      'Call definePipeline() again. An interrupted replay resumes where it stopped.',
    );
  }
}

/** The request with which the owner finishes the run that has left this note in its hold. */
function resumed(options: ReplayRequest, config: PipelineConfig, note: HoldNote): ReplayRequest {
  const request = note.several ? { ...options, keys: 'stored' as const } : options;
  // This process may have started before the config got `clearsOnRebuild`.
  if (note.remote) return { ...request, mode: 'rebuild', isClearedRemotely: true };
  if (note.mode === undefined) return asFormerRun(request, config, note);
  if (note.mode === 'replay') return request;
  const rebuild = asRebuild(request, config);
  refuseUncleared(rebuild, config);
  return rebuild;
}
