import { isRetryable } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { slowRetryDelay } from '../config/recovery.js';

/**
 * Decides when a parked key is released without an operator. The time is stored with the key and survives a restart;
 * only the doubling of the delay starts again.
 */
export class Schedule {
  readonly #config: PipelineConfig;
  readonly #rounds = new Map<string, number>();
  readonly #poison = new Set<string>();

  constructor(config: PipelineConfig) {
    this.#config = config;
  }

  /** The key is out of retries. Returns its release time in ISO 8601, or null if it waits for an operator. */
  failed(key: string, error: unknown): string | null {
    const { slowRetry } = this.#config.recovery;
    const retryable = isRetryable(this.#config.retry, error);
    if (retryable) this.#poison.add(key);
    if (slowRetry === null || !(retryable || slowRetry.permanent)) return null;
    const before = this.#rounds.get(key) ?? 0;
    this.#rounds.set(key, before + 1);
    return new Date(Date.now() + slowRetryDelay(slowRetry, before)).toISOString();
  }

  /** Whether the key has used up its retries in this session, which an outage does not cause. */
  isPoison(key: string): boolean {
    return this.#poison.has(key);
  }

  /** The event that failed has been handled or given up. */
  succeeded(key: string): void {
    this.#rounds.delete(key);
    this.#poison.delete(key);
  }
}
