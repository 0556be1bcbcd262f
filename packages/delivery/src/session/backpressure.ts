import type { OutboxEvent } from '@strandline/core';
import type { DeadLetterQueue } from '../dead-letters/dead-letter-queue.js';
import type { Committer } from '../engine/committer.js';
import type { SessionContext } from '../engine/session-context.js';
import type { WindowShare } from '../engine/shared-window.js';
import { problemWarning } from '../support/warnings.js';
import { emit } from '../telemetry/channels.js';
import type { PauseReason } from '../telemetry/states.js';

/** Free capacity, in events, needed to resume. It saves a wake-up per event, and is small so that a nearly full window stays usable. */
const HYSTERESIS = 64;
/**
 * Admission pauses at this many ready keys, or `READY_PER_CALL` times the concurrency if that is more. Further events would
 * only wait here instead of in the log and reach the old heap, where collecting them cost as much as handling them.
 */
const READY = 1_024;
const READY_PER_CALL = 4;
/**
 * Events per millisecond. Batches across keys that are handled more slowly get the whole window, because slow keys are
 * found, and overflow to the dead-letter table, only when their events accumulate in it.
 */
const FAST_BATCHES = 2;
/** Milliseconds after which a pause that needs attention is logged. */
const REPORT_AFTER = 2_000;

type Limit = Exclude<PauseReason, 'operator' | 'replay'>;

/** Decides when admission must wait, and publishes the reason. */
export class Backpressure {
  /** Why the log is not being read. An operator's pause takes precedence over a limit. */
  reason: PauseReason | null = null;
  /** The reason while all keys are held back. */
  pausedBy: Exclude<PauseReason, Limit> = 'operator';
  readonly #context: SessionContext;
  readonly #committer: Committer;
  readonly #deadLetters: DeadLetterQueue | null;
  readonly #maxReady: number;
  readonly #share: WindowShare | undefined;
  /** The number of admitted events at which the ready events are counted again. */
  #recountAt = 0;
  #limit: Limit | null = null;
  #since = 0;
  #waiter: (() => void) | null = null;
  #stopped = false;

  constructor(context: SessionContext, committer: Committer, deadLetters: DeadLetterQueue | null) {
    const { config, executor, shared } = context;
    this.#context = context;
    this.#committer = committer;
    this.#deadLetters = deadLetters;
    // The batches of one key fill better when strands are left to grow, and only a group that has been read gets its turn.
    this.#maxReady =
      (config.batch ?? config.groups) === undefined
        ? Math.max(READY, READY_PER_CALL * config.concurrency)
        : Infinity;
    this.#share = shared?.window.join(executor.progress, this.recheck);
  }

  blocks(event: OutboxEvent): boolean {
    return this.#limitReached(event, 0) !== null;
  }

