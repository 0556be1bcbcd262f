import { warning, type HandlerParts, type Logger, type PipelineOffsets, type Source } from '@strandline/core';
import type { OperationsContext } from './commands/context.js';
import { ControlOperations, type ControlClient } from './commands/controls.js';
import { DeadLetterOperations } from './commands/dead-letters.js';
import { errorGroups, type ErrorGroups } from './commands/error-groups.js';
import { CommandGuard } from './commands/identity.js';
import { KeyOperations, type PayloadView } from './commands/keys.js';
import { resolveKey } from './commands/resolve-key.js';
import { StopRequests } from './commands/plans/stop-requests.js';
import { RetryAll, type RetriedKeys } from './commands/retry-all.js';
import type { PipelineConfig } from './config/config.js';
import { definedPipelines } from './environment/defined.js';
import { releaseFinally } from './checkpoint/final-release.js';
import { closeHandlers } from './engine/handlers.js';
import { OffsetsWatch } from './state/offsets-watch.js';
import { Lifecycle } from './runners/lifecycle.js';
import { LogRunner } from './runners/log-runner.js';
import { LoginWatch } from './runners/login-watch.js';
import { PartitionedRunner } from './runners/partitioned-runner.js';
import { NO_RECOVERY, type Recovery } from './runners/recovery.js';
import type { Runner } from './runners/runner.js';
import { ADDRESSES, CHECK_ENVIRONMENT, hasTwin, isReserved, startedPipelines } from './runners/starts.js';
import type { InstanceDetails } from './status/instance-details.js';
import { InstanceReporter, type InstanceView } from './status/instance-reporter.js';
import type { KeyView } from './status/key-view.js';
import type { PipelineStatus } from './status/status.js';
import type { StrandList, StrandQuery } from './status/strand-list.js';
import { TrendMonitor } from './status/trends.js';
import { HandledEvents } from './support/handled-events.js';
import { raceWithAbort } from './support/promises.js';
import { emit } from './telemetry/channels.js';
import type { Totals } from './telemetry/counters.js';
import type { GroupingLog } from './telemetry/grouping-log.js';
import { Happenings } from './telemetry/happenings.js';
import { defaultLogger, pipelineLogger } from './telemetry/logger.js';
import type { PipelineState } from './telemetry/states.js';
import { TransactionWatch } from './telemetry/transaction-watch.js';

const STARTED_TWICE =
  'this pipeline was started twice in one process, and the first copy keeps delivering with its own code';
const STOP_THE_FIRST =
  'After a hot reload, stop it before you start the new one: await globalThis.pipeline?.stop(); globalThis.pipeline = pipeline';

/** What a subclass builds on. */
export interface LiveParts {
  readonly config: PipelineConfig;
  readonly context: OperationsContext;
  readonly runner: Runner;
  readonly handled: HandledEvents;
  /** The id under which this process reports. */
  readonly instance: string;
}

/**
 * The composition root of delivery: one lifecycle, a runner for the kind of source, the status, and the commands on keys and dead
 * letters. It runs by itself. The public `Pipeline` extends it with recovery, and documents its methods.
 */
export class LivePipeline {
  readonly deadLetters: DeadLetterOperations | null;
  readonly control: ControlClient;
  readonly #config: PipelineConfig;
  readonly #recovery: Recovery;
  readonly #context: OperationsContext;
  readonly #log: GroupingLog;
  readonly #transactions: TransactionWatch;
  readonly #lifecycle: Lifecycle;
  readonly #runner: Runner;
  readonly #offsetsWatch: OffsetsWatch;
  readonly #keys: KeyOperations;
  readonly #retryAll: RetryAll;
  readonly #stopRequests: StopRequests;
  readonly #reporter: InstanceReporter;
  readonly #logins: LoginWatch;
  /** Not the pipeline itself, so that one which is never stopped can still be collected. */
  readonly #definition: { readonly name: string };
  readonly #handled = new HandledEvents();
  readonly #monitor = new TrendMonitor();
  #reconnectsSeen = 0;

