import {
  KEEP_HISTORY,
  inboxNeedsOf,
  warning,
  type Bookmark,
  type DiagnosisRequest,
  type Finding,
  type OutboxEvent,
} from '@strandline/core';
import {
  configure,
  askSource,
  LivePipeline,
  PipelineError,
  type InstanceDetails,
  type InstanceView,
  type OperationsContext,
  type PipelineConfig,
  SILENT_LOG,
} from '@strandline/delivery';
import {
  acceptShownOrder,
  checkFirstStart,
  confirmSetup,
  countUnread,
  erase,
  OnGap,
  openWork,
  partitionedOpener,
  pruneOnce,
  holdReportOf,
  RECOVERY,
  Replays,
  tail,
  type EraseReport,
  type Projection,
  type PruneReport,
  type PruneRequest,
  type RebuildOptions,
  type RepairOptions,
  type RepairReport,
  type Replay,
  type ReplayOptions,
  type ReplayPreview,
  type TailOptions,
  type VerifyOptions,
  type VerifyReport,
} from '@strandline/recovery';
import { BookmarkOperations, type BookmarkClient } from '../operations/bookmarks.js';
import { destroy, type DestroyItem, type DestroyOptions } from '../operations/destroy/destroy.js';
import { diagnoseInboxes, inboxRefusal } from '../operations/diagnose-inbox.js';
import { diagnoseSource, diagnoseStores, rehearseStart } from '../operations/diagnose-start.js';
import { diagnosePipeline } from '../operations/diagnose.js';
import { findRecordedKey } from '../operations/recorded-key.js';
import { HistoryOperations, type HistoryClient } from '../operations/history.js';
import { OffsetOperations, type OffsetClient } from '../operations/offsets.js';
import { PRUNED_REBUILDS, rebuildsNeedRows } from '../operations/pruned-rebuilds.js';
import { offsetOfDroppedDatabase } from '../operations/stored-offsets/dropped-database.js';
import { StoredOffsets } from '../operations/stored-offsets/stored-offsets.js';
import { VerifyOperations } from '../operations/verify.js';
import { EventStates } from '../operations/wait/event-states.js';
import { Waiters, type WaitOptions, type WaitResult } from '../operations/wait/waiters.js';
import type { PipelineDefinition } from './definition.js';
import { INTERNALS, internalsOf, type PipelineInternals } from './internals.js';
import type { EraseOptions, Pipeline } from './pipeline.js';
import { adviseNextStart } from '../operations/start-refusal.js';

/** Creates a pipeline without starting it. Throws `PIPELINE_CONFIG` for invalid options. */
export function definePipeline(options: PipelineDefinition): Pipeline {
  const given = options as PipelineInternals['options'];
  return new PipelineFacade(configure(given), given);
}

export function pipelineOf(config: PipelineConfig): Pipeline {
  return new PipelineFacade(config);
}

function projectionOf(pipeline: Pipeline): Projection {
  const projection = internalsOf(pipeline)?.projection;
  if (projection !== undefined) return projection;
  throw new PipelineError(
    'PIPELINE_CONTROL',
    'One of the pipelines of the erasure is of an earlier release, or is no pipeline.',
    'Give the pipelines themselves, without a wrapper, and define all with this release.',
  );
}

/** Adds the history to delivery, and the commands that need recovery or work on a stopped pipeline. */
class PipelineFacade extends LivePipeline implements Pipeline {
  readonly history: HistoryClient | null;
  readonly offset: OffsetClient;
  readonly bookmarks: BookmarkClient;
  readonly #config: PipelineConfig;
  readonly #context: OperationsContext;
  readonly #replays: Replays;
  readonly #waiters: Waiters;
  readonly #verifying: VerifyOperations;
  readonly #options: PipelineInternals['options'] | undefined;
  #hasWarnedOfPruning = false;

