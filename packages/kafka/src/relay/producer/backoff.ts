import { withJitter } from '@strandline/core/timing';
import { backoff } from '@strandline/core';

/** Milliseconds before a retry. */
export function retryDelay(failedAttempts: number): number {
  return withJitter(backoff(50, 1_000, failedAttempts - 1));
}
