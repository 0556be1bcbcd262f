import type { BatchLimits } from './batch-selection.js';
import { CallSlots, type SharedPermits } from './call-slots.js';
import { CrossKeyBatches } from './cross-key-batches.js';
import { invariant } from './errors.js';
import type { OutboxEvent } from './event.js';
import { FailedHeads } from './failed-heads.js';
import { HeldKeys, Holds } from './holds.js';
import { ParkedStrands } from './parked-strands.js';
import type { PermitWaiter } from './permits.js';
import type { Position } from './position.js';
import type { Probe } from './probe-choice.js';
import { Progress } from './progress.js';
import { isRetryable, retryDelay, type FailureCharge, type RetryPolicy } from './retry-policy.js';
import { StrandTable, type StrandCounts } from './strand-table.js';
import type { Strand } from './strand.js';

export interface ExecutorOptions {
  /** The initial watermark. */
  readonly start: Position;
  /** How many handler calls may run at once. */
  readonly concurrency: number;
  readonly shared?: SharedPermits | undefined;
  /** The most events in one handler call. */
  readonly batch: number;
  /** Given if a batch may hold several keys. Calls are then taken from `batches`. */
  readonly acrossKeys?: BatchLimits | undefined;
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
 * - an event is on exactly one strand, live or parked, until it is settled, and is settled once;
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
  readonly #options: ExecutorOptions;
  #batch: number;

  constructor(options: ExecutorOptions) {
    invariant(options.concurrency >= 1, 'concurrency must be at least 1');
    invariant(options.batch >= 1, 'a call without events would never settle its head');
    this.#options = options;
    this.#batch = options.batch;
    const heldKeys = new HeldKeys(options.abbreviate);
    this.progress = new Progress(options.start);
    this.strands = new StrandTable(this.progress, heldKeys);
    this.holds = new Holds(this.strands, heldKeys);
    this.failures = new FailedHeads(this.strands);
    this.parked = new ParkedStrands(this.strands, this.progress);
    this.slots = new CallSlots(options.concurrency, options.shared);
    const { acrossKeys, batch, random } = options;
    this.batches = acrossKeys === undefined ? null : new CrossKeyBatches(this, batch, acrossKeys, random);
  }

  /** Appends the next event of the log to its key's strand. */
  admit(event: OutboxEvent): void {
    const entry = this.progress.track(event);
    if (this.parked.size > 0 && this.parked.append(entry)) return;
    this.strands.append(entry);
  }

  /** Whether a strand is ready and this executor's own limits let it run. */
  get canTake(): boolean {
    return this.slots.hasFree && !this.holds.paused && this.strands.hasReady;
  }

  /**
   * Returns the next strand, now running with its events in flight, or null when none may run.
   *
   * @param probe given while the circuit breaker is open
   */
  take(probe: Probe | null = null): Strand | null {
    const { strands } = this;
    if (!this.canTake) return null;
    // Checked last, because a refusal joins the queue for a permit.
    if (!this.slots.acquire()) return null;
    const strand = probe === null ? strands.startNext() : strands.startProbe(probe, this.#options.random());
    // A retry has the same events, whatever has queued behind them since.
    if (strand.attempt === 0) strand.inFlight = strand.alone ? 1 : Math.min(this.#batch, strand.batchable);
    strand.attempt += 1;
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
    if (strand.state !== 'running' || !this.slots.markStuck()) return false;
    this.strands.move(strand, 'stuck');
    return true;
  }

  /**
   * Sets aside one permit for a call outside the strands, until `reclaim`. False when none is free.
   *
   * @param waiter woken when a shared permit is free
   */
  lend(waiter: PermitWaiter): boolean {
    return this.slots.lend(waiter);
  }

  reclaim(): void {
    this.slots.reclaim();
  }

  /** Changes the concurrency and batch size of later calls. */
  limit(concurrency: number, batch: number): void {
    this.slots.limit = concurrency;
    this.#batch = batch;
    if (this.batches !== null) this.batches.max = batch;
  }

  counts(): ExecutorCounts {
    const { unsettled, bytes, settled } = this.progress;
    return { unsettled, bytes, ...this.strands.counts(), parked: this.parked.size, settled };
  }

  #endCall({ key, state }: Strand): void {
    invariant(
      state === 'running' || state === 'stuck',
      () => `the strand of key ${JSON.stringify(key)} is not running`,
    );
    // Across keys, the slot belongs to the batch.
    if (this.batches === null) this.slots.release(state === 'stuck');
  }
}
