import {
  Executor,
  Permits,
  type Logger,
  type OutboxEvent,
  type SourceStream,
  MAX_SHARED,
  sharingOf,
  type ExecutorOptions,
  type Sharing,
} from '@strandline/core';
import { DEFAULT_MAX_BYTES } from '../config/batch.js';
import type { PipelineConfig } from '../config/config.js';
import { isBacklog } from '../support/backlog-stream.js';
import { canonicalKey } from '../support/short-key.js';
import type { PipelineLabels } from '../telemetry/channels.js';
import { Counters } from '../telemetry/counters.js';
import { Happenings } from '../telemetry/happenings.js';
import { hasOutboxTable, outboxServerOf } from '../support/outbox-server.js';
import { CallGate } from './call-gate.js';
import { CallQueue } from './call-queue.js';
import { Destination } from './destination.js';
import { GroupGate } from './group-gate.js';
import { handlerScope, type HandlerScope } from './handler-context.js';
import type { AnyHandler, NOT_CALLED } from './handlers.js';
import { KeyTypeWatch } from './key-types.js';
import { OwnershipGuard } from './ownership-guard.js';
import { SessionWitnesses } from './witnesses.js';
import { SharedWindow } from './shared-window.js';
import type { Storyteller } from './storyteller.js';

/** The only way for a component to call up into its session. */
interface SessionSignals {
  /** Events were settled or a handler call ended, so waiting components should check again. */
  readonly settled: () => void;
  /** There may be handlers to start or dead letters to store. */
  readonly dispatch: () => void;
  /** Ends the session with an error, after a drain. */
  readonly failed: (error: unknown) => void;
  /** Another process may own the log: ends the session and aborts its handlers. */
  readonly lost: (error: unknown) => void;
}

/** The events that an operator has erased. A log that is read again still has them. `recovery` implements this. */
export interface Erased {
  /** False for a batch that has none, without a query. */
  mayBeAmong(events: readonly OutboxEvent[]): boolean;
  /** Those of the events that were erased. Their entries count as erased from then on. Errors are those of the SQL store. */
  among(events: readonly OutboxEvent[]): Promise<ReadonlySet<OutboxEvent>>;
}

/** `moved`: the row has only moved to another partition, and is no event. A function gives the error with which to stop before it. */
export type IdVerdict = 'moved' | (() => Promise<Error>);

/** Finds the events whose id another insert has had. `recovery` implements this. */
export interface IdCheck {
  /** Must be told of each batch that is read. False, without a query, if the batch needs no `check`. */
  mayBeReused(events: readonly OutboxEvent[]): boolean;
  /** Gives the events of the latest batch their `reuse`, and returns those that must not be delivered. Errors are those of the SQL store. */
  check(): Promise<ReadonlyMap<OutboxEvent, IdVerdict>>;
  /** Undefined if the events of a call have their `reuse`. Otherwise it looks that up, and the call is put back. */
  prepare(input: Parameters<AnyHandler>[0]): Promise<typeof NOT_CALLED> | undefined;
  /** As in `currentRows`. */
  replacedAmong(events: readonly OutboxEvent[]): Promise<readonly OutboxEvent[]>;
  /** For a reader beyond the window: a test that must be given each event, and is true if its id is certainly new. */
  lookAhead(): (event: OutboxEvent) => boolean;
}

export interface SharedLimits {
  readonly permits: Permits;
  readonly window: SharedWindow;
  /** All partitions call the same destination, so they have one circuit breaker. */
  readonly calls: CallQueue;
  /** Handler calls for dead letters, if `parking.concurrency` is set. */
  readonly releases: Permits | undefined;
}

export function sharedLimits(config: PipelineConfig, log: Logger): SharedLimits {
  const { concurrency } = config.parking;
  return {
    permits: new Permits(config.concurrency),
    window: new SharedWindow(config.window),
    calls: callQueue(config, log),
    releases: concurrency === undefined ? undefined : new Permits(concurrency),
  };
}

function callQueue(config: PipelineConfig, log: Logger): CallQueue {
  return new CallQueue(new Destination(config, log));
}

export interface ContextOptions {
  readonly config: PipelineConfig;
  readonly stream: SourceStream;
  readonly log: Logger;
  /** Given when they outlive the session. */
  readonly counters?: Counters;
  readonly happenings?: Happenings;
  readonly shared?: SharedLimits | undefined;
  /** See `CallRecord.storeServers`. */
  readonly storeServers?: string | null;
  /** See `KeyTypeWatch`. */
  readonly keyTypes?: string | undefined;
  /** The saved text of the witnesses. */
  readonly witnesses?: string | undefined;
  /** In a replay, the pipeline whose events are replayed. */
  readonly replayOf?: string;
  /** In a replay, its handler as the user gave it. Default: the pipeline's own. */
  readonly userHandler?: object | undefined;
  readonly erased?: Erased | undefined;
  /** Stores when the events of these dead letters were handled. It is called before the letters are marked as handled. */
  readonly noteLate?: ((events: readonly OutboxEvent[]) => Promise<void>) | undefined;
  /** Whether a failure of the event is expected. It then gets no retry, and is no sign of an outage. */
  readonly expectsFailure?: (event: OutboxEvent) => boolean;
}

