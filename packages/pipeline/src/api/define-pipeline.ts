import type {
  Bookmark,
  DiagnosisRequest,
  Finding,
  HandlerParts,
  Logger,
  OffsetStore,
  OutboxEvent,
  Source,
} from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { releaseFinally } from '../delivery/checkpoint/final-release.js';
import { closeHandlers } from '../delivery/engine/handlers.js';
import { StateRouter } from '../delivery/state/state-router.js';
import { BookmarkOperations, type BookmarkClient } from '../operations/bookmarks.js';
import type { OperationsContext } from '../operations/context.js';
import { ControlOperations, type ControlClient } from '../operations/controls.js';
import { DeadLetterOperations } from '../operations/dead-letters.js';
import { destroy, type DestroyItem, type DestroyOptions } from '../operations/destroy/destroy.js';
import { diagnoseSource, diagnoseStores } from '../operations/diagnose-start.js';
import { diagnosePipeline } from '../operations/diagnose.js';
import { errorGroups, type ErrorGroups } from '../operations/error-groups.js';
import { HistoryOperations, type HistoryClient } from '../operations/history.js';
import { IdentityGuard } from '../operations/identity.js';
import { KeyOperations, type PayloadView } from '../operations/keys.js';
import { OffsetOperations, type OffsetClient } from '../operations/offsets.js';
import { resolveKey } from '../operations/resolve-key.js';
import { RetryAll, type RetriedKeys } from '../operations/retry-all.js';
import { VerifyOperations } from '../operations/verify.js';
import { EventStates } from '../operations/wait/event-states.js';
import { Waiters, type WaitOptions, type WaitResult } from '../operations/wait/waiters.js';
import { pruneOnce, type PruneReport, type PruneRequest } from '../recovery/prune/prune-once.js';
import { receiptsOf } from '../recovery/replay/hold-receipts.js';
import { partitionedOpener } from '../recovery/replay/open-partitioned.js';
import { openWork } from '../recovery/replay/open-work.js';
import type { RebuildOptions, ReplayOptions } from '../recovery/replay/options.js';
import type { Replay, ReplayPreview } from '../recovery/replay/replay.js';
import { Replays } from '../recovery/replays.js';
import { tail, type TailOptions } from '../recovery/replay/tail.js';
import { OnGap } from '../recovery/verify/on-gap.js';
import type { RepairOptions, RepairReport, VerifyOptions, VerifyReport } from '../recovery/verify/report.js';
import { Lifecycle } from '../runners/lifecycle.js';
import { LogRunner } from '../runners/log-runner.js';
import { PartitionedRunner } from '../runners/partitioned-runner.js';
import type { Runner } from '../runners/runner.js';
import { hasTwin, isReserved, startedPipelines } from '../runners/starts.js';
import type { InstanceDetails } from '../status/instance-details.js';
import { InstanceReporter, type InstanceView } from '../status/instance-reporter.js';
import type { KeyView } from '../status/key-view.js';
import type { PipelineStatus } from '../status/status.js';
import type { StrandList, StrandQuery } from '../status/strand-list.js';
import { TrendMonitor } from '../status/trends.js';
import { HandledEvents } from '../support/handled-events.js';
import { emit } from '../telemetry/channels.js';
import type { Totals } from '../telemetry/counters.js';
import type { GroupingLog } from '../telemetry/grouping-log.js';
import { Happenings } from '../telemetry/happenings.js';
import { defaultLogger, pipelineLogger } from '../telemetry/logger.js';
import type { PipelineState } from '../telemetry/states.js';
import { configure } from './configure.js';
import type { PipelineDefinition } from './definition.js';
import type { Pipeline } from './pipeline.js';

const STARTED_TWICE =
  'this pipeline was started twice in one process, and the first copy keeps delivering with its own code. After a hot reload, stop it before you start the new one: await globalThis.pipeline?.stop(); globalThis.pipeline = pipeline';

/** Creates a pipeline without starting it. Throws `PIPELINE_CONFIG` for invalid options. */
export function definePipeline(options: PipelineDefinition): Pipeline {
  return pipelineOf(configure(options as Parameters<typeof configure>[0]));
}

export function pipelineOf(config: PipelineConfig): Pipeline {
  return new PipelineFacade(config);
}

/** The composition root: one lifecycle, a runner for the kind of source, and the operator's commands. */
class PipelineFacade implements Pipeline {
  readonly deadLetters: DeadLetterOperations | null;
  readonly history: HistoryClient | null;
  readonly offset: OffsetClient;
  readonly bookmarks: BookmarkClient;
  readonly control: ControlClient;
  readonly #config: PipelineConfig;
  readonly #context: OperationsContext;
  readonly #log: GroupingLog;
  readonly #lifecycle: Lifecycle;
  readonly #runner: Runner;
  readonly #state: StateRouter;
  readonly #identity: IdentityGuard;
  readonly #keys: KeyOperations;
  readonly #retryAll: RetryAll;
  readonly #replays: Replays;
  readonly #waiters: Waiters;
  readonly #verifying: VerifyOperations;
  readonly #reporter: InstanceReporter;
  readonly #monitor = new TrendMonitor();
  #reconnectsSeen = 0;

