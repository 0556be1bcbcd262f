import { isRefusal, isRetryable, type RetryPolicy } from '@strandline/core';

/**
 * Whether the error is permanent for its event, but would mean an outage if all events got it: a webhook's 401, for
 * example. The user's `retry.retryable` can make it permanent in either case.
 */
export function isRefused({ retryable }: RetryPolicy, error: unknown): boolean {
  try {
    return isRefusal(error) && retryable?.(error) !== false;
  } catch {
    return true;
  }
}

/** Whether the error may go away by itself, so that the slow schedule should try again. */
export function mayRecover(retry: RetryPolicy, error: unknown): boolean {
  return isRetryable(retry, error) || isRefused(retry, error);
}