/** The state that all components of one ownership session share. */
export class SessionContext {
  readonly config: PipelineConfig;
  readonly stream: SourceStream;
  readonly log: Logger;
  readonly counters: Counters;
  readonly happenings: Happenings;
  readonly shared: SharedLimits | undefined;
  readonly expectsFailure: ContextOptions['expectsFailure'];
  readonly erased: Erased | undefined;
  /** Set before the session reads. */
  ids: IdCheck | undefined;
  stories: Storyteller | undefined;
  readonly noteLate: ContextOptions['noteLate'];
  /** Set if the handler is an inbox whose events share transactions. */
  readonly sharing: Sharing | null;
  readonly executor: Executor;
  readonly guard: OwnershipGuard;
  readonly gate: CallGate;
  readonly scope: HandlerScope;
  readonly witnesses: SessionWitnesses;
  /** Null in a replay. */
  readonly keyTypes: KeyTypeWatch | null;
  /** Included in every diagnostics message. */
  readonly labels: PipelineLabels;
  /** The contexts of calls that wait for the SQL store, before or after their handler. `handlerTimeout` does not run for them. */
  readonly untimed = new WeakSet<object>();
  /** The contexts of calls that a drain has aborted early, or a loss of ownership. Their failure says nothing about their events. */
  readonly cutShort = new WeakSet<object>();
  /** Admission waits for capacity, so no batch can grow until a call ends. */
  isLogPaused = false;

  constructor(
    options: ContextOptions,
    readonly signals: SessionSignals,
  ) {
    const { config, stream, log, shared, replayOf } = options;
    this.config = config;
    this.stream = stream;
    this.log = log;
    this.counters = options.counters ?? new Counters();
    this.happenings = options.happenings ?? new Happenings();
    this.shared = shared;
    this.erased = options.erased;
    this.noteLate = options.noteLate;
    this.expectsFailure = options.expectsFailure;
    const waiter = { wake: signals.dispatch };
    const storedConcurrency = config.parking.concurrency;
    // A rate limit counts calls, so it would let many times as many events through.
    const isLimited = (config.rateLimit ?? config.groups?.rateLimit) !== undefined;
    const sharing = isLimited ? null : sharingOf(options.userHandler ?? config.code.current?.handle);
    this.sharing = sharing;
    this.executor = new Executor({
      start: stream.offset.watermark,
      concurrency: config.concurrency,
      shared: shared && { permits: shared.permits, waiter },
      stored:
        storedConcurrency === undefined
          ? undefined
          : {
              concurrency: storedConcurrency,
              shared: shared?.releases && { permits: shared.releases, waiter },
            },
      ...batchLimits(config, sharing, stream),
      groups: config.groups,
      retry: config.retry,
      abbreviate: canonicalKey,
      random: Math.random,
    });
    const prove = stream.proveOwnership?.bind(stream) ?? null;
    this.guard = new OwnershipGuard({ log, prove, confirmed: signals.dispatch });
    const skips = config.onFailure === 'skip' && replayOf === undefined;
    const { groups } = this.executor;
    const { dispatch } = signals;
    const groupGate = groups && new GroupGate({ config, groups, log, skips, dispatch });
    this.gate = new CallGate(config, shared?.calls ?? callQueue(config, log), dispatch, skips, groupGate);
    const server = hasOutboxTable(stream.identity) ? outboxServerOf(stream.identity) : null;
    this.witnesses = new SessionWitnesses(options.witnesses);
    this.keyTypes = replayOf === undefined ? new KeyTypeWatch(options.keyTypes) : null;
    const isKept = (config.environment ?? config.deadLetters ?? config.partition ?? replayOf) !== undefined;
    const witnesses = isKept ? this.witnesses : undefined;
    const scope = { ...handlerScope(config, log, replayOf, server, options.storeServers), witnesses };
    this.scope = sharing === null ? scope : { ...scope, sharing, isBatched: false, acrossKeys: false };
    this.labels = { pipeline: this.scope.eventsOf, replay: replayOf === undefined ? null : config.name };
  }

  /** To be called after changing the executor from outside the dispatcher. */
  advance(): void {
    this.signals.settled();
    this.signals.dispatch();
  }
}

function batchLimits(
  { batch, groups, handlerTimeout, threads }: PipelineConfig,
  sharing: Sharing | null,
  stream: SourceStream,
): Pick<ExecutorOptions, 'batch' | 'batchNow' | 'acrossKeys'> {
  if (sharing === null)
    return {
      batch: batch?.max ?? 1,
      acrossKeys: batch?.across && { maxBytes: batch.maxBytes, groupOf: threads?.threadOf },
    };
  return {
    batch: MAX_SHARED,
    batchNow: isBacklog(stream) ? () => MAX_SHARED : () => sharing.size(handlerTimeout),
    // A batch of one key ends where its group changes, so that no transaction has two tenants.
    acrossKeys: groups === undefined ? { maxBytes: DEFAULT_MAX_BYTES } : undefined,
  };
}
