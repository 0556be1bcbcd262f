import type { Logger } from '@strandline/core';
import { expect, test, vi } from 'vitest';
import { reconnect } from '../src/stream/retries.js';

const silent = (): void => undefined;
const log: Logger = { debug: silent, info: silent, warn: silent, error: silent, child: () => log };

const options = {
  delays: { initialDelay: 1, maxDelay: 2 },
  closing: new AbortController().signal,
  log,
  warning: 'reconnecting',
  onFailure: silent,
};

test('every failure is judged until an attempt succeeds', async () => {
  const onFailure = vi.fn<(error: unknown) => void>();
  const connect = vi.fn<() => Promise<string>>().mockRejectedValueOnce('refused').mockResolvedValue('open');
  expect(await reconnect('reset', { ...options, onFailure, connect })).toBe('open');
  expect(onFailure.mock.calls).toEqual([['reset'], ['refused']]);
});

test('no attempt follows a permanent failure', async () => {
  const connect = vi.fn<() => Promise<string>>();
  const onFailure = (): Promise<void> => Promise.reject(new Error('permanent'));
  await expect(reconnect('reset', { ...options, onFailure, connect })).rejects.toThrow('permanent');
  expect(connect).not.toHaveBeenCalled();
});

test('closing ends the wait without an error', async () => {
  const closing = new AbortController();
  const delays = { initialDelay: 600_000, maxDelay: 600_000 };
  const connect = (): Promise<string> => Promise.resolve('open');
  const result = reconnect('reset', { ...options, delays, closing: closing.signal, connect });
  closing.abort();
  expect(await result).toBeNull();
});
