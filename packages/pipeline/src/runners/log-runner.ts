import { OwnershipLostError, StrandlineError, type OffsetStore, type SourceStream } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { ControlMemory } from '../delivery/checkpoint/control-memory.js';
import { OffsetClaim } from '../delivery/checkpoint/offset-claim.js';
import { checkpointsOf } from '../delivery/checkpoint/progress.js';
import { resetForSnapshot } from '../delivery/checkpoint/volatile-offsets.js';
import { storedAs } from '../config/config.js';
import { openHandlers } from '../delivery/engine/handlers.js';
import type { SharedLimits } from '../delivery/engine/session-context.js';
import { Pruning } from '../recovery/prune/pruning.js';
import { startBaseline, type Baseline } from '../recovery/repair/baseline.js';
import { openStream } from '../recovery/repair/open-stream.js';
import { planFirstStart, warnOfSecondBuild } from '../recovery/start-from/first-start.js';
import { StartProgress } from '../recovery/start-from/start-progress.js';
import { listsOf } from '../delivery/history/notes.js';
import { Session } from '../delivery/session/session.js';
import type { InstanceDetails } from '../status/instance-details.js';
import { Observer } from '../status/observer.js';
import { statusOf, type RunnerStatus } from '../status/status.js';
import { errorFields } from '../support/error-fields.js';
import { emit } from '../telemetry/channels.js';
import { Counters, type Totals } from '../telemetry/counters.js';
import { GapHandling } from './gap-handling.js';
import type { GapPolicy } from '../recovery/repair/gap-policy.js';
import type { Lifecycle } from './lifecycle.js';
import { claimStore, type Ownership } from './ownership.js';
import { Restarts } from './restarts.js';
import { StoreServers } from './store-servers.js';
import type { Runner, RunnerOptions } from './runner.js';

/** Milliseconds. */
const MAX_REOPEN_DELAY = 10_000;

interface LogRunnerOptions extends RunnerOptions {
  /** For a partition: the pipeline's lifecycle, and the limits shared with the other partitions. */
  readonly parent?: Lifecycle;
  readonly shared?: SharedLimits;
  /** Delivers the rows of an unfinished repair, and nothing from the log. */
  readonly repairOnly?: boolean;
  readonly gaps?: GapPolicy;
}

/** Runs one log, or one partition: waits for ownership, runs a session, and starts over when ownership is lost. */
export class LogRunner implements Runner {
  readonly offsets: OffsetStore;
  readonly #options: LogRunnerOptions;
  readonly #counters = new Counters();
  readonly #observer = new Observer();
  readonly #restarts = new Restarts();
  readonly #controls: ControlMemory;
  readonly #gaps: GapHandling;
  readonly #storeServers: StoreServers;
  /** Only with `startFrom`. */
  readonly #start: StartProgress | undefined;
  /** The current session and its pruner or, unless `#owned`, the last ones. */
  #session: Session | null = null;
  #pruning: Pruning | null = null;
  #baseline: Baseline | null = null;
  #owned = false;
  /** The error code of the last attempt to open, while it is being retried. */
  #notOpened: string | null = null;

  constructor(options: LogRunnerOptions) {
    this.#options = options;
    this.offsets = options.config.offsets;
    this.#storeServers = new StoreServers(checkpointsOf(options.config));
    this.#gaps = new GapHandling(options.gaps, this.#counters);
    this.#controls = new ControlMemory(this.offsets.controls, options.config.name, options.log);
    const lists = options.config.startFrom && listsOf(options.config);
    this.#start = lists && new StartProgress(options.config, lists, options.log);
  }

  async run(): Promise<void> {
    const { config, log, lifecycle, parent } = this.#options;
    if (parent === undefined) await openHandlers(config, log, lifecycle.signal);
    try {
      while (!lifecycle.signal.aborted) {
        const ownership = await this.#acquireWithRetries();
        this.#restarts.began();
        if (ownership !== null) await this.#runSession(ownership);
        const delay = this.#restarts.ended();
        if (delay > 0) await pause(delay, lifecycle.signal);
      }
    } catch (error) {
      await this.#gaps.explain(error, this.#session);
      throw error;
    } finally {
      await this.#gaps.idle();
    }
  }