  constructor(configured: PipelineConfig, options?: PipelineInternals['options']) {
    super(configured, RECOVERY);
    this.#options = options;
    const { config, context, runner, handled, instance } = this.parts();
    const { name, log, signal, identity } = context;
    this.#config = config;
    this.#context = context;
    this.history = config.history
      ? new HistoryOperations(context, config, config.history, this.deadLetters)
      : null;
    const states =
      config.history &&
      this.deadLetters &&
      new EventStates(context, config.history.store, this.deadLetters, config);
    this.#waiters = new Waiters(context, states ?? null, handled);
    this.offset = new OffsetOperations(context, config);
    this.bookmarks = new BookmarkOperations(context, config);
    this.#verifying = new VerifyOperations(context, config);
    const replayGaps = new OnGap(config, signal, log);
    this.#replays = new Replays(
      config,
      log,
      config.partitioned
        ? partitionedOpener(config.partitioned, runner.offsets)
        : (replay) => replayGaps.checkIfNew().then(() => openWork(replay)),
      {
        name,
        offsets: config.offsets,
        instance,
        sessions: () => runner.sessions(),
        isOwned: async () =>
          !config.partitioned &&
          (await askSource(config, (opening) => config.source.inspect(opening)))?.isOwned === true,
        checkIdentity: (dryRun) => (dryRun ? identity.checkEnvironment('read') : identity.check()),
        checkServer: (present) => replayGaps.checkIfNew(present),
      },
    );
  }

  override async start(): Promise<void> {
    const { code, prune } = this.#config;
    // `starting` cannot see a hook that comes from `load`.
    const isUnloaded = code.current === null;
    await super.start();
    if (isUnloaded && prune !== undefined) this.#warnOfPruning();
  }

  override stop(): Promise<void> {
    void this.#replays.close();
    return super.stop();
  }

  diagnose(): readonly Finding[] {
    return diagnosePipeline(this.#config);
  }

  diagnoseSource(request: DiagnosisRequest): Promise<readonly Finding[]> {
    return diagnoseSource(this.#config, request);
  }

  async diagnoseStores(request: Pick<DiagnosisRequest, 'signal' | 'log'>): Promise<readonly Finding[]> {
    const stores = await diagnoseStores(this.#config, request);
    return [...stores, ...(await diagnoseInboxes(this.#config))];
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

  async *tail(options: TailOptions = {}): AsyncIterable<OutboxEvent> {
    await this.#context.identity.checkEnvironment('read');
    yield* tail(options, { ...this.#config, offsets: this.offsets }, this.#context.signal, this.log);
  }

  async prune(request: PruneRequest = {}): Promise<PruneReport> {
    const { identity } = this.#context;
    await (request.dryRun === true ? identity.checkEnvironment('read') : identity.check());
    this.#warnOfPruning();
    return pruneOnce(request, this.#config, this.#context.signal, this.log);
  }

  async erase(given: EraseOptions): Promise<EraseReport> {
    const { pipelines = [], ...options } = { ...given };
    const others = [pipelines].flat().filter((one) => one !== this);
    const projections = [this.#projection(), ...others.map(projectionOf)];
    const { identity, signal, log } = this.#context;
    const checkIdentity = (dryRun: boolean): Promise<void> =>
      dryRun ? identity.checkEnvironment('read') : identity.check();
    return erase(options, { config: this.#config, projections, signal, log, checkIdentity });
  }

  #projection(): Projection {
    return { config: this.#config, rebuild: (options) => this.rebuild(options) };
  }

  override async resolveKey(text: string, { searchesHistory = false } = {}): Promise<string> {
    const resolving = super.resolveKey(text);
    if (!searchesHistory || (await resolving.catch(() => text)) !== text) return resolving;
    return (await findRecordedKey(this.#context, this.#config, text)) ?? resolving;
  }

  #warnOfPruning(): void {
    if (this.#hasWarnedOfPruning || !rebuildsNeedRows(this.#config)) return;
    this.#hasWarnedOfPruning = true;
    this.log.warn(warning('PIPELINE_CONFIG', PRUNED_REBUILDS), PRUNED_REBUILDS.problem);
  }

  destroy(options: DestroyOptions = {}): Promise<readonly DestroyItem[]> {
    return destroy(this.#context, this.#config, options);
  }

  [INTERNALS](): PipelineInternals | undefined {
    const [options, context, config] = [this.#options, this.#context, this.#config];
    const inboxNeeds: PipelineInternals['inboxNeeds'] = async () => {
      await config.code.load({ pipeline: config.name, signal: context.signal, log: context.log });
      return (await Promise.all(config.code.parts.flatMap((parts) => inboxNeedsOf(parts) ?? []))).flat();
    };
    const { signal, log } = context;
    const storedOffsets = new StoredOffsets(config.environment?.sharedOffsets ?? config.offsetStore, context);
    return (
      options && {
        options,
        projection: this.#projection(),
        inboxNeeds,
        storedOffsets,
        offsetOfDroppedDatabase: () =>
          offsetOfDroppedDatabase(config.source, storedOffsets, { pipeline: config.name, signal, log }),
        inboxRefusal: () => inboxRefusal(config),
        reset: (_keepsInbox, together = []) => destroy(context, config, {}, { together }),
        standing: async () => (await config.environment?.look()) ?? null,
        startRefusal: (signal, hasFailed) => adviseNextStart(config, signal, hasFailed),
        checkFirstStart: (signal) =>
          checkFirstStart(config, { pipeline: config.name, signal, log: SILENT_LOG }),
        confirmSetup: () => confirmSetup(config),
        acceptShownOrder: () => acceptShownOrder(config),
        rehearseStart: (signal) => rehearseStart(config, { signal, log: SILENT_LOG }),
        unreadEvents: (signal) => countUnread(config, { pipeline: config.name, signal, log: context.log }),
      }
    );
  }

  verify(options: VerifyOptions = {}): Promise<VerifyReport> {
    return this.#verifying.verify(options);
  }

  repair(options: RepairOptions = {}): Promise<RepairReport> {
    return this.#verifying.repair(options);
  }

  bookmark(name: string): Promise<Bookmark> {
    return this.bookmarks.create(name);
  }

  protected override starting(): void {
    if (this.#config.onGap === 'repair' && this.#config.history === undefined)
      this.log.warn(
        warning('PIPELINE_CONFIG', KEEP_HISTORY),
        "onGap: 'repair' has no effect without history: a gap will stop the pipeline",
      );
    if (this.#config.prune !== undefined) this.#warnOfPruning();
    this.#replays.recover();
  }

  protected override insideHandler(): boolean {
    return this.#replays.insideHandler || super.insideHandler();
  }

  protected override reported(details: InstanceDetails): InstanceView['details'] {
    return { ...details, ...holdReportOf(this.parts().runner.sessions()) };
  }

  protected override async idle(): Promise<void> {
    await this.#replays.close();
    await this.#verifying.idle();
  }

  protected override close(): Promise<void> {
    this.#waiters.close();
    return super.close();
  }
}
