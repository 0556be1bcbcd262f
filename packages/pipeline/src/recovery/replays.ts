import type { Logger } from '@strandline/core';
import { unlessAborted } from '@strandline/core/timing';
import type { PipelineConfig } from '../config/config.js';
import { openHandlers, type AnyHandler } from '../delivery/engine/handlers.js';
import { PipelineError, unlessStopped } from '../support/errors.js';
import { Tasks } from '../support/promises.js';
import { openKeyReplay } from './key-replay/open-key-replay.js';
import { checkStillHeld, runHeld } from './replay/held-work.js';
import type { LivePipeline } from './replay/hold-store.js';
import { LiveHold } from './replay/live-hold.js';
import type { OpenedWork, OpenWork } from './replay/open-work.js';
import {
  parseRebuildOptions,
  parseReplayOptions,
  type RebuildOptions,
  type ReplayOptions,
  type ReplayRequest,
} from './replay/options.js';
import { ReplayRecovery } from './replay/recovery.js';
import { previewOf, RunningReplay, shareOf, type Replay, type ReplayPreview } from './replay/replay.js';
import { callStartHook } from './replay/start-hook.js';
import { Tally } from './replay/tally.js';
import { resolveTarget } from './replay/targets.js';

/** The least time, in milliseconds, that a replay waits for live handlers to end. */
const SHORTEST_WAIT = 30_000;

/**
 * The replays of one pipeline in this process. A name runs only once at a time, and all replays stop with the pipeline.
 */
export class Replays {
  readonly #config: PipelineConfig;
  readonly #log: Logger;
  readonly #openWork: OpenWork;
  readonly #live: LivePipeline;
  readonly #recovery: ReplayRecovery;
  /** Whether the pipeline runs in this process, as opposed to being defined for a command. */
  #isStarted = false;
  readonly #closing = new AbortController();
  /** By name; null while it opens. */
  readonly #running = new Map<string, RunningReplay | null>();
  /** `close` waits for these. */
  readonly #tasks = new Tasks();

