import {
  backoff,
  OwnershipLostError,
  StrandlineError,
  type HandlerEnvironment,
  type OpenRequest,
  type PipelineOffsets,
  type SourceStream,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { ControlMemory } from '../checkpoint/control-memory.js';
import { OffsetClaim } from '../checkpoint/offset-claim.js';
import { inOperation } from '../checkpoint/operation.js';
import { checkpointsOf } from '../checkpoint/progress.js';
import { resetForSnapshot } from '../checkpoint/volatile-offsets.js';
import { storedAs } from '../config/config.js';
import { openHandlers } from '../engine/handlers.js';
import { LostEffects } from '../engine/lost-effects.js';
import type { SharedLimits } from '../engine/session-context.js';
import { Background } from '../session/background.js';
import { Session } from '../session/session.js';
import type { InstanceDetails } from '../status/instance-details.js';
import { Observer } from '../status/observer.js';
import { faultOf } from '../status/reported-error.js';
import { statusOf, type RunnerStatus } from '../status/status.js';
import { errorFields } from '../support/error-fields.js';
import { raceWithAbort } from '../support/promises.js';
import { errorWarning } from '../support/warnings.js';
import { emit } from '../telemetry/channels.js';
import { Counters, type Totals } from '../telemetry/counters.js';
import { firstCause } from './first-cause.js';
import type { Lifecycle } from './lifecycle.js';
import { claimStore, type Ownership } from './ownership.js';
import type { RunnerRecovery } from './recovery.js';
import { Restarts } from './restarts.js';
import { StoreServers } from './store-servers.js';
import type { Runner, RunnerOptions } from './runner.js';

/** Milliseconds. */
const MAX_REOPEN_DELAY = 10_000;

type Acquired = Ownership & {
  readonly background: Background;
  readonly environment: HandlerEnvironment | undefined;
};

interface LogRunnerOptions extends RunnerOptions {
  /** For a partition: the pipeline's lifecycle, and the limits shared with the other partitions. */
  readonly parent?: Lifecycle;
  readonly shared?: SharedLimits;
}

/** Runs one log, or one partition: waits for ownership, runs a session, and starts over when ownership is lost. */
export class LogRunner implements Runner {
  readonly offsets: PipelineOffsets;
  readonly #options: LogRunnerOptions;
  readonly #counters = new Counters();
  readonly #observer = new Observer();
  readonly #restarts = new Restarts();
  readonly #losses = new LostEffects();
  readonly #controls: ControlMemory;
  readonly #recovery: RunnerRecovery;
  readonly #storeServers: StoreServers;
  /** The current session or, unless `#owned`, the last one. */
  #session: Session | null = null;
  #owned = false;
  /** Aborts when the current attempt to open has ended. Each attempt is one operation. */
  #attempt = AbortSignal.abort();
  /** The error of the last attempt to open, while it is being retried. */
  #notOpened: StrandlineError | null = null;

  constructor(options: LogRunnerOptions) {
    const { lifecycle, log, recovery } = options;
    const config = inOperation(options.config, () => this.#attempt);
    this.#options = { ...options, config };
    this.offsets = config.offsets;
    this.#storeServers = new StoreServers(checkpointsOf(config));
    this.#controls = new ControlMemory(this.offsets.controls, config.name, log);
    this.#recovery = recovery.forRunner({ config, signal: lifecycle.signal, log, counters: this.#counters });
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
      await this.#recovery.close(error, this.#session);
      throw error;
    }
    await this.#recovery.close(null, this.#session);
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
    const own = { state: lifecycle.state, owned: this.#owned, notOpened: this.#notOpened?.code ?? null };
    return statusOf(config, { ...own, ...this.#recovery.status(this.#session) }, this.#session);
  }

  details(): InstanceDetails {
    const [session = null] = this.sessions();
    const { prune, ...recovery } = this.#recovery.status(this.#session);
    const { failure } = this.#options.lifecycle;
    const details = this.#observer.snapshot(session, failure, prune ?? undefined);
    const [notOpened, restarts] = [this.#notOpened, this.#restarts.count];
    return {
      ...details,
      ...faultOf(failure ?? notOpened),
      ...(notOpened !== null && { notOpened: notOpened.code }),
      ...(restarts !== undefined && { restarts }),
      ...recovery,
    };
  }

  totals(): Totals {
    return this.#counters.totals();
  }

  /**
   * A pipeline that has worked before retries transient errors. A first start reports them at once, because its config may be
   * wrong. It waits only for a database that is blocked.
   */
  async #acquireWithRetries(): Promise<Acquired | null> {
    const { config, lifecycle, parent, log } = this.#options;
    for (let attempt = 0; ; attempt += 1) {
      const ended = new AbortController();
      this.#attempt = ended.signal;
      try {
        return await this.#acquire();
      } catch (error) {
        ended.abort();
        if (lifecycle.signal.aborted) return null;
        // The source has accepted the config by then. The wait can be long, so `start` resolves as for a standby.
        if (isTransient(error) && error.code === 'PIPELINE_LOG_UNCHECKED' && !lifecycle.hasWorked) {
          this.#notOpened = error;
          lifecycle.working('standby');
        }
        const hasWorked = lifecycle.hasWorked || parent?.hasWorked === true;
        if (!isTransient(error) || !(hasWorked || error.blocked === true)) throw error;
        const request = { pipeline: config.name, signal: lifecycle.signal, log };
        this.#notOpened = await firstCause(error, this.#notOpened, config.source, request);
        const delay = backoff(100, MAX_REOPEN_DELAY, attempt);
        log.warn({ ...errorWarning(this.#notOpened), delay }, 'cannot open the pipeline; retrying');
        await pause(delay, lifecycle.signal);
      } finally {
        ended.abort();
      }
    }
  }

  /**
   * Claims the log and its offset, then the SQL store. Returns null if the runner must start over, as when another
   * process took over.
   */
  async #acquire(): Promise<Acquired | null> {
    const { config, lifecycle, log } = this.#options;
    const [recovery, { signal }] = [this.#recovery, lifecycle];
    // Recovery may write before the source opens. The command that delivers a repair has made its checks, and records no address.
    const environment = config.isRepairOnly === true ? undefined : config.environment;
    const enter = async (): Promise<void> => {
      if (environment === undefined) return;
      // A stop waits for no login.
      if (!signal.aborted) await raceWithAbort(signal, environment.enter());
      signal.throwIfAborted();
    };
    await enter();
    // A first start creates its slot before it saves an offset. If that save failed, the slot would hold the log for nobody.
    if (!lifecycle.hasWorked) await config.offsets.checkWritable?.(storedAs(config));
    const isNewServer = await recovery.beforeOpen();
    // Only the owner must be able to write, but a standby that could never take over should say so now.
    if (!lifecycle.hasWorked) await config.sqlControls?.prepare().catch(unlessOutage);
    if (!lifecycle.hasWorked) await resetForSnapshot(config, { pipeline: config.name, signal, log });
    const claim = new OffsetClaim(config, isNewServer);
    const stream = await this.#openStream(claim).catch(async (error: unknown): Promise<undefined> => {
      if (error instanceof OwnershipLostError) return;
      // A move may have been confirmed meanwhile. The offset then looks like a gap or a restore, and a repair would replace it.
      const isPermanent = error instanceof StrandlineError && !error.transient;
      if (isPermanent && claim.progress.saved !== null) await enter();
      await recovery.recover(error, claim.progress.saved);
    });
    if (stream === undefined) return null;
    const background = new Background();
    try {
      const [{ progress, server }, controls] = [claim, this.#controls];
      const ownership = await claimStore({
        config,
        stream,
        server,
        progress,
        controls,
        recovery,
        signal,
        log,
      });
      await recovery.claimed(stream, background);
      const environment = config.environment && (await config.environment.identity());
      return { ...ownership, background, environment, storeServers: await this.#storeServers.look() };
    } catch (error) {
      await background.stop();
      await stream.close();
      if (error instanceof OwnershipLostError) return null;
      throw error;
    }
  }

  async #openStream(claim: OffsetClaim): Promise<SourceStream> {
    const { config, lifecycle, log } = this.#options;
    const opened = new AbortController();
    let following: Promise<void> | undefined;
    const request: OpenRequest = {
      pipeline: config.name,
      load: claim.load,
      hasRun: claim.hasRun,
      claim: (seed, server) => {
        claim.server = server;
        return claim.claim(seed);
      },
      standby: (owner) => {
        if (this.#session !== null) this.#recovery.continued(this.#session);
        this.#working('standby');
        // A failure only leaves this server unknown.
        this.#storeServers.look().catch(() => undefined);
        log.info({ owner }, 'standing by: another process owns this pipeline');
        if (checkpointsOf(config) !== undefined) following ??= this.#controls.follow(opened.signal);
      },
      signal: lifecycle.signal,
      log,
    };
    try {
      return await this.#recovery.open(request, () => claim.progress);
    } catch (error) {
      throw claim.explain(error);
    } finally {
      opened.abort();
      claim.opened();
    }
  }

  async #runSession(ownership: Acquired): Promise<void> {
    const { config, log, happenings, handled, shared, lifecycle, parent, onReplayHold } = this.#options;
    const { name: pipeline } = config;
    const session = new Session({
      config,
      log,
      happenings,
      shared,
      onReplayHold,
      counters: this.#counters,
      // Without a checkpoint, only this process knows them.
      witnesses: (ownership.checkpoint ?? { witnesses: this.#session?.witnesses.text }).witnesses,
      ...ownership,
    });
    const { epoch, watermark } = session.stream.offset;
    if (this.#session !== null) this.#recovery.continued(this.#session);
    session.executor.strands.onHandled = handled?.add ?? null;
    this.#session = session;
    this.#owned = true;
    this.#counters.begin(session);
    this.#working('running');
    emit('strandline:ownership:gained', () => ({ pipeline, replay: null, epoch, position: watermark }));
    log.info({ position: watermark, epoch }, 'running');
    for (const work of this.#recovery.workBeside(session)) void ownership.background.start(work);
    lifecycle.signal.addEventListener('abort', session.shutdown.stop);
    if (lifecycle.signal.aborted) session.shutdown.stop();
    let how: 'taken' | 'given-up' = 'given-up';
    try {
      await session.run(ownership.environment);
    } catch (error) {
      this.#losses.throwIfLasting(error);
      if (error instanceof OwnershipLostError) how = 'taken';
      else if (!isTransient(error) && !(await this.#recovery.reopensAfter(error, session))) throw error;
      await session.shutdown.beforeNextSession();
      log.warn({ err: errorFields(error) }, 'lost ownership of the pipeline');
    } finally {
      lifecycle.signal.removeEventListener('abort', session.shutdown.stop);
      ownership.background.abort();
      this.#owned = false;
      session.executor.strands.onHandled = null;
      handled?.clear();
      if (session.controls !== null)
        this.#controls.remember(session.controls.current, session.controls.appliedAt);
      this.#counters.end();
      if ((parent ?? lifecycle).signal.aborted) this.#counters.unsavedAtStop += session.committer.unsaved;
      if (how === 'taken') this.#counters.ownershipsLost += 1;
      const position = session.executor.progress.watermark;
      emit('strandline:ownership:lost', () => ({ pipeline, replay: null, epoch, position, how }));
    }
  }

  #working(state: 'running' | 'standby'): void {
    this.#notOpened = null;
    this.#options.lifecycle.working(state);
  }
}

function unlessOutage(error: unknown): void {
  if (error instanceof StrandlineError && error.code === 'LETTERS_SCHEMA') throw error;
}

function isTransient(error: unknown): error is StrandlineError {
  return error instanceof StrandlineError && error.transient;
}
