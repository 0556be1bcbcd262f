import * as fc from 'fast-check';
import { describe, expect, it, test } from 'vitest';
import { blame, SuspectSet } from '../../src/threads/blame.js';
import { hasBegun, nextId } from '../../src/threads/shared-state.js';
import { HangDetector } from '../../src/threads/thread.js';
import { threadOfKey } from '../../src/threads/pool.js';
import { RestartBackoff } from '../../src/threads/supervisor.js';

describe('the worker of a key', () => {
  it('is the same in every process and at every start', () => {
    expect(['', 'a', 'order-1', 'order-2', 'ключ', '🙂', '\ud800'].map((key) => threadOfKey(key, 8))).toEqual(
      [3, 3, 4, 0, 6, 3, 1],
    );
  });

  it('is within the number of workers', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: 'binary' }), fc.integer({ min: 1, max: 256 }), (key, count) => {
        const worker = threadOfKey(key, count);
        expect(worker >= 0 && worker < count && Number.isInteger(worker)).toBe(true);
      }),
    );
  });

  test.each([2, 3, 4, 8])('spreads similar keys evenly over %d workers', (count) => {
    const keysPerWorker = Array.from({ length: count }, () => 0);
    for (let i = 0; i < 10_000; i += 1) {
      const worker = threadOfKey(String(i), count);
      keysPerWorker[worker] = (keysPerWorker[worker] ?? 0) + 1;
    }
    for (const keys of keysPerWorker) expect(Math.abs(keys * count - 10_000)).toBeLessThan(1_000);
  });
});

describe("the blame for a thread's exit", () => {
  test('goes to the call whose handler was on the stack', () => {
    expect(blame({ begun: [1, 2, 3], calling: 2 })).toEqual({ culprit: 2, suspects: [] });
  });

  test('goes to the only call that had started', () => {
    expect(blame({ begun: [4], calling: 0 })).toEqual({ culprit: 4, suspects: [] });
  });

  test('makes suspects of several started calls', () => {
    expect(blame({ begun: [1, 2], calling: 0 })).toEqual({ culprit: null, suspects: [1, 2] });
  });

  test('goes to no call if none had started, even if a finished one is still marked as calling', () => {
    expect(blame({ begun: [], calling: 0 })).toEqual({ culprit: null, suspects: [] });
    expect(blame({ begun: [], calling: 9 })).toEqual({ culprit: null, suspects: [] });
  });
});

describe('a thread that has exited', () => {
  it('is replaced at once, and after growing delays until a call succeeds', () => {
    const restarts = new RestartBackoff();
    const delays = (count: number): number[] => Array.from({ length: count }, () => restarts.next());
    expect(delays(10)).toEqual([0, 100, 200, 400, 800, 1_600, 3_200, 6_400, 10_000, 10_000]);
    restarts.reset();
    expect(delays(2)).toEqual([0, 100]);
  });
});

describe('a thread', () => {
  it('is hung if it has calls and its heartbeat is unchanged for more than four checks', () => {
    const watch = new HangDetector();
    const checks = (count: number, beat: number, busy: boolean): boolean[] =>
      Array.from({ length: count }, () => watch.isHung(beat, busy));
    expect(checks(10, 1, false)).not.toContain(true);
    expect(checks(5, 1, true)).toEqual([false, false, false, false, true]);
    expect(checks(1, 2, true)).toEqual([false]);
    expect(checks(4, 2, true)).toEqual([false, false, false, false]);
  });
});

describe('suspects', () => {
  it('are remembered until they finish, up to ten thousand of them', () => {
    const suspicion = new SuspectSet();
    expect(suspicion.isEmpty).toBe(true);
    suspicion.add('a');
    expect(suspicion.has('a')).toBe(true);
    suspicion.clear('a');
    expect(suspicion.isEmpty).toBe(true);
    for (let i = 0; i <= 10_000; i += 1) suspicion.add(String(i));
    expect([suspicion.has('0'), suspicion.has('1'), suspicion.has('10000')]).toEqual([false, true, true]);
  });
});

test('call ids wrap around after 32 bits, and skip 0', () => {
  expect(nextId(0)).toBe(1);
  expect(nextId(0xffff_ffff)).toBe(1);
  expect(hasBegun(5, 5)).toBe(true);
  expect(hasBegun(6, 5)).toBe(false);
  expect(hasBegun(0xffff_fff0, 2)).toBe(true);
  expect(hasBegun(2, 0xffff_fff0)).toBe(false);
});
