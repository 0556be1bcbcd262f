import { StrandlineError, type Logger } from '@strandline/core';
import { expect, test, vi } from 'vitest';
import { Reconnector } from '../src/stream/retries.js';

const silent = (): void => undefined;
const log: Logger = { debug: silent, info: silent, warn: silent, error: silent, child: () => log };
const passing = (code: unknown): Promise<unknown> =>
  Promise.resolve(new StrandlineError(String(code), 'It failed.', 'Wait.', { transient: true }));
const open = (): Promise<string> => Promise.resolve('open');

const options = {
  delays: { initialDelay: 1, maxDelay: 600_000 },
  closing: new AbortController().signal,
  log,
  warning: 'reconnecting',
  explain: passing,
};

test('every failure is judged and shown until an attempt succeeds', async () => {
  const reconnector = new Reconnector(options);
  const shown: unknown[] = [];
  const connect = (): Promise<string> => {
    shown.push(reconnector.status.failure);
    return shown.length === 1 ? Promise.reject(new Error('refused')) : open();
  };
  expect(await reconnector.run('reset', connect)).toBe('open');
  expect(shown).toEqual(['reset', 'Error: refused']);
  expect([reconnector.isActive, reconnector.status]).toEqual([false, { reconnects: 1 }]);
});

test('no attempt follows a permanent failure', async () => {
  const connect = vi.fn<() => Promise<string>>();
  const explain = (): Promise<unknown> => Promise.resolve(new Error('permanent'));
  await expect(new Reconnector({ ...options, explain }).run('reset', connect)).rejects.toThrow('permanent');
  expect(connect).not.toHaveBeenCalled();
});

test('the delay grows over connections that fail before they deliver, and starts over after one that does', async () => {
  const warn = vi.fn<(fields: { delay?: number }) => void>();
  const reconnector = new Reconnector({ ...options, log: { ...log, warn } });
  for (let round = 0; round < 6; round += 1) await reconnector.run('reset', open);
  expect(warn.mock.lastCall?.[0].delay).toBeGreaterThanOrEqual(16);
  reconnector.delivered();
  await reconnector.run('reset', open);
  expect(warn.mock.lastCall?.[0].delay).toBe(1);
});

test('closing ends the wait without an error', async () => {
  const closing = new AbortController();
  const delays = { initialDelay: 600_000, maxDelay: 600_000 };
  const result = new Reconnector({ ...options, delays, closing: closing.signal }).run('reset', open);
  closing.abort();
  expect(await result).toBeNull();
});
