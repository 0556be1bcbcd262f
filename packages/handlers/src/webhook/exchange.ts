import type { Dispatcher } from 'undici';
import type { WebhookResponse } from './outcome.js';
import { REPORT_TYPE } from './report.js';

/** Bytes of a response body that are read so that its connection can be reused. A longer body closes the connection. */
const MAX_BODY_BYTES = 64 * 1024;
/** Bytes of a failure report. */
const MAX_REPORT_BYTES = 4 * 1024 * 1024;
/** Milliseconds allowed for the response body after the status has arrived. */
const BODY_TIMEOUT = 1_000;

export class ResponseTimeoutError extends Error {
  override readonly name = 'ResponseTimeoutError';
}

interface ExchangeRequest {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  /** Milliseconds, counted from when the request is sent on an open connection. */
  readonly timeout: number;
  readonly signal: AbortSignal;
  /** Whether the response may be a failure report. */
  readonly isBatch: boolean;
}

/**
 * Posts one request and resolves with its response. Rejects with undici's error, `ResponseTimeoutError` or the signal's
 * reason, but only once the request has been dequeued or its connection is closed.
 */
export function exchange(pool: Dispatcher, request: ExchangeRequest): Promise<WebhookResponse> {
  return new Promise((resolve, reject) => {
    const handler = new Exchange(request, resolve, reject);
    if (request.signal.aborted) handler.abort(request.signal.reason);
    else
      pool.dispatch(
        {
          method: 'POST',
          origin: request.url.origin,
          path: request.url.pathname + request.url.search,
          headers: request.headers as Record<string, string>,
          body: request.body,
        },
        handler,
      );
  });
}

/**
 * Handles undici's callbacks for one request.
 *
 *     queued ──onRequestStart──► sent ──onResponseStart──► answered ──┐
 *        └────────┴── an error, the timeout, the signal ───┴──────────┴──► ended
 *
 * Once the status has arrived, it decides the outcome, even if the body fails.
 */
class Exchange implements Dispatcher.DispatchHandler {
  readonly #request: ExchangeRequest;
  readonly #resolve: (response: WebhookResponse) => void;
  readonly #reject: (reason: unknown) => void;
  readonly #onAbort = (): void => {
    this.abort(this.#request.signal.reason);
  };
  #state: 'queued' | 'sent' | 'answered' | 'ended' = 'queued';
  #controller: Dispatcher.DispatchController | null = null;
  #timer: NodeJS.Timeout | undefined;
  #response: WebhookResponse | null = null;
  /** Holds the bytes of a failure report; null for any other response. */
  #report: Buffer | null = null;
  #read = 0;

  constructor(
    request: ExchangeRequest,
    resolve: (response: WebhookResponse) => void,
    reject: (reason: unknown) => void,
  ) {
    this.#request = request;
    this.#resolve = resolve;
    this.#reject = reject;
    request.signal.addEventListener('abort', this.#onAbort, { once: true });
  }

  onRequestStart(controller: Dispatcher.DispatchController): void {
    if (this.#state === 'ended') {
      // The request was aborted while it waited for a connection. Throwing sends nothing and keeps the connection.
      throw new Error('aborted');
    }
    this.#state = 'sent';
    this.#controller = controller;
    const { timeout } = this.#request;
    this.#timer = setTimeout(() => {
      this.abort(new ResponseTimeoutError());
    }, timeout);
  }

  onResponseStart(
    _controller: Dispatcher.DispatchController,
    status: number,
    headers: Readonly<Record<string, string | string[] | undefined>>,
  ): void {
    if (status < 200) return; // an interim response, such as 103
    const retryAfter = [headers['retry-after'] ?? null].flat()[0] ?? null;
    this.#state = 'answered';
    if (this.#request.isBatch && REPORT_TYPE.test(String(headers['content-type']))) {
      // The report is part of the response, so the request's timeout keeps running.
      this.#response = { status, retryAfter, report: null };
      this.#report = Buffer.alloc(0);
      return;
    }
    this.#response = { status, retryAfter };
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.abort(new ResponseTimeoutError());
    }, BODY_TIMEOUT);
  }

  onResponseData(controller: Dispatcher.DispatchController, chunk: Uint8Array): void {
    const offset = this.#read;
    this.#read += chunk.length;
    if (this.#read > (this.#report === null ? MAX_BODY_BYTES : MAX_REPORT_BYTES)) {
      controller.abort(new Error('response body too large'));
    } else if (this.#report !== null) {
      // Chunks are copied, because each one costs about 100 bytes of heap, and a receiver may send one for every byte.
      if (this.#read > this.#report.length)
        this.#report = Buffer.concat([this.#report], Math.min(2 * this.#read, MAX_REPORT_BYTES));
      this.#report.set(chunk, offset);
    }
  }

  /**
   * undici frees the connection in the next event loop iteration, and a request before that would open another one. The
   * exchange therefore ends after that iteration.
   */
  onResponseEnd(): void {
    if (this.#response !== null && this.#report !== null && this.#read <= MAX_REPORT_BYTES)
      this.#response = { ...this.#response, report: this.#report.subarray(0, this.#read) };
    queueMicrotask(() => {
      setImmediate(() => {
        this.#end(null);
      });
    });
  }

  onResponseError(_controller: Dispatcher.DispatchController, error: Error): void {
    this.#end(error);
  }

  /** Ends the request. If it has been sent, its connection is closed. */
  abort(reason: unknown): void {
    // undici calls onResponseError, and then closes the connection in the same event loop iteration.
    this.#controller?.abort(reason as Error);
    this.#end(reason);
  }

  #end(failure: unknown): void {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    clearTimeout(this.#timer);
    this.#request.signal.removeEventListener('abort', this.#onAbort);
    if (this.#response === null) this.#reject(failure);
    else this.#resolve(this.#response);
  }
}