  constructor(config: PipelineConfig, log: Logger, openWork: OpenWork, live: LivePipeline) {
    this.#config = config;
    this.#log = log;
    this.#openWork = openWork;
    this.#live = live;
    const resume = async (options: ReplayOptions, several: boolean): Promise<void> => {
      const request = { ...parseReplayOptions(options, config), ...(several && { keys: 'stored' as const }) };
      // The replay logs its own failure.
      (await this.#start(request, true)).finished.then(
        ({ incompleteKeys = [] }) => {
          for (const { key, reason } of incompleteKeys)
            log.warn({ replay: request.name, key, reason }, 'The history of this key is incomplete.');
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
    return this.#start(parseReplayOptions(options, this.#config), false);
  }

  async rebuild(options: RebuildOptions): Promise<Replay> {
    return this.#start(parseRebuildOptions(options, this.#config), false);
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
    this.#running.set(name, null);
    const opening = this.#open(request, isRecovery);
    this.#tasks.add(opening.catch(() => undefined));
    try {
      const replay = await opening;
      this.#running.set(name, replay);
      const ended = replay.finished.then(
        () => this.#running.delete(name),
        () => this.#running.delete(name),
      );
      this.#tasks.add(ended);
      // `close` may have been called while the replay was opening.
      if (this.#isClosing()) void replay.stop();
      return replay;
    } catch (error) {
      this.#running.delete(name);
      throw this.#isClosing() ? this.#closed() : error;
    }
  }

  /** Opens the range as a dry run does, and reads no event. */
  async preview(options: ReplayOptions): Promise<ReplayPreview> {
    const request = { ...parseReplayOptions(options, this.#config), dryRun: true, allowIncomplete: true };
    if (this.#isClosing()) throw this.#closed();
    const log = this.#log.child({ replay: request.name });
    if (request.keys !== undefined) {
      const { complete, omissions, tableOrder, hasHistory } = await (
        await this.#start(request, false)
      ).finished;
      return { complete, omissions, tableOrder, hasHistory };
    }
    const closed = this.#openWork({ config: this.#config, request, signal: this.#closing.signal, log }).then(
      async (opened) => {
        await opened.reader.close();
        return previewOf(opened, this.#config);
      },
    );
    this.#tasks.add(closed.catch(() => undefined));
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

  async #open(request: ReplayRequest, isRecovery: boolean): Promise<RunningReplay> {
    const log = this.#log.child({ replay: request.name });
    if (!request.dryRun) {
      await this.#live.checkIdentity();
      await openHandlers(this.#config, this.#log, this.#closing.signal);
    }
    // After a deployment the next owner should finish the replay, but not after Ctrl-C.
    const isDeployment = (): boolean => this.#isStarted && this.#isClosing();
    const holdOf = request.isLive && !request.dryRun ? this.#holdsFor(request, isRecovery, log) : null;
    const { signal } = this.#closing;
    if (request.keys !== undefined) {
      const parts = { config: this.#config, live: this.#live, request, holdOf, isDeployment, signal, log };
      return new RunningReplay(await openKeyReplay(parts));
    }
    const hold = holdOf?.([await this.#keyToHold(request, log)], signal) ?? null;
    let opened: OpenedWork | undefined;
    try {
      // First, so that the replay's end is not before a live event that was handled.
      await hold?.place();
      const handle = hold?.guard(request.handle as AnyHandler) ?? request.handle;
      opened = await this.#openWork({
        config: this.#config,
        request: { ...request, handle },
        signal,
        log,
      });
      if (hold?.isNew === true && !opened.isNew) await checkStillHeld(this.#live, request.name, log);
      await hold?.own();
      await this.#callStartHook(request, opened, hold, log);
    } catch (error) {
      await opened?.reader.close();
      await hold?.withdraw(isDeployment());
      throw error;
    }
    const tally = new Tally();
    const { reader, range, start } = opened;
    log.info({ from: start, to: range.until, dryRun: request.dryRun }, 'replaying');
    const preview = previewOf(opened, this.#config);
    if (!preview.complete)
      log.info({ omissions: preview.omissions }, 'the range of the replay is incomplete');
    const work = opened.work(tally);
    const run = (stopping: AbortSignal): Promise<void> =>
      hold === null ? work.run() : runHeld(work, hold, { stopping, isDeployment, log });
    const progress = (): number | null => shareOf(reader, range, work.position);
    return new RunningReplay({ request, preview, range, progress, work, run, tally, log });
  }

  #holdsFor(
    request: ReplayRequest,
    isRecovery: boolean,
    log: Logger,
  ): (keys: readonly (string | undefined)[], signal: AbortSignal) => LiveHold {
    const timeout = Math.max(SHORTEST_WAIT, this.#config.drainTimeout);
    return (keys, signal) =>
      new LiveHold({ live: this.#live, request, keys, automatic: !isRecovery, timeout, signal, log });
  }

  /** Undefined for all keys. */
  async #keyToHold({ from, to, filter }: ReplayRequest, log: Logger): Promise<string | undefined> {
    // A mistyped bookmark is refused before live events wait.
    for (const target of [from, to])
      if (typeof target !== 'string') await resolveTarget(target, this.#config);
    if (to !== 'now' || filter.type !== undefined)
      log.warn(
        {},
        'This replay leaves out events that the live handler may have handled, so older state can win.',
      );
    return (await this.#live.mayStoreKeys()) ? filter.key : undefined;
  }

  /** Calls `onReplayStart` before the first event of a new replay. */
  async #callStartHook(
    request: ReplayRequest,
    { range, isNew, omissions }: OpenedWork,
    hold: LiveHold | null,
    log: Logger,
  ): Promise<void> {
    const { signal } = this.#closing;
    if (this.#config.onReplayStart === undefined || request.dryRun || !isNew) return;
    await hold?.quiet();
    const call = { from: range.after, to: range.until, complete: omissions.length === 0, signal, log };
    await callStartHook(this.#config, request, call, (hook) => unlessAborted(hook, signal));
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
