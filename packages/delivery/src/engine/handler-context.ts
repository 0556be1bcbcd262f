import { randomUUID } from 'node:crypto';
import {
  CALL_RECORD,
  isPresumedLimit,
  presumedLimit,
  millisecondsOf,
  type CallRecord,
  type Duration,
  type HandlerContext,
  type HandlerEnvironment,
  type Logger,
  type OutboxEvent,
  type ReplayNotes,
  type ReplayRun,
  type RetryAfterOptions,
  type Sharing,
  type Witnesses,
} from '@strandline/core';
import { failureOf } from '@strandline/core/mistakes';
import type { PipelineConfig } from '../config/config.js';
import { MAX_TIMEOUT } from '../config/validation.js';
import type { WatchedCall } from '../telemetry/call-watch.js';
import type { GroupCall } from './group-troubles.js';
import { idempotencyKey } from './idempotency-key.js';

/** Whether one key, its group or the whole pipeline waits after a rate-limited call. Null for any other call. */
export type RateLimited = 'key' | 'group' | 'pipeline' | null;

export const RATE_LIMITED: readonly RateLimited[] = [null, 'key', 'pipeline', 'group'];

/** The arguments of `ctx.retryAfter`. */
export interface RetryDelay {
  /** The least delay of the next attempt, in milliseconds. */
  readonly notBefore: number;
  readonly rateLimited: RateLimited;
  /** `rateLimited` is a webhook's guess, which `PresumedLimits` has yet to decide on. */
  readonly isPresumed?: boolean | undefined;
}

/** The second argument of `ctx.retryAfter` that sets this delay. */
export function optionsOf({ rateLimited, isPresumed }: RetryDelay): RetryAfterOptions {
  const scope = rateLimited ?? undefined;
  return isPresumed === true ? presumedLimit(scope) : { rateLimited: scope };
}

/** @throws RangeError */
export function retryDelayOf(delay: Duration, options?: RetryAfterOptions): RetryDelay {
  const notBefore = millisecondsOf(delay);
  if (!(notBefore >= 0 && notBefore <= MAX_TIMEOUT)) {
    throw new RangeError(
      `ctx.retryAfter(${String(delay)}): the delay must be 0 to ${String(MAX_TIMEOUT)} milliseconds.`,
    );
  }
  const rateLimited = options?.rateLimited ?? null;
  if (!RATE_LIMITED.includes(rateLimited))
    throw new RangeError("ctx.retryAfter: rateLimited must be 'key', 'group' or 'pipeline'.");
  return { notBefore, rateLimited, isPresumed: isPresumedLimit(options) };
}

export interface HandlerScope {
  readonly pipeline: string;
  /** The pipeline whose events these are. It differs from `pipeline` in a replay. */
  readonly eventsOf: string;
  /** Set before the session's first call. */
  environment?: HandlerEnvironment | undefined;
  readonly sessionId?: string | undefined;
  /** Replaces what the two names say. */
  readonly replay?: boolean | undefined;
  readonly replayRun?: ReplayRun | null | undefined;
  readonly replayNotes?: ReplayNotes | undefined;
  readonly usesLiveRecords?: boolean | undefined;
  readonly outboxServer?: string | null | undefined;
  readonly storeServers?: string | null | undefined;
  readonly witnesses?: Witnesses | undefined;
  readonly isBatched: boolean;
  readonly acrossKeys: boolean;
  readonly hasGroups?: boolean;
  readonly sharing?: Sharing | null;
  readonly log: Logger;
  readonly mistakes: PipelineConfig['mistakes'];
  /** Everything that committed before this time is settled and saved. Null when unknown. */
  settledBefore: string | null;
}

export function handlerScope(
  {
    name,
    batch,
    groups,
    replayRun,
    replayNotes,
    usesLiveRecords,
    mistakes,
  }: Pick<
    PipelineConfig,
    'name' | 'batch' | 'groups' | 'replayRun' | 'replayNotes' | 'usesLiveRecords' | 'mistakes'
  >,
  log: Logger,
  eventsOf: string = name,
  outboxServer: string | null = null,
  storeServers: string | null = null,
): HandlerScope {
  return {
    pipeline: name,
    eventsOf,
    environment: undefined,
    sessionId: randomUUID(),
    replayRun,
    replayNotes,
    usesLiveRecords,
    outboxServer,
    storeServers,
    isBatched: batch !== undefined,
    acrossKeys: batch?.across !== undefined,
    hasGroups: groups !== undefined,
    log,
    mistakes,
    settledBefore: null,
  };
}

/**
 * The context of one handler call. The signal and the logger are created on demand: most handlers use neither, and an
 * AbortController per event would cost more than the rest of the dispatch.
 */
export class CallContext implements HandlerContext, CallRecord {
  readonly attempt: number;
  readonly #head: OutboxEvent;
  readonly #scope: HandlerScope;
  #controller: AbortController | null = null;
  #aborted: ((reason: unknown) => void) | null = null;
  #mark: 'ignored' | 'handled' | null = null;
  #replay: boolean | undefined;
  #replayRun: ReplayRun | undefined;
  /** The least delay of the next attempt, in milliseconds. */
  notBefore = 0;
  rateLimited: RateLimited = null;
  /** See `RetryDelay`. */
  declare isPresumed?: boolean | undefined;
  /** The number that the `CallGate` has given this call. */
  call = 0;
  /** Set if there are groups. */
  declare inGroup?: GroupCall;
  /** Set if a diagnostics channel has a subscriber for this call. */
  watched: WatchedCall | null = null;
  // These are private, so that they can be set on a context that the handler has frozen.
  #unfinished: Set<Promise<void>> | null = null;
  #hasEnded = false;
  #unusedDelays = 0;