  constructor(configured: PipelineConfig) {
    const { name, source, partitioned, deadLetters, parking } = configured;
    const log = pipelineLogger(configured.log ?? defaultLogger(), configured.logKeys, name);
    configured.mistakes.log = log;
    const state = new StateRouter(configured, log);
    const config = { ...configured, offsets: state.offsets };
    const lifecycle = new Lifecycle({ name, log, changed: this.#stateChanged, close: () => this.#close() });
    const happenings = new Happenings();
    const handled = new HandledEvents();
    const onReplayHold = (): void => {
      this.#reporter.changed();
    };
    const options = { config, log, lifecycle, happenings, onReplayHold, handled: config.history && handled };
    const onGap = (): OnGap => new OnGap(config, lifecycle.signal, log);
    const replayGaps = onGap();
    const runner = partitioned
      ? new PartitionedRunner(options, partitioned)
      : new LogRunner({ ...options, gaps: onGap() });
    const { offsets } = runner;
    const parts = { name, source, offsets, log, happenings, runner, lifecycle, signal: lifecycle.signal };
    const identity = new IdentityGuard(parts, config);
    const context = { ...parts, identity, sqlControls: state.sqlControls };
    this.#state = state;
    this.#identity = identity;
    this.#config = config;
    this.#context = context;
    this.#log = log;
    this.#lifecycle = lifecycle;
    this.#runner = runner;
    this.deadLetters = deadLetters ? new DeadLetterOperations(context, deadLetters, parking.limits) : null;
    this.history = config.history ? new HistoryOperations(context, config.history, this.deadLetters) : null;
    const states =
      config.history &&
      this.deadLetters &&
      new EventStates(context, config.history.store, this.deadLetters, config.filter);
    this.#waiters = new Waiters(context, states ?? null, handled);
    this.offset = new OffsetOperations(context, config);
    this.bookmarks = new BookmarkOperations(context, config);
    this.control = new ControlOperations(context, config);
    this.#keys = new KeyOperations(context, this.deadLetters);
    this.#verifying = new VerifyOperations(context, config);
    this.#retryAll = new RetryAll(context, this.deadLetters);
    this.#reporter = new InstanceReporter({
      register: offsets.instances,
      pipeline: name,
      log,
      snapshot: this.#report,
      tick: () => {
        this.#monitor.sample(this.status(), performance.now());
      },
    });
    this.#replays = new Replays(
      config,
      log,
      partitioned
        ? partitionedOpener(partitioned, offsets)
        : (replay) => replayGaps.beforeReplay().then(() => openWork(replay)),
      {
        name,
        offsets: state.offsets,
        instance: this.#reporter.id,
        sessions: () => runner.sessions(),
        mayStoreKeys: () => state.mayStoreKeys(),
        checkIdentity: () => identity.check(),
      },
    );
  }

  // Getters, so that logging a pipeline does not print its source and stores.
  get name(): string {
    return this.#config.name;
  }

  get source(): Source {
    return this.#config.source;
  }

  get offsets(): OffsetStore {
    return this.#runner.offsets;
  }

  get handlerParts(): readonly HandlerParts[] {
    return this.#config.code.parts;
  }

  get log(): Logger {
    return this.#log;
  }

  get finished(): Promise<void> {
    return this.#lifecycle.finished;
  }

  async start(): Promise<void> {
    if (isReserved(this.name)) {
      this.#log.info({}, 'start() is ignored, because this process is a strandline command');
      return;
    }
    await this.#lifecycle.start(() => {
      this.#config.origin.capture();
      startedPipelines().add(this.#context);
      if (this.#config.onGap === 'repair' && this.#config.history === undefined)
        this.#log.warn({}, "onGap: 'repair' has no effect without history: a gap will stop the pipeline");
      this.#state.start();
      this.#reporter.start();
      this.#replays.recover();
      return this.#runner.run();
    });
    // Two pipelines of one name on different databases both run, and are no mistake.
    const isShared = this.#lifecycle.state === 'standby' || this.#config.partitioned !== undefined;
    if (isShared && hasTwin(this.#context)) this.#log.warn({}, STARTED_TWICE);
  }

  stop(): Promise<void> {
    const insideHandler =
      this.#config.code.isClosing ||
      this.#replays.insideHandler ||
      this.#runner.sessions().some(({ dispatcher }) => dispatcher.calling);
    void this.#replays.close();
    return this.#lifecycle.stop({ wait: !insideHandler });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  status(): PipelineStatus {
    return { ...this.#runner.status(), offsetsReached: this.#reporter.reachesStore };
  }

  details(): InstanceDetails {
    const storeHazard = this.#config.deadLetters?.hazard;
    return {
      ...this.#runner.details(),
      mistakes: this.#config.mistakes.list(),
      trends: this.#monitor.trends(performance.now()),
      ...(this.#state.isSqlStoreUnwritable && { sqlStoreUnwritable: true }),
      ...(storeHazard && { storeHazard }),
    };
  }

  setStalledAfter(milliseconds: number): void {
    this.#monitor.stalledAfter = milliseconds;
  }

  totals(): Totals {
    return this.#runner.totals();
  }

  diagnose(): readonly Finding[] {
    return diagnosePipeline(this.#config);
  }

  diagnoseSource(request: DiagnosisRequest): Promise<readonly Finding[]> {
    return diagnoseSource(this.#config, request);
  }

  diagnoseStores(request: Pick<DiagnosisRequest, 'signal' | 'log'>): Promise<readonly Finding[]> {
    return diagnoseStores(this.#config, request);
  }

  waitFor(options: WaitOptions): Promise<WaitResult> {
    return this.#waiters.wait(options);
  }

  replay(options: ReplayOptions): Promise<Replay> {
    return this.#replays.start(options);
  }

  rebuild(options: RebuildOptions = {}): Promise<Replay> {
    return this.#replays.rebuild(options);
  }

  previewReplay(options: ReplayOptions): Promise<ReplayPreview> {
    return this.#replays.preview(options);
  }

  tail(options: TailOptions = {}): AsyncIterable<OutboxEvent> {
    return tail(options, { ...this.#config, offsets: this.offsets }, this.#lifecycle.signal, this.#log);
  }

  async prune(request: PruneRequest = {}): Promise<PruneReport> {
    if (request.dryRun !== true) await this.#identity.check();
    return pruneOnce(request, this.#config, this.#lifecycle.signal, this.#log);
  }

  destroy(options: DestroyOptions = {}): Promise<readonly DestroyItem[]> {
    return destroy(this.#context, { ...this.#config, offsets: this.#state.offsetStore }, options);
  }

  verify(options: VerifyOptions = {}): Promise<VerifyReport> {
    return this.#verifying.verify(options);
  }

  repair(options: RepairOptions = {}): Promise<RepairReport> {
    return this.#verifying.repair(options);
  }

  strands(query: StrandQuery = {}): Promise<StrandList> {
    return this.#keys.list(query);
  }

  errors(): Promise<ErrorGroups> {
    return errorGroups(this.#context, this.deadLetters);
  }

  retryAll(): Promise<RetriedKeys> {
    return this.#retryAll.run();
  }

  resolveKey(text: string): Promise<string> {
    return resolveKey(this.#context, this.deadLetters, text);
  }

  key(key: string): Promise<KeyView> {
    return this.#keys.key(key);
  }

  payload(key: string, position: string, limit?: number): Promise<PayloadView> {
    return this.#keys.payload(key, position, limit);
  }

  bookmark(name: string): Promise<Bookmark> {
    return this.bookmarks.create(name);
  }

  readonly #stateChanged = (state: PipelineState, before: PipelineState): void => {
    if (state !== before)
      emit('strandline:state:change', () => ({ pipeline: this.name, replay: null, state, before }));
    this.#reporter.changed();
  };

  /** Called about once a second. Sources only count their reconnects, so this is also where those are noticed. */
  readonly #report = (): InstanceView => {
    const details = this.details();
    const reconnects = (this.#config.partitioned ? this.totals() : details.source)?.reconnects ?? 0;
    if (reconnects > this.#reconnectsSeen)
      emit('strandline:source:reconnected', () => ({ pipeline: this.name, replay: null, reconnects }));
    this.#reconnectsSeen = reconnects;
    this.#retryAll.serveRequests(details);
    const replayHolds = receiptsOf(this.#runner.sessions());
    const confirmed = replayHolds.length === 0 ? details : { ...details, replayHolds };
    return { state: this.#lifecycle.state, epoch: this.#runner.epoch, details: confirmed };
  };

  async #close(): Promise<void> {
    const { state } = this.#lifecycle;
    startedPipelines().delete(this.#context);
    this.#waiters.close();
    const isReachable = await this.#reporter.end(state === 'failed' ? 'failed' : 'left');
    await this.#replays.close();
    await this.#verifying.idle();
    this.#log.flush();
    await closeHandlers(this.#config, this.#log);
    if (state === 'stopped' && isReachable) await releaseFinally(this.#config, this.#log);
    await this.offsets.close();
    await this.deadLetters?.close();
    await this.#config.deadLetters?.close();
  }
}