  /** Resolves when the event fits, or after `stop`. */
  async waitForCapacity(event: OutboxEvent): Promise<void> {
    const { config, executor, signals } = this.#context;
    const began = performance.now();
    const spare = Math.min(HYSTERESIS, Math.floor(config.window.events / 8));
    this.publish(this.#limitReached(event, 0));
    // The window may be full of this batch's earlier events.
    signals.dispatch();
    const report = setTimeout(this.#reportStall, REPORT_AFTER);
    await new Promise<void>((resolve) => {
      this.#waiter = () => {
        const limit = this.#limitReached(event, spare);
        if (this.#stopped || limit === null) resolve();
        else this.publish(limit);
      };
      this.#waiter();
    });
    clearTimeout(report);
    this.#waiter = null;
    if (executor.batches !== null && (performance.now() - began) * FAST_BATCHES > executor.batches.max)
      this.#recountAt = this.#admitted() + config.window.events;
    this.publish(null);
  }

  readonly recheck = (): void => this.#waiter?.();

  settled(): void {
    this.recheck();
    this.#share?.settled();
  }

  /** Ends admission permanently. */
  stop(): void {
    this.#stopped = true;
    this.recheck();
  }

  isStopped(): boolean {
    return this.#stopped;
  }

  /** Returns this partition's share of the window to the others. */
  close(): void {
    this.#share?.leave();
  }

  /** Updates `reason` after the limit or the operator's pause has changed. */
  publish(limit: Limit | null = this.#limit): void {
    const { executor, counters, labels } = this.#context;
    const before = this.reason;
    const reason = executor.holds.paused ? this.pausedBy : limit;
    this.#limit = limit;
    this.#context.isLogPaused = limit !== null;
    if (reason === before) return;
    this.reason = reason;
    counters.pause(reason);
    const now = performance.now();
    const duration = (now - this.#since) / 1_000;
    this.#since = now;
    if (before !== null) emit('strandline:pause:end', () => ({ ...labels, reason: before, duration }));
    if (reason !== null) emit('strandline:pause:begin', () => ({ ...labels, reason }));
  }

  /** With `overflow: 'park'`, a key at its limit is diverted to the dead-letter table instead of blocking. */
  #limitReached({ key, bytes }: OutboxEvent, spare: number): Limit | null {
    const { window, maxPerKey, overflow } = this.#context.config;
    const { strands, progress } = this.#context.executor;
    const catchUp = this.#deadLetters?.catchUp;
    if (maxPerKey < Infinity && strands.depth(key) >= maxPerKey && catchUp?.isAhead(key) !== true) {
      if (overflow === 'pause') return 'key';
      this.#deadLetters?.followers.overflow(key);
    }
    // Each running call parses a second copy, so a window of large events must not overshoot. Below half of it any event passes, or
    // one small halted event would keep a very large one out for good.
    const needed = 2 * progress.bytes < window.bytes ? 0 : bytes;
    const isFull =
      this.#share?.isFull(spare) ??
      (progress.unsettled + spare >= window.events || progress.bytes + needed > window.bytes);
    // A single event larger than the window must pass, and so must the events that a failed head waits for.
    if (isFull && progress.unsettled > 0 && catchUp?.waitsForLog !== true) return 'window';
    if (this.#committer.isBehind) return 'offsets';
    // An open breaker needs the whole window, to find a healthy key behind poison keys.
    const hasEnough = strands.ready + spare >= this.#maxReady || this.#hasNextBatch();
    return hasEnough && this.#context.gate.openFor === 0 ? 'handlers' : null;
  }

  /**
   * The counterpart of `READY` across keys: every slot is taken, and the next batch is full. The check scans the ready queue,
   * so it is repeated only after the missing number of events has been admitted.
   */
  #hasNextBatch(): boolean {
    const { batches, slots } = this.#context.executor;
    // Each thread needs a batch of its own keys, which only the whole window provides.
    if (batches === null || slots.hasFree('live') || this.#context.config.threads !== undefined) return false;
    const admitted = this.#admitted();
    if (admitted < this.#recountAt) return false;
    const missing = batches.missingEvents();
    if (missing > 0) this.#recountAt = admitted + Math.max(missing, HYSTERESIS);
    return missing === 0;
  }

  #admitted(): number {
    const { settled, unsettled } = this.#context.executor.progress;
    return settled + unsettled;
  }

  readonly #reportStall = (): void => {
    const { executor, log } = this.#context;
    const { halted, held, unsettled, bytes } = executor.counts();
    const { unsaved, awaited } = this.#committer;
    const code = awaited === 'SQL store' ? 'SQL_STORE_UNWRITABLE' : 'OFFSETS_UNREACHABLE';
    if (this.#limit === 'offsets')
      log.warn(
        { unsaved, ...problemWarning(code) },
        `paused: the ${awaited} is unreachable, and the limit of unsaved events is reached`,
      );
    else if (halted > 0 || held > 0)
      log.warn(
        { halted, held, unsettled, bytes, ...problemWarning(halted > 0 ? 'KEYS_HALTED' : 'KEYS_HELD') },
        'paused: the window is full, and halted or held keys occupy part of it',
      );
  };
}
