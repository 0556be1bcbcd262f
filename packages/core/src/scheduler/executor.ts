import type { BatchLimits } from './batches/batch-selection.js';
import { CallSlots, type CallLimit } from './strands/call-slots.js';
import type { Probe } from '../pacing/circuit-breaker.js';
import { CrossKeyBatches } from './batches/cross-key-batches.js';
import { invariant } from '../errors/errors.js';
import type { OutboxEvent } from '../events/event.js';
import { FailedHeads } from './failed-heads.js';
import { Groups, type GroupOptions } from './groups/groups.js';
import { HeldKeys, Holds } from './strands/holds.js';
import { ParkedStrands } from './parked-strands.js';
import type { Position } from '../position.js';
import { chooseProbe } from './probe-choice.js';
import { Progress } from './strands/progress.js';
import { isRetryable, retryDelay, type FailureCharge, type RetryPolicy } from '../pacing/retry-policy.js';
import { StrandTable, type StrandCounts } from './strands/strand-table.js';
import { Entry, type Group, type Lane, type Strand } from './strands/strand.js';

export interface ExecutorOptions extends CallLimit {
  /** The initial watermark. */
  readonly start: Position;
  /** A limit of their own for the calls with dead letters. Without it they share `concurrency`. */
  readonly stored?: CallLimit | undefined;
  /** The most events in one handler call. */
  readonly batch: number;
  /** A lower limit that may change from call to call. With it, an event that has failed is retried alone, and a probe has one event. */
  readonly batchNow?: (() => number) | undefined;
  /** Given if a batch may hold several keys. Calls are then taken from `batches`. */
  readonly acrossKeys?: BatchLimits | undefined;
  /** Given if groups of events take turns. Not with `acrossKeys` or `shared`. */
  readonly groups?: GroupOptions | undefined;
  readonly retry: RetryPolicy;
  /** The other name under which a key can be held. */
  readonly abbreviate?: (key: string) => string;
  /** Returns a number in [0, 1). */
  readonly random: () => number;
}

/** What follows a failed handler call. */
export type FailureDecision =
  | { readonly outcome: 'retry'; /** On the clock that `fail` was given. */ readonly dueAt: number }
  /** The key is held: the next attempt starts when it is released. */
  | { readonly outcome: 'held' }
  /** No retries are left: the strand waits for a decision through `FailedHeads`. */
  | { readonly outcome: 'exhausted' };

/** Counts for status and metrics. */
export interface ExecutorCounts extends StrandCounts {
  /** Events that were admitted and are not settled yet. */
  readonly unsettled: number;
  /** The size of the unsettled events, in bytes. */
  readonly bytes: number;
  /** Keys whose events go to the dead-letter table. */
  readonly parked: number;
  /** Events settled since the start. */
  readonly settled: number;
}

/**
 * Decides which strand runs next. It has no clock, promise or I/O: the caller runs what `take` returns and reports the
 * outcome. Everything off that path belongs to one of its parts.
 *
 * Invariants:
 * - an admitted event is on exactly one strand, live or parked, until it is settled, and is settled once;
 * - a key has at most one handler call in flight, for its oldest events;
 * - a parked key's events come after all events of its live strand, and are stored in order.
 */
export class Executor {
  readonly progress: Progress;
  readonly strands: StrandTable;
  readonly holds: Holds;
  readonly failures: FailedHeads;
  readonly parked: ParkedStrands;
  readonly slots: CallSlots;
  readonly batches: CrossKeyBatches | null;
  readonly groups: Groups | null;
  readonly #options: ExecutorOptions;

  constructor(options: ExecutorOptions) {
    invariant(options.concurrency >= 1, 'concurrency must be at least 1');
    invariant(options.batch >= 1, 'a call without events would never settle its head');
    this.#options = options;
    const heldKeys = new HeldKeys(options.abbreviate);
    this.progress = new Progress(options.start);
    this.groups = options.groups === undefined ? null : new Groups(options.groups, options.concurrency);
    this.strands = new StrandTable(this.progress, heldKeys, this.groups);
    this.holds = new Holds(this.strands, heldKeys);
    this.failures = new FailedHeads(this.strands);
    this.parked = new ParkedStrands(this.strands, this.progress);
    this.slots = new CallSlots(options, options.stored);
    const { acrossKeys, batch, batchNow } = options;
    this.batches = acrossKeys === undefined ? null : new CrossKeyBatches(this, batch, acrossKeys, batchNow);
  }

  /** Appends the next event of the log to its key's strand. */
  admit(event: OutboxEvent): void {
    const entry = new Entry(event);
    this.progress.track(entry);
    this.groups?.track(entry);
    if (this.parked.size > 0 && this.parked.append(entry)) return;
    this.strands.append(entry);
  }

  /** In place of `admit`, when the next event of the log is the one that this strand has taken from beyond the window. */
  adopt(strand: Strand): void {
    invariant(
      strand.origin === 'ahead',
      () => `the key ${JSON.stringify(strand.key)} is not ahead of the log`,
    );
    strand.origin = 'log';
    this.progress.track(strand.head);
    this.groups?.track(strand.head);
  }