  constructor(config: PipelineConfig, recovery: Recovery = NO_RECOVERY) {
    const { name, source, partitioned, deadLetters, parking } = config;
    this.#transactions = new TransactionWatch(config.log ?? defaultLogger());
    const log = pipelineLogger(this.#transactions, config.logKeys, name);
    config.mistakes.log = log;
    const lifecycle = new Lifecycle({ name, log, changed: this.#stateChanged, close: () => this.close() });
    const happenings = new Happenings();
    const onReplayHold = (): void => {
      this.#reporter.changed();
    };
    const handled = config.history && this.#handled;
    const options = { config, log, lifecycle, happenings, recovery, onReplayHold, handled };
    const runner = partitioned ? new PartitionedRunner(options, partitioned) : new LogRunner(options);
    const { offsets } = runner;
    const parts = { name, source, offsets, log, happenings, runner, lifecycle, signal: lifecycle.signal };
    const context = { ...parts, history: config.history?.store, identity: new CommandGuard(config, parts) };
    this.#definition = { name };
    definedPipelines().add(this.#definition);
    this.#offsetsWatch = new OffsetsWatch(config, log);
    this.#config = config;
    this.#recovery = recovery;
    this.#context = context;
    this.#log = log;
    this.#lifecycle = lifecycle;
    this.#runner = runner;
    this.deadLetters = deadLetters
      ? new DeadLetterOperations(context, deadLetters, parking.limits, config.groups)
      : null;
    this.control = new ControlOperations(
      context,
      (replay, isAbandoned) => recovery.release(config, replay, isAbandoned),
      this.deadLetters,
    );
    this.#keys = new KeyOperations(context, this.deadLetters);
    this.#retryAll = new RetryAll(context, this.deadLetters);
    this.#stopRequests = new StopRequests(context);
    this.#logins = new LoginWatch(config, log);
    this.#reporter = new InstanceReporter({
      register: offsets.instances,
      pipeline: name,
      log,
      snapshot: this.#report,
      tick: () => {
        this.#monitor.sample(this.status(), performance.now());
        this.#logins.sample();
        this.#stopRequests.serve();
        void this.#offsetsWatch.sample(runner.sessions().length > 0);
      },
    });
  }

  // Getters, so that logging a pipeline does not print its source and stores.
  get name(): string {
    return this.#config.name;
  }

  get source(): Source {
    return this.#config.source.given;
  }

  get [ADDRESSES](): readonly (string | undefined)[] {
    return [this.#config.partitioned?.address, this.#config.deadLetters?.name];
  }

  get offsets(): PipelineOffsets {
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
    await this.#lifecycle.start(async () => {
      this.#config.origin.capture();
      startedPipelines().add(this.#context);
      if (!(await this.#mayStart())) return;
      this.#reporter.start();
      this.starting();
      await this.#runner.run();
    });
    // Two pipelines of one name on different databases both run, and are no mistake.
    const isShared = this.#lifecycle.state === 'standby' || this.#config.partitioned !== undefined;
    if (isShared && hasTwin(this.#context))
      this.#log.warn(warning('PIPELINE_STATE', STOP_THE_FIRST), STARTED_TWICE);
  }

  /** Even a status report would be a write to another environment's store. False after a stop. */
  async #mayStart(): Promise<boolean> {
    const { signal } = this.#context;
    const { environment } = this.#config;
    if (environment !== undefined) await raceWithAbort(signal, environment.admit());
    return !signal.aborted;
  }

  [CHECK_ENVIRONMENT](): Promise<void> {
    return this.#context.identity.checkEnvironment('read');
  }

  stop(): Promise<void> {
    return this.#lifecycle.stop({ wait: !this.insideHandler() });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  status(): PipelineStatus {
    return { ...this.#runner.status(), offsetsReached: this.#offsetsWatch.isReached };
  }

  details(): InstanceDetails {
    const storeHazard = this.#config.deadLetters?.hazard;
    // Beside a session, it is a replay or a tail that waits.
    const { current } = this.#transactions;
    const waitsFor = current && !this.#runner.status().owned && current;
    const loginRefused = this.#logins.refusalOf(() => this.#runner.status().owned);
    return {
      ...this.#runner.details(),
      ...(waitsFor && { waitsFor }),
      mistakes: this.#config.mistakes.list(),
      trends: this.#monitor.trends(performance.now()),
      ...(this.#config.sqlControls && this.#reporter.isFailing && { sqlStoreUnwritable: true }),
      ...(storeHazard && { storeHazard }),
      ...(loginRefused && { loginRefused }),
    };
  }

  setStalledAfter(milliseconds: number): void {
    this.#monitor.stalledAfter = milliseconds;
  }

  totals(): Totals {
    return this.#runner.totals();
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

  protected parts(): LiveParts {
    const [config, context, runner] = [this.#config, this.#context, this.#runner];
    return { config, context, runner, handled: this.#handled, instance: this.#reporter.id };
  }

  protected starting(): void {
    // A subclass starts its own work here, just before the runner starts.
  }

  /** A stop that user code calls must not wait for that code. */
  protected insideHandler(): boolean {
    return (
      this.#config.code.isClosing || this.#runner.sessions().some(({ dispatcher }) => dispatcher.calling)
    );
  }

  /** What this process tells the others. */
  protected reported(details: InstanceDetails): InstanceView['details'] {
    return details;
  }

  /** Resolves when the handlers and stores have no other user, so that they can be closed. */
  protected idle(): Promise<void> {
    return Promise.resolve();
  }

  protected async close(): Promise<void> {
    const { state } = this.#lifecycle;
    startedPipelines().delete(this.#context);
    definedPipelines().delete(this.#definition);
    const isReachable = await this.#reporter.end(state === 'failed' ? 'failed' : 'left');
    await this.idle();
    this.#log.flush();
    await closeHandlers(this.#config, this.#log);
    if (state === 'stopped' && isReachable)
      await releaseFinally(this.#config, this.#recovery.historyMarker, this.#log);
    await this.offsets.close();
    await this.deadLetters?.close();
    await this.#config.deadLetters?.close();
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
    return { state: this.#lifecycle.state, epoch: this.#runner.epoch, details: this.reported(details) };
  };
}
