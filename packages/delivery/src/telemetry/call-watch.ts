import type { OutboxEvent } from '@strandline/core';
import { CHANNELS, type PipelineLabels } from './channels.js';
import { HandlerCall, type HandlerCallKind, type HandlerCallOutcome } from './handler-call.js';

const START = CHANNELS['strandline:turn:start'];
const END = CHANNELS['strandline:turn:end'];
const TIMED = CHANNELS['strandline:turn:timed'];

/**
 * The calls that are timed in each millisecond. Timing a call takes a microsecond and at full speed an event takes
 * four, so beyond this rate a sample is used. Calls are chosen before they start, so slow ones are as likely to be
 * sampled as fast ones.
 */
const TIMED_PER_MILLISECOND = 2;

/** A handler call that has a subscriber. */
export class WatchedCall {
  readonly #call: HandlerCall | null;
  readonly #timed: TimedCall | null;
  #hasEnded = false;

  constructor(call: HandlerCall | null, timed: TimedCall | null) {
    this.#call = call;
    this.#timed = timed;
  }

  /** Calls the handler inside the subscribers' wrappers. */
  run(invoke: () => unknown): unknown {
    return this.#call === null ? invoke() : this.#call.run(invoke);
  }

  /** Publishes the outcome. Only the first one counts: a batch has one for the call, then one for each failed key. */
  end(outcome: HandlerCallOutcome, error: unknown): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    if (outcome !== 'put-back') this.#timed?.end();
    const call = this.#call;
    if (call === null) return;
    call.end(outcome, error);
    if (END.hasSubscribers) END.publish(call);
  }
}

/** Publishes one kind of handler call on the diagnostics channels. */
export class CallWatch {
  readonly #labels: PipelineLabels;
  readonly #kind: HandlerCallKind;
  readonly #acrossKeys: boolean;
  #millisecond = 0;
  #left = 0;

  constructor(labels: PipelineLabels, kind: HandlerCallKind, acrossKeys = false) {
    this.#labels = labels;
    this.#kind = kind;
    this.#acrossKeys = acrossKeys;
  }

  /**
   * Called before every handler call. Returns null if the call has no subscriber.
   * @param wall the current `Date.now()`
   */
  begin(
    event: OutboxEvent,
    attempt: number,
    batch: readonly OutboxEvent[] | null,
    wall: number,
  ): WatchedCall | null {
    const hasSubscribers = START.hasSubscribers || END.hasSubscribers;
    const isTimed = TIMED.hasSubscribers && this.#takeSample(wall);
    if (!hasSubscribers && !isTimed) return null;
    const call = hasSubscribers ? this.#start(event, attempt, batch) : null;
    const timed = isTimed
      ? new TimedCall(this.#labels, this.#kind, this.#sinceCommit(event, attempt, wall))
      : null;
    return call === null && timed === null ? null : new WatchedCall(call, timed);
  }

  #takeSample(wall: number): boolean {
    if (wall !== this.#millisecond) {
      this.#millisecond = wall;
      this.#left = TIMED_PER_MILLISECOND;
    }
    this.#left -= 1;
    return this.#left >= 0;
  }

  /** Publishes the start. Returns null if no subscriber wraps the call or waits for its end. */
  #start(event: OutboxEvent, attempt: number, batch: readonly OutboxEvent[] | null): HandlerCall | null {
    const { pipeline, replay } = this.#labels;
    const call = new HandlerCall(pipeline, replay, this.#kind, event, attempt, batch, this.#acrossKeys);
    if (START.hasSubscribers) START.publish(call);
    return END.hasSubscribers || call.isFollowed ? call : null;
  }

  /** Seconds since the event was committed. This compares two clocks, so a negative result becomes 0. */
  #sinceCommit({ transaction }: OutboxEvent, attempt: number, wall: number): number | null {
    if (this.#kind !== 'live' || attempt > 1) return null;
    return Math.max(0, wall - Date.parse(transaction.commitTime)) / 1_000;
  }
}

class TimedCall {
  readonly #startedAt = performance.now();

  constructor(
    readonly labels: PipelineLabels,
    readonly kind: HandlerCallKind,
    readonly sinceCommit: number | null,
  ) {}

  end(): void {
    if (!TIMED.hasSubscribers) return;
    const { kind, sinceCommit } = this;
    const { pipeline, replay } = this.labels;
    const duration = (performance.now() - this.#startedAt) / 1_000;
    TIMED.publish({ pipeline, replay, kind, duration, sinceCommit });
  }
}
