import type { OutboxEvent } from '@strandline/core';

/** Where the events of a handler call come from: the log (`live`), the dead-letter table (`letter`), or a replay. */
export type HandlerCallKind = 'live' | 'letter' | 'replay';

/**
 * How a handler call ended:
 *
 * - `settled`: the handler succeeded.
 * - `retry`: it failed, and will be called again with the same events.
 * - `narrowed`: a batch failed, in whole or in part. Its unsettled events will be delivered in other calls.
 * - `exhausted`: it failed and no retries are left, so the failure policy applies.
 * - `put-back`: the call does not count, because it was deferred, ownership was lost before it began, or another call
 *   ended its thread. Its events will be delivered again, and no attempt is spent.
 */
export type HandlerCallOutcome = 'settled' | 'retry' | 'narrowed' | 'exhausted' | 'put-back';

/** Wraps a handler call, and returns its result or throws its error. */
export type CallWrapper = (call: () => unknown) => unknown;

/** One handler call. Its start and end messages are the same object. */
export class HandlerCall {
  /** Null while the call is running. */
  outcome: HandlerCallOutcome | null = null;
  /** The handler's error; null unless it failed. */
  error: unknown = null;
  #wrapper: CallWrapper | null = null;
  #ended: ((call: HandlerCall) => void) | null = null;

  constructor(
    readonly pipeline: string,
    readonly replay: string | null,
    readonly kind: HandlerCallKind,
    /** The event, or the first one of a batch. */
    readonly event: OutboxEvent,
    readonly attempt: number,
    /** All events of a batch handler's call; null for a handler of single events. */
    readonly batch: readonly OutboxEvent[] | null,
    /** The batch may hold several keys, and a retry need not have the same events. */
    readonly acrossKeys = false,
  ) {}

  /**
   * Runs the handler inside a wrapper, such as `AsyncLocalStorage.run` or OpenTelemetry's `context.with`. Call it from a
   * `strandline:turn:start` listener. Unlike a store that is bound to the channel, it costs other calls nothing.
   */
  within(wrapper: CallWrapper): void {
    const inner = this.#wrapper;
    this.#wrapper = inner === null ? wrapper : (call) => wrapper(() => inner(call));
  }

  /**
   * Registers a listener for the end of this call only. Call it from a `strandline:turn:start` listener.
   */
  whenEnded(listener: (call: HandlerCall) => void): void {
    const before = this.#ended;
    this.#ended =
      before === null
        ? listener
        : (call) => {
            before(call);
            listener(call);
          };
  }

  /** A listener has called `within` or `whenEnded`. */
  get isFollowed(): boolean {
    return this.#wrapper !== null || this.#ended !== null;
  }

  end(outcome: HandlerCallOutcome, error: unknown): void {
    this.outcome = outcome;
    this.error = error;
    this.#ended?.(this);
  }

  /** Calls the handler inside the registered wrappers. */
  run(call: () => unknown): unknown {
    return this.#wrapper === null ? call() : this.#wrapper(call);
  }
}

/** The duration of one handler call. */
export interface Timing {
  readonly pipeline: string;
  readonly replay: string | null;
  readonly kind: HandlerCallKind;
  /** Seconds from the handler's call to its end, however it ended. */
  readonly duration: number;
  /**
   * Seconds from the commit of the event (the first one, in a batch) to the handler call. It compares the
   * source's clock with this machine's. Null except on the first attempt at a live event.
   */
  readonly sinceCommit: number | null;
}
