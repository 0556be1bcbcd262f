import { setTimeout as sleep } from 'node:timers/promises';
import { withJitter } from '@strandline/core/timing';
import {
  backoff,
  isServerAway,
  remedyOf,
  StrandlineError,
  type Logger,
  type SourceStatus,
} from '@strandline/core';
import type { ReaderConfig } from '../options/reader-options.js';

/** Milliseconds before opening starts over. */
export const START_OVER_DELAY = 100;

/** Internal: another process or the server changed something while the source was opening, so opening starts again. */
export class StartOverError extends Error {
  override readonly name = 'StartOverError';
}

interface ReconnectorOptions {
  /** The first and the longest delay, in milliseconds. */
  readonly delays: ReaderConfig['reconnect'];
  readonly closing: AbortSignal;
  readonly log: Logger;
  /** Logged before each attempt, with the reason and the delay. */
  readonly warning: string;
  /** Gives a failure its code. It is waited out if the result is a transient `StrandlineError`, and is otherwise thrown. */
  explain(error: unknown): Promise<unknown>;
}

/**
 * Replaces a stream's connection, with backoff. A server can accept each new connection and then fail it at the same place in
 * the log, so the delay starts over only once a connection has delivered an event, or has lasted for the longest delay.
 */
export class Reconnector {
  readonly #options: ReconnectorOptions;
  #attempt = 0;
  #connectedAt = 0;
  #count = 0;
  #isActive = false;
  #failure: Pick<SourceStatus, 'failure' | 'failureRemedy'> = {};

  constructor(options: ReconnectorOptions) {
    this.#options = options;
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  get status(): Pick<SourceStatus, 'reconnects' | 'failure' | 'failureRemedy'> {
    return { reconnects: this.#count, ...this.#failure };
  }

  delivered(): void {
    this.#attempt = 0;
  }

  /** Calls `connect` until it succeeds or an error is permanent. Returns null if `closing` aborts. */
  async run<T>(failure: unknown, connect: () => Promise<T>): Promise<T | null> {
    const { delays, closing, log, warning } = this.#options;
    if (performance.now() - this.#connectedAt > delays.maxDelay) this.#attempt = 0;
    this.#isActive = true;
    for (let error = failure; ;) {
      const explained = await this.#options.explain(error);
      if (!(explained instanceof StrandlineError && explained.transient)) throw explained;
      const [code, remedy] = [String(explained.code), remedyOf(explained)];
      this.#failure = { failure: code, failureRemedy: remedy };
      const delay = withJitter(backoff(delays.initialDelay, delays.maxDelay, this.#attempt));
      const reason = error instanceof Error ? error.message : String(error);
      const advice = isServerAway(code, explained.remedy) ? {} : remedy;
      log.warn({ code, ...advice, reason, delay: Math.round(delay) }, warning);
      this.#attempt += 1;
      try {
        await sleep(delay, undefined, { signal: closing });
        const connected = await connect();
        this.#connectedAt = performance.now();
        this.#count += 1;
        this.#isActive = false;
        this.#failure = {};
        return connected;
      } catch (next) {
        if (closing.aborted) return null;
        error = next;
      }
    }
  }
}
