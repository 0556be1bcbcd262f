import { operationOf } from '@strandline/core';

/** Runs a request as part of its caller's operation, or else as an operation of its own. */
export async function asOperation<T>(
  request: object,
  work: (operation: AbortSignal) => Promise<T>,
): Promise<T> {
  const given = operationOf(request);
  if (given?.aborted === false) return work(given);
  const ended = new AbortController();
  try {
    return await work(ended.signal);
  } finally {
    ended.abort();
  }
}