  /** @param head the event, or the first one of a batch */
  constructor(head: OutboxEvent, attempt: number, scope: HandlerScope) {
    this.attempt = attempt;
    this.#head = head;
    this.#scope = scope;
    (this as { [CALL_RECORD]?: CallRecord })[CALL_RECORD] = this;
  }

  get unfinished(): Set<Promise<void>> | null {
    return this.#unfinished;
  }

  set unfinished(calls: Set<Promise<void>> | null) {
    this.#unfinished = calls;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  set hasEnded(hasEnded: boolean) {
    this.#hasEnded = hasEnded;
  }

  /** False if every event that the call settles by returning was ignored. */
  get didWork(): boolean {
    return this.#mark !== 'ignored';
  }

  /** How many of the events that the call settles by returning were ignored. */
  get ignoredCount(): number {
    return this.#mark === 'ignored' ? 1 : 0;
  }

  get unusedDelays(): number {
    return this.#unusedDelays;
  }

  set unusedDelays(count: number) {
    this.#unusedDelays = count;
  }

  get mistakes(): HandlerScope['mistakes'] {
    return this.#scope.mistakes;
  }

  /** To be called when the handler has returned. Null if that is a success, and otherwise a promise that rejects. */
  failureIn(result: unknown): Promise<never> | null {
    const isPlain = result === undefined && this.#unfinished === null && this.#unusedDelays === 0;
    return isPlain ? null : failureOf(result, this);
  }

  markIgnored(_event: OutboxEvent): void {
    this.#mark ??= 'ignored';
  }

  markHandled(_event: OutboxEvent): void {
    this.#mark = 'handled';
  }

  setQueued(isQueued: boolean): void {
    if (this.inGroup !== undefined) this.inGroup.isQueued = isQueued;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  get pipeline(): string {
    return this.#scope.pipeline;
  }

  /** The pipeline whose event it is. */
  get eventsOf(): string {
    return this.#scope.eventsOf;
  }

  get environment(): HandlerEnvironment | undefined {
    return this.#scope.environment;
  }

  get sessionId(): string | undefined {
    return this.#scope.sessionId;
  }

  get hasGroups(): boolean {
    return this.#scope.hasGroups === true;
  }

  get sharing(): Sharing | null {
    return this.#scope.sharing ?? null;
  }

  get storeServers(): string | null {
    return this.#scope.storeServers ?? null;
  }

  get witnesses(): Witnesses | undefined {
    return this.#scope.witnesses;
  }

  get outboxServer(): string | null {
    return this.#scope.outboxServer ?? null;
  }

  get replay(): boolean {
    return this.#replay ?? this.#scope.replay ?? this.#scope.eventsOf !== this.#scope.pipeline;
  }

  setReplay(replay: boolean): void {
    this.#replay = replay;
  }

  get replayNotes(): ReplayNotes | undefined {
    const notes = this.#scope.replayNotes;
    return notes !== undefined && this.replay ? notes : undefined;
  }

  get replayRun(): ReplayRun | null {
    return this.#replayRun ?? this.#scope.replayRun ?? null;
  }

  setReplayRun(run: ReplayRun | undefined): void {
    this.#replayRun = run;
  }

  get usesLiveRecords(): boolean {
    return this.#scope.usesLiveRecords === true;
  }

  get settledBefore(): string | null {
    return this.#scope.settledBefore;
  }

  get idempotencyKey(): string {
    return this.idempotencyKeyOf(this.#head);
  }

  idempotencyKeyOf(event: OutboxEvent): string {
    return idempotencyKey(this.#scope.eventsOf, event, this.#scope.environment?.keyPart);
  }

  get log(): Logger {
    const { key, position } = this.#head;
    return this.#scope.log.child({ key, position, attempt: this.attempt });
  }

  retryAfter(delay: Duration, options?: RetryAfterOptions): void {
    this.setRetryDelay(retryDelayOf(delay, options));
    this.unusedDelays += 1;
  }

  retryEventAfter(_event: OutboxEvent, delay: Duration, options?: RetryAfterOptions): void {
    this.setRetryDelay(retryDelayOf(delay, options));
  }

  setRetryDelay({ notBefore, rateLimited, isPresumed }: RetryDelay): void {
    this.isPresumed = isPresumed;
    this.notBefore = notBefore;
    this.rateLimited = rateLimited;
  }

  abort(reason: unknown): void {
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
    this.#aborted?.(reason);
  }

  /** Registers one listener for the abort, without creating a signal. */
  onAbort(listener: (reason: unknown) => void): void {
    this.#aborted = listener;
    if (this.#controller?.signal.aborted === true) listener(this.#controller.signal.reason);
  }

  /** Like `onAbort`, but it keeps the earlier listeners. */
  addAbortListener(listener: (reason: unknown) => void): void {
    const earlier = this.#aborted;
    this.onAbort(listener);
    if (earlier === null) return;
    const both = (reason: unknown): void => {
      earlier(reason);
      listener(reason);
    };
    this.#aborted = both;
  }
}