  /** Resolves when no handler runs. `run` gives up on handlers that outlast the drain. */
  async idle(): Promise<void> {
    await this.#session?.shutdown.idle();
  }

  get epoch(): number | null {
    return this.#session?.stream.offset.epoch ?? null;
  }

  sessions(): readonly Session[] {
    return this.#owned && this.#session !== null ? [this.#session] : [];
  }

  storedNames(): Promise<readonly string[]> {
    return Promise.resolve([storedAs(this.#options.config)]);
  }

  status(): RunnerStatus {
    const { config, lifecycle } = this.#options;
    const prune = this.#pruning?.status ?? null;
    const own = {
      state: lifecycle.state,
      owned: this.#owned,
      notOpened: this.#notOpened,
      prune,
      ...this.#gaps.status(),
      ...this.#startStatus(),
    };
    return statusOf(config, own, this.#session);
  }

  details(): InstanceDetails {
    const [session = null] = this.sessions();
    const details = this.#observer.snapshot(session, this.#options.lifecycle.failure, this.#pruning?.status);
    const [notOpened, restarts] = [this.#notOpened, this.#restarts.count];
    return {
      ...details,
      ...(notOpened !== null && { notOpened }),
      ...(restarts !== undefined && { restarts }),
      ...this.#gaps.status(),
      ...this.#startStatus(),
    };
  }

  totals(): Totals {
    return this.#counters.totals();
  }

  #startStatus(): Pick<RunnerStatus, 'startFrom'> {
    const startFrom = this.#start?.status(this.#session);
    return startFrom === undefined ? {} : { startFrom };
  }

  /**
   * A pipeline that has worked before retries transient errors. A first start reports them at once, because its config may be
   * wrong. It waits only for a database that is blocked.
   */
  async #acquireWithRetries(): Promise<Ownership | null> {
    const { lifecycle, parent, log } = this.#options;
    for (let attempt = 0; ; attempt += 1) {
      try {
        return await this.#acquire();
      } catch (error) {
        if (lifecycle.signal.aborted) return null;
        const hasWorked = lifecycle.hasWorked || parent?.hasWorked === true;
        if (!isTransient(error) || !(hasWorked || error.blocked === true)) throw error;
        this.#notOpened = error.code;
        const delay = Math.min(MAX_REOPEN_DELAY, 100 * 2 ** attempt);
        log.warn({ err: errorFields(error), delay }, 'cannot open the pipeline; retrying');
        await pause(delay, lifecycle.signal);
      }
    }
  }

  /**
   * Claims the log and its offset, then the SQL store. Returns null if the runner must start over, as when another
   * process took over.
   */
  async #acquire(): Promise<Ownership | null> {
    const { config, lifecycle, log } = this.#options;
    if (config.startFrom !== undefined) {
      await planFirstStart(config, config.startFrom, {
        pipeline: config.name,
        signal: lifecycle.signal,
        log,
      });
      await this.#start?.load();
    }
    if (!lifecycle.hasWorked)
      await resetForSnapshot(config, { pipeline: config.name, signal: lifecycle.signal, log });
    const claim = new OffsetClaim(config, this.#gaps.isNewServer);
    const stream = await this.#openStream(claim).catch((error: unknown) =>
      error instanceof OwnershipLostError ? undefined : this.#gaps.recover(error, claim.progress.saved),
    );
    if (stream === undefined) return null;
    try {
      const { progress } = claim;
      const ownership = await claimStore({
        config,
        stream,
        progress,
        controls: this.#controls,
        signal: lifecycle.signal,
        log,
      });
      const { recording } = ownership;
      this.#gaps.isNewServer = false;
      await this.#gaps.loadRecord(config);
      if (this.#start !== undefined) await this.#start.load();
      await warnOfSecondBuild(config, stream.offset, log);
      this.#baseline = recording && (await startBaseline(config, stream.offset, recording.continues, log));
      return { ...ownership, storeServers: await this.#storeServers.look() };
    } catch (error) {
      await stream.close();
      if (error instanceof OwnershipLostError) return null;
      throw error;
    }
  }

  async #openStream(claim: OffsetClaim): Promise<SourceStream> {
    const { config, lifecycle, log, repairOnly } = this.#options;
    const opened = new AbortController();
    let following: Promise<void> | undefined;
    try {
      return await openStream(config, {
        repairOnly,
        pipeline: config.name,
        load: claim.load,
        hasRun: claim.hasRun,
        claim: async (seed) => {
          await this.#gaps.beforeClaim(claim.progress);
          return claim.claim(seed);
        },
        standby: (owner) => {
          this.#gaps.continued(this.#session);
          this.#working('standby');
          // A failure only leaves this server unknown.
          this.#storeServers.look().catch(() => undefined);
          log.info({ owner }, 'standing by: another process owns this pipeline');
          if (checkpointsOf(config) !== undefined) following ??= this.#controls.follow(opened.signal);
        },
        signal: lifecycle.signal,
        log,
      });
    } catch (error) {
      throw claim.explain(error);
    } finally {
      opened.abort();
      claim.opened();
    }
  }

  async #runSession(ownership: Ownership): Promise<void> {
    const { config, log, happenings, handled, shared, lifecycle, parent, onReplayHold } = this.#options;
    const { name: pipeline, source, offsets, prune } = config;
    const session = new Session({
      config,
      log,
      happenings,
      shared,
      onReplayHold,
      counters: this.#counters,
      ...ownership,
    });
    const { epoch, watermark } = session.stream.offset;
    this.#gaps.continued(this.#session);
    session.executor.strands.onHandled = handled?.add ?? null;
    this.#session = session;
    this.#owned = true;
    this.#counters.begin(session);
    this.#working('running');
    emit('strandline:ownership:gained', () => ({ pipeline, replay: null, epoch, position: watermark }));
    log.info({ position: watermark, epoch }, 'running');
    const stores = { offsets, deadLetters: config.deadLetters, history: config.history };
    this.#pruning = prune ? new Pruning({ ...stores, pipeline, source, config: prune, log }) : null;
    this.#pruning?.start();
    const ended = new AbortController();
    void this.#start?.follow(session, AbortSignal.any([ended.signal, lifecycle.signal]));
    lifecycle.signal.addEventListener('abort', this.#stopSession);
    if (lifecycle.signal.aborted) this.#stopSession();
    let how: 'taken' | 'given-up' = 'given-up';
    try {
      await session.run();
    } catch (error) {
      if (error instanceof OwnershipLostError) how = 'taken';
      else if (!isTransient(error) && !(await this.#gaps.reopensAfter(error, session))) throw error;
      log.warn({ err: errorFields(error) }, 'lost ownership of the pipeline');
    } finally {
      lifecycle.signal.removeEventListener('abort', this.#stopSession);
      ended.abort();
      this.#owned = false;
      session.executor.strands.onHandled = null;
      handled?.clear();
      this.#baseline?.stop();
      if (session.controls !== null)
        this.#controls.remember(session.controls.current, session.controls.appliedAt);
      await this.#pruning?.stop();
      this.#counters.end();
      if ((parent ?? lifecycle).signal.aborted) this.#counters.unsavedAtStop += session.committer.unsaved;
      if (how === 'taken') this.#counters.ownershipsLost += 1;
      const position = session.executor.progress.watermark;
      emit('strandline:ownership:lost', () => ({ pipeline, replay: null, epoch, position, how }));
    }
  }

  readonly #stopSession = (): void => {
    this.#session?.shutdown.stop();
    // Pruning needs no graceful shutdown.
    void this.#pruning?.stop();
  };

  #working(state: 'running' | 'standby'): void {
    this.#notOpened = null;
    this.#options.lifecycle.working(state);
  }
}

function isTransient(error: unknown): error is StrandlineError {
  return error instanceof StrandlineError && error.transient;
}