  /** Whether a strand is ready and this executor's own limits let it run. */
  get canTake(): boolean {
    return !this.holds.paused && (this.#canStart('live') || this.#canStart('stored'));
  }

  /**
   * Returns the next strand, now running with its events in flight, or null when none may run.
   *
   * @param probe given while the circuit breaker is open
   */
  take(probe: Probe | null = null): Strand | null {
    if (this.holds.paused) return null;
    const strand = probe === null ? this.#startNext() : this.startProbe(probe);
    if (strand === null) return null;
    const { batch, batchNow } = this.#options;
    const takesOne = batchNow !== undefined && (probe !== null || strand.group?.takesOne === true);
    // A retry has the same events, whatever has queued behind them since.
    if (strand.attempt === 0)
      strand.inFlight =
        takesOne || strand.alone || this.slots.isExclusive
          ? 1
          : Math.min(batchNow?.() ?? batch, strand.batchable);
    strand.attempt += 1;
    if (strand.group !== undefined) this.groups?.began(strand, strand.group);
    return strand;
  }

  /**
   * Takes a slot for the ready strand that suits a probe of the circuit breaker, and makes it running.
   *
   * @param group given if the breaker is that of one group
   */
  startProbe(probe: Probe, group?: Group): Strand | null {
    const lanes = (['stored', 'live'] as const).filter((lane) => this.#canStart(lane));
    const strand = chooseProbe(this.#probeCandidates(probe, lanes, group), probe, this.#options.random);
    if (strand === undefined || !this.slots.acquire(strand.lane)) return null;
    this.strands.move(strand, 'running');
    return strand;
  }

  /** Settles the events of a successful call. */
  succeed(strand: Strand): void {
    this.#endCall(strand);
    this.strands.settleInFlight(strand);
  }

  /**
   * Records a failed call. The head stays the head.
   *
   * @param notBefore the least delay of the next attempt, in milliseconds
   * @param charge by default every call spends an attempt
   */
  fail(strand: Strand, error: unknown, now: number, notBefore = 0, charge?: FailureCharge): FailureDecision {
    this.#endCall(strand);
    strand.failed(error, now);
    const { retry, random } = this.#options;
    const { retryable, attempts } = charge ?? {
      retryable: isRetryable(retry, error),
      attempts: strand.attempt,
    };
    const jitter = random();
    const delay = retryable ? retryDelay(retry, attempts, now - strand.firstFailedAt, jitter) : null;
    if (delay === null) {
      this.strands.move(strand, 'exhausted');
      return { outcome: 'exhausted' };
    }
    if (this.holds.has(strand.key)) {
      this.strands.move(strand, 'held');
      return { outcome: 'held' };
    }
    strand.tryAgainAt(now + Math.max(delay, notBefore));
    this.strands.move(strand, 'backoff');
    return { outcome: 'retry', dueAt: strand.dueAt };
  }

  /** Requeues a running strand without spending an attempt. */
  putBack(strand: Strand): void {
    this.#endCall(strand);
    this.strands.putBack(strand);
  }

  /** Like `putBack`, but the strand waits in backoff until `dueAt`. */
  defer(strand: Strand, dueAt: number): void {
    this.#endCall(strand);
    strand.attempt -= 1;
    const isHeld = this.holds.has(strand.key);
    if (!isHeld) strand.tryAgainAt(dueAt);
    this.strands.move(strand, isHeld ? 'held' : 'backoff');
  }

  /**
   * Stops counting a timed-out call against the concurrency; its key still waits for it. Returns false and changes nothing
   * when as many calls are stuck as may run.
   */
  markStuck(strand: Strand): boolean {
    if (strand.state !== 'running' || !this.slots.markStuck(strand.lane)) return false;
    this.strands.move(strand, 'stuck');
    if (strand.group !== undefined) this.groups?.stuck(strand, strand.group);
    return true;
  }

  counts(): ExecutorCounts {
    const { unsettled, bytes, settled } = this.progress;
    return { unsettled, bytes, ...this.strands.counts(), parked: this.parked.size, settled };
  }

  #canStart(lane: Lane): boolean {
    return this.strands.queueOf(lane).size > 0 && this.slots.hasFree(lane);
  }

  #startNext(): Strand | null {
    const { slots, strands } = this;
    const lane = slots.acquireNext(strands.queueOf('live').size > 0, strands.queueOf('stored').size > 0);
    if (lane === null) return null;
    const group = this.groups?.[lane].first?.group;
    const probe = group?.probe ?? null;
    if (probe === null) return strands.startNext(lane);
    // Its probe may be in either lane.
    slots.release(lane, false);
    return this.startProbe(probe, group);
  }

  #probeCandidates({ key }: Probe, lanes: readonly Lane[], own: Group | undefined): Strand[] {
    const { groups, strands } = this;
    if (groups === null) return lanes.flatMap((lane) => strands.queueOf(lane).toArray());
    const named = key === null ? undefined : strands.get(key);
    const mayRun =
      named?.state === 'ready' &&
      named.group !== undefined &&
      groups.allows(named.group) &&
      lanes.includes(named.lane);
    const group = own ?? (mayRun ? named.group : groups.nextToProbe(lanes));
    return group === undefined ? [] : groups.probeCandidates(group, lanes, key, this.#options.random());
  }

  #endCall(strand: Strand): void {
    const { key, state, lane, group } = strand;
    invariant(
      state === 'running' || state === 'stuck',
      () => `the strand of key ${JSON.stringify(key)} is not running`,
    );
    // Across keys, the slot belongs to the batch.
    if (this.batches === null) this.slots.release(lane, state === 'stuck');
    if (group !== undefined) this.groups?.ended(strand, group);
  }
}
