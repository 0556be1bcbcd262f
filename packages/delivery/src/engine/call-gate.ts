import {
  deferralOf,
  FailingHead,
  isKnownOutage,
  isRetryable,
  isSameError,
  shortError,
  wholeError,
  type ShortError,
  type FailureCharge,
  type Group,
  type OutboxEvent,
  type PermitWaiter,
  type Probe,
  type Strand,
} from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import type { CallQueue } from './call-queue.js';
import type { BreakerStatus, Destination } from './destination.js';
import type { GroupGate } from './group-gate.js';
import { isTimeout } from './group-troubles.js';
import type { CallContext } from './handler-context.js';
import type { PresumedLimits } from './presumed-limits.js';
import { Probes } from './probes.js';
import { isRefused } from './refusals.js';

export interface GateCharge extends FailureCharge {
  /** The breaker or a rate limit explains the failure, so it has spent no attempt and needs no warning of its own. */
  readonly excused: boolean;
}

/** Milliseconds. An inbox that cannot use its database defers its events more often than this. */
const INBOX_WAIT_SHOWN_FOR = 2_000;

/** A call that an outage has cut off also fails before another one succeeds, but it spends only an attempt or two. */
const ATTEMPTS_ALONE = 3;

/** During a known outage, a key's backoff stops growing at that of this attempt: 3.2 s on default settings. */
const OUTAGE_BACKOFF_STEPS = 6;

/** A session's access to the destination. The dispatcher asks it before each handler call, and reports the outcome. */
export class CallGate {
  /** The breaker's record of each event that has failed. */
  readonly heads = new WeakMap<OutboxEvent, FailingHead>();
  /** An untried key in the window that still receives events, and so is likely to be healthy. */
  activeKey: string | null = null;
  readonly limits: PresumedLimits;
  readonly #config: PipelineConfig;
  readonly #queue: CallQueue;
  readonly #destination: Destination;
  readonly #dispatcher: PermitWaiter;
  readonly #probes: Probes;
  #inboxRefusedAt = -Infinity;
  #hasSucceededSince = true;
  /** The number of the call that has succeeded last. */
  #lastSuccess = 0;
  /** The number of the last call that had begun at the first failure since a success; 0 without such a failure. */
  #failingSince = 0;
  #wasThrottled = false;
  #isDraining = false;
  /** What the latest call that met an outage has thrown. */
  #outageError: unknown;
  #inboxError: unknown;

  /**
   * @param dispatch called when the dispatcher, having been refused, may start a call
   * @param skips events that are out of retries are skipped
   */
  constructor(
    config: PipelineConfig,
    queue: CallQueue,
    dispatch: () => void,
    skips: boolean,
    readonly groups: GroupGate | null = null,
  ) {
    this.#config = config;
    this.#probes = new Probes(skips);
    this.#queue = queue;
    this.limits = queue.limits;
    this.#destination = queue.destination;
    this.#dispatcher = { wake: dispatch };
  }

  status(): BreakerStatus {
    return this.#destination.status();
  }

  /** Other routes may go on succeeding, and an attempt to connect may take long, so either sign is enough. */
  get awaitsInbox(): boolean {
    return !this.#hasSucceededSince || performance.now() - this.#inboxRefusedAt < INBOX_WAIT_SHOWN_FOR;
  }

  /** It changes whenever a newer call has done its work. */
  get lastSuccess(): number {
    return this.#lastSuccess;
  }

  /** The destination has asked all keys to wait, and no call has had another outcome since. */
  get wasThrottled(): boolean {
    return this.#wasThrottled;
  }

