import type { Logger } from '@strandline/core';

/** The fields of a handler's context that the producer uses. The context creates both lazily, on first access. */
export interface CallContext {
  readonly signal: AbortSignal;
  readonly log: Logger;
}

export interface PendingCount {
  size: number;
}

/** @param unwritten the index, among the caller's events, of the first record that was not written */
export type OnFailure = (error: unknown, unwritten: number) => void;

/**
 * Consecutive records of one key for one partition, from one handler call. They are written in order. The first record
 * that fails ends the submission, and no later record is sent.
 */
export class Submission {
  readonly context: CallContext;
  /** The sweep count at which the submission began. */
  readonly since: number;
  readonly #pending: PendingCount;
  readonly #resolve: () => void;
  readonly #reject: OnFailure;
  readonly #end: number;
  #next: number;
  #hasEnded = false;

  /**
   * Takes the promise's callbacks directly. There is one submission per event, so a wrapping closure would be costly.
   *
   * @param first the index of the first record among the caller's events
   */
  constructor(
    first: number,
    count: number,
    context: CallContext,
    since: number,
    pending: PendingCount,
    resolve: () => void,
    reject: OnFailure,
  ) {
    this.context = context;
    this.since = since;
    this.#next = first;
    this.#end = first + count;
    this.#pending = pending;
    this.#resolve = resolve;
    this.#reject = reject;
    pending.size += 1;
  }

  /** True once the submission has succeeded or failed. Its unsent records are then dropped. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  written(): void {
    this.#next += 1;
    if (this.#next < this.#end || this.#hasEnded) return;
    this.#finish();
    this.#resolve();
  }

  fail(error: unknown): void {
    if (this.#hasEnded) return;
    this.#finish();
    this.#reject(error, this.#next);
  }

  #finish(): void {
    this.#hasEnded = true;
    this.#pending.size -= 1;
  }
}
