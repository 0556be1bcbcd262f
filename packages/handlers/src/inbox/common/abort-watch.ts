import { callRecordOf, readThrown, type HandlerContext } from '@strandline/core';

export function isTimeout(reason: unknown): boolean {
  return readThrown(reason).code === 'HANDLER_TIMEOUT';
}

/**
 * Ends the waits of one transaction when its call is aborted. It avoids `ctx.signal` where it can: the pipeline creates
 * the signal on demand, and that costs as much as the rest of the inbox's own work for an event.
 */
export class AbortWatch {
  isAborted = false;
  #reason: unknown;
  #reject: ((reason: unknown) => void) | null = null;
  readonly #signal: AbortSignal | null = null;
  readonly startedAt = performance.now();
  #allowance: number;
  #timer: NodeJS.Timeout | undefined;

  /** @param allowance milliseconds that the transaction may take although its call has timed out. Other aborts count at once. */
  constructor(ctx: HandlerContext, allowance = 0) {
    this.#allowance = allowance;
    const record = callRecordOf(ctx);
    // A copy of the context has the same record, but may have a signal of its own.
    if (record?.addAbortListener !== undefined && Object.is(record, ctx)) {
      record.addAbortListener(this.#abort);
      return;
    }
    // A signal aborts only once, so it would not tell of a loss of ownership after the timeout.
    if (allowance > 0) record?.addAbortListener?.(this.#abort);
    const { signal } = ctx;
    this.#signal = signal;
    if (signal.aborted) this.#onSignal();
    signal.addEventListener('abort', this.#onSignal);
  }

  throwIfAborted(): void {
    if (this.isAborted) throw this.#reason;
  }

  /**
   * Starts the work unless the call is aborted, and rejects with the reason as soon as it is. The work cannot be
   * canceled, so `late` receives a result that arrives afterwards. Only one wait may be in progress.
   */
  wait<T>(work: () => Promise<T>, late?: (result: T) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      this.throwIfAborted();
      this.#reject = reject;
      work().then((result) => {
        if (this.isAborted) late?.(result);
        else resolve(result);
      }, reject);
    });
  }

  /** Calls the listener at an abort, in place of ending a wait. Null removes it. */
  listen(listener: ((reason: unknown) => void) | null): void {
    this.#reject = listener;
  }

  close(): void {
    this.#allowance = 0;
    clearTimeout(this.#timer);
    this.#signal?.removeEventListener('abort', this.#onSignal);
  }

  readonly #onSignal = (): void => {
    this.#abort(this.#signal?.reason);
  };

  readonly #abort = (reason: unknown): void => {
    const left = this.startedAt + this.#allowance - performance.now();
    if (left > 0 && isTimeout(reason)) this.#timer ??= setTimeout(this.#end, left, reason);
    else this.#end(reason);
  };

  readonly #end = (reason: unknown): void => {
    if (this.isAborted) return;
    this.isAborted = true;
    this.#reason = reason;
    this.#reject?.(reason);
  };
}
