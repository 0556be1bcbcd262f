import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger } from '@strandline/core';
import type { ReaderConfig } from '../options/reader-options.js';

/** Milliseconds before opening starts over. */
export const START_OVER_DELAY = 100;

/** Internal: another process or the server changed something while the source was opening, so opening starts again. */
export class StartOverError extends Error {
  override readonly name = 'StartOverError';
}

interface ReconnectOptions<T> {
  /** The first and the longest delay, in milliseconds. */
  readonly delays: ReaderConfig['reconnect'];
  readonly closing: AbortSignal;
  readonly log: Logger;
  /** Logged before each attempt, with the reason and the delay. */
  readonly warning: string;
  /** Called with the original failure, and with that of each attempt. Throws if the failure is permanent. */
  onFailure(error: unknown): Promise<void> | void;
  connect(): Promise<T>;
}

/** Reconnects with backoff until it succeeds or an error is permanent. Returns null if `closing` aborts. */
export async function reconnect<T>(failure: unknown, options: ReconnectOptions<T>): Promise<T | null> {
  const { delays, closing, log, warning } = options;
  let error = failure;
  for (let attempt = 0; ; attempt += 1) {
    await options.onFailure(error);
    const longest = Math.min(delays.maxDelay, delays.initialDelay * 2 ** attempt);
    const delay = longest * (0.5 + Math.random() / 2);
    const reason = error instanceof Error ? error.message : String(error);
    log.warn({ reason, delay: Math.round(delay) }, warning);
    try {
      await sleep(delay, undefined, { signal: closing });
      return await options.connect();
    } catch (next) {
      if (closing.aborted) return null;
      error = next;
    }
  }
}
