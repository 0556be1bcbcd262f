import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { pause, unlessAborted, withDeadline, within } from '../src/timing.js';

const never = new Promise<never>(() => undefined);
const late = new Error('late');

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('a deadline rejects and aborts the work', async () => {
  const work = vi.fn((_signal: AbortSignal) => never);
  const results = Promise.allSettled([withDeadline(10, work, () => late), within(10, never)]);
  await vi.advanceTimersByTimeAsync(10);
  expect(await results).toMatchObject([{ reason: late }, { value: false }]);
  expect(work.mock.lastCall?.[0].reason).toBe(late);
});

test('work that finishes or is aborted leaves no timer', async () => {
  const abort = new AbortController();
  const waits = Promise.allSettled([pause(10, abort.signal), unlessAborted(never, abort.signal)]);
  abort.abort(late);
  expect(await waits).toMatchObject([{ status: 'fulfilled' }, { reason: late }]);
  expect(await withDeadline(10, Promise.resolve(1), () => late)).toBe(1);
  expect(await within(10, Promise.resolve())).toBe(true);
  expect(vi.getTimerCount()).toBe(0);
});