  /** Null unless there is an outage. Keys that fail alone are probes too, but their errors are not its cause. */
  get outageError(): ShortError | null {
    if (this.isPaused || this.#wasThrottled)
      return this.#outageError === undefined ? this.status().lastError : wholeError(this.#outageError);
    return this.awaitsInbox && this.#inboxError !== undefined ? wholeError(this.#inboxError) : null;
  }

  /**
   * When an event that keeps failing is given up for good, by a limit in the config: `always`, or only if no outage excuses
   * it. Null if its key is retried for ever.
   */
  get givesUp(): 'always' | 'outside outages' | null {
    const { parking, onFailure, retry, countsEveryCall } = this.#config;
    if (parking.schedule !== null && onFailure !== 'skip') return null;
    if (countsEveryCall || retry.maxElapsed < Infinity) return 'always';
    return retry.attempts < Infinity ? 'outside outages' : null;
  }

  /** Whether the event has kept failing while other calls succeeded. */
  failsAlone(event: OutboxEvent): boolean {
    const head = this.heads.get(event);
    return (
      head !== undefined &&
      (head.isPoison ||
        (head.attempts >= ATTEMPTS_ALONE && (head.inPipeline ?? head).firstCall <= this.#lastSuccess))
    );
  }

  /** @param cause undefined if the inbox has not tried its database for this event */
  inboxRefused(cause: unknown): void {
    this.#inboxError = cause ?? this.#inboxError;
    this.#inboxRefusedAt = performance.now();
    this.#hasSucceededSince = false;
  }

  /** All keys wait, for an outage or because the destination has asked for it. No key is to blame for its backlog. */
  get isPaused(): boolean {
    return this.#destination.isOpen || this.#destination.isThrottled;
  }

  /** Milliseconds for which the breaker has been open; 0 while it is closed. */
  get openFor(): number {
    return this.#destination.openFor;
  }

  /** Like `openFor`, but also while a group is down and no other has shown that the rest work. */
  get outageFor(): number {
    return Math.max(this.openFor, this.groups?.suspectedFor ?? 0);
  }

  /** Whether timeouts have opened the breaker, and the call began after the first failure. An earlier one may only be slow. */
  awaitsSilentDestination({ call }: CallContext): boolean {
    const isLater = this.#failingSince > 0 && call > this.#failingSince;
    return this.#destination.isOpen && isLater && isTimeout(this.#outageError);
  }

  /** Whether the dispatcher may start a call now. After a refusal it must call `serve`. */
  allows(): boolean {
    if (this.groups?.hasStarted === false || (this.#isDraining && this.#destination.isOpen)) return false;
    if (this.#probes.urgent !== null && this.#destination.isOpen) {
      const now = performance.now();
      if (this.#destination.readyAt(now, true) <= now) return true;
    }
    return this.#queue.allows(this.#dispatcher);
  }

  /** Null unless the dispatcher's next call is a probe. */
  nextProbe(): Probe | null {
    if (!this.#destination.isOpen) return null;
    const probe = this.#probes.next(this.activeKey);
    // A group that has had no call is more likely to work than any key of those that fail.
    return this.groups?.hasUntried === true ? { ...probe, key: this.#probes.urgent } : probe;
  }

  /** The dispatcher starts a call, which gets its numbers here. */
  begin({ group }: Strand, ctx: CallContext): void {
    this.#probes.began(this.#destination.isOpen);
    ctx.call = this.#destination.begin();
    this.limits.latestCall = ctx.call;
    if (group !== undefined && this.groups !== null) ctx.inGroup = this.groups.begin(group);
  }

  /** If a breaker is open, makes the strand its next probe, without the delay. */
  probeWith(strand: Strand): void {
    if (this.#destination.isOpen) this.#probes.urgent = strand.key;
    this.groups?.probeWith(strand);
  }

  /** Wakes the waiters that may start a call. */
  serve(): void {
    this.#queue.serve();
  }

  /** The session is ending, so no more probes start. */
  drain(): void {
    this.#isDraining = true;
    this.groups?.drain();
  }

  /** The dispatcher starts no more calls. */
  leave(): void {
    this.#queue.leave(this.#dispatcher);
    this.groups?.stop();
  }

  /** If the error is a refusal, and a breaker opens before the next success, calls `retry` when it closes again. */
  refundAfterOutage(group: Group | undefined, error: unknown, retry: () => void): void {
    if (!isRefused(this.#config.retry, error)) return;
    this.#destination.afterOutage(retry);
    this.groups?.destinationOf(group)?.afterOutage(retry);
  }

  /** The event has used up its retries before, or was singled out in a batch, so its failures cannot open the breaker. */
  failedBefore(event: OutboxEvent): void {
    this.#headOf(event).isPoison = true;
  }

  /** A dead letter cannot open the breaker with the error that it was stored with. */
  storedWith(event: OutboxEvent, error: ShortError): void {
    this.#headOf(event).storedError = error;
  }

  /** @param event the first one of a batch */
  succeeded(event: OutboxEvent, ctx: CallContext): void {
    const { call, attempt, didWork, inGroup } = ctx;
    this.#hasSucceededSince = true;
    this.#wasThrottled = false;
    if (didWork) {
      this.#lastSuccess = call;
      this.#failingSince = 0;
      this.limits.succeeded(event, ctx);
    }
    const head = attempt > 1 ? this.heads.get(event) : undefined;
    // An ignored event that has failed before depends on something that works again, such as the database of an inbox.
    const isSuccess = didWork || head !== undefined;
    if (isSuccess) this.#destination.succeeded(call, head?.inPipeline ?? head);
    else this.#destination.ignored(call);
    if (inGroup === undefined) return;
    if (isSuccess) this.groups?.succeeded(inGroup, call, head);
    else this.groups?.ended(inGroup, 'ignored');
  }

  /** The call was deferred, or not made after all. */
  withdrawn(ctx: CallContext): void {
    this.#ended(ctx, 'withdrawn');
  }

  /** A timeout counts towards opening the breaker at once, because the handler may never end. */
  timedOut(event: OutboxEvent, ctx: CallContext, error: unknown): void {
    this.#outageError = error;
    if (ctx.inGroup !== undefined) this.groups?.troubled(ctx.inGroup, error, true);
    this.#isOutage(ctx, event.key, this.#headOf(event), error);
  }

  /** Without a `handlerTimeout`, a long call may be normal. It counts as a timeout only for a group that is failing already. */
  hung({ inGroup }: CallContext): void {
    if (inGroup === undefined) return;
    inGroup.group.hasHung = true;
    if ((inGroup.group.trouble ?? inGroup.group.probe) !== null)
      this.groups?.troubled(inGroup, undefined, true);
  }

  /** A shared transaction has failed. The sharing may be the cause, but a timeout has cost the other groups a slot all the same. */
  sharedFailed({ inGroup, signal }: CallContext, error: unknown): void {
    if (inGroup === undefined) return;
    inGroup.group.takesOne = true;
    // An abandoned effect may only be slow, and `handlerTimeout` has been reported already.
    if (signal.aborted || deferralOf(error) !== null) return;
    if (this.groups?.troubles.hasTimedOut(inGroup, error) === true)
      this.groups.troubled(inGroup, error, false);
  }

  /** Whether the destination has asked the call's group to wait. */
  isThrottled({ inGroup }: CallContext): boolean {
    return this.groups?.destinationOf(inGroup?.group)?.isThrottled === true;
  }

  /** Pauses all keys, or those of the call's group, if the handler has asked for it. A presumed limit must be decided first. */
  obeyRateLimit({ rateLimited, notBefore, inGroup, isPresumed }: CallContext): void {
    if (isPresumed === true) return;
    if (rateLimited === 'pipeline') this.#destination.throttle(notBefore);
    else if (rateLimited === 'group' && inGroup !== undefined)
      this.groups?.throttle(inGroup.group, notBefore);
  }

  /** @param hasSuccessor another event waits for the strand's head */
  failed(strand: Strand, ctx: CallContext, error: unknown, hasSuccessor: boolean): GateCharge {
    const { retry, countsEveryCall } = this.#config;
    const { key, attempt } = strand;
    const head = this.#headOf(strand.head.event);
    // A halted event that is retried starts with a full set.
    if (attempt === 1) head.attempts = 0;
    if (head.storedError !== null) head.isPoison ||= isSameError(head.storedError, shortError(error));
    this.limits.decide([strand.head.event], ctx);
    this.obeyRateLimit(ctx);
    if (ctx.inGroup !== undefined) this.groups?.troubled(ctx.inGroup, error, ctx.signal.aborted);
    const isTransient = isRetryable(retry, error);
    const isEvidence = ctx.rateLimited === null && (isTransient || isRefused(retry, error));
    this.#ended(ctx, isEvidence ? 'ended' : 'withdrawn');
    const isOutage = isEvidence && this.#isOutage(ctx, key, head, error);
    // While the pipeline's breaker is open, one key of all groups is on trial, and not one of each.
    const group = this.#destination.isOpen ? undefined : ctx.inGroup?.group;
    const destination = this.groups?.destinationOf(group) ?? this.#destination;
    const { trial } = this.groups?.probesOf(group) ?? this.#probes;
    this.#wasThrottled = ctx.rateLimited === 'pipeline';
    if (this.#wasThrottled || (isOutage && !this.failsAlone(strand.head.event))) this.#outageError = error;
    // A key that a refusal has parked is released again if the breaker opens, but a skip cannot be undone.
    const mustBeSure =
      isEvidence &&
      trial !== null &&
      (destination.isSuspect(head) || this.#destination.isSuspect(head.inPipeline ?? head));
    const retryable = isTransient || isOutage || mustBeSure;
    if (countsEveryCall) return { retryable, attempts: attempt, excused: false };
    // The breaker excuses nothing while few keys fail or others succeed, as when one queue of several is full.
    if (isEvidence && isKnownOutage(error)) {
      const steps = isOutage ? 0 : Math.min(attempt, OUTAGE_BACKOFF_STEPS, retry.attempts - 1);
      return { retryable, attempts: steps, excused: isOutage };
    }
    const isOnTrial = isOutage && destination.isOpen && trial?.failed(strand, hasSuccessor) === true;
    const excused = retryable && (isOutage || ctx.rateLimited !== null) && !isOnTrial;
    if (!excused) head.attempts += 1;
    return { retryable, attempts: head.attempts, excused };
  }

  #ended({ call, inGroup }: CallContext, how: 'ended' | 'withdrawn'): void {
    this.#destination[how](call);
    if (inGroup !== undefined) this.groups?.ended(inGroup, how);
  }

  /** Reports a failure to the breakers. True if one of them puts it down to an outage. */
  #isOutage({ call, inGroup }: CallContext, key: string, head: FailingHead, error: unknown): boolean {
    const { groups } = this;
    this.#failingSince ||= this.limits.latestCall;
    if (groups === null || inGroup === undefined) return this.#destination.failed(call, key, head, error);
    const inPipeline = (head.inPipeline ??= new FailingHead());
    if (inPipeline.streak?.isOutage === true) head.attempts = 0;
    const isOfGroup = groups.failed(inGroup, call, key, head, error);
    // A group that fails on its own is to the pipeline what a poison key is to its group.
    inPipeline.isPoison = head.isPoison || !groups.isSuspect(inGroup.group);
    return this.#destination.failed(call, key, inPipeline, error, groups.isWidespread) || isOfGroup;
  }

  #headOf(event: OutboxEvent): FailingHead {
    const head = this.heads.get(event) ?? new FailingHead();
    this.heads.set(event, head);
    return head;
  }
}
