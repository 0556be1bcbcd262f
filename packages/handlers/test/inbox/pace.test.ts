import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Pace, timeLimits } from '../../src/inbox/sharing/pace.js';

let [now, utilization] = [0, 0];

beforeEach(() => {
  [now, utilization] = [1_000, 0];
  vi.spyOn(performance, 'now').mockImplementation(() => now);
  vi.spyOn(performance, 'eventLoopUtilization').mockImplementation(() => ({
    idle: 0,
    active: 0,
    utilization,
  }));
});

afterEach(() => void vi.restoreAllMocks());

test.each([
  [1, Infinity, 100],
  [10, Infinity, 25],
  [10, 400, 5],
  [200, Infinity, 1],
])('effects of %d ms under a timeout of %d share in groups of %d', (milliseconds, timeout, size) => {
  const pace = new Pace(10);
  for (let n = 0; n < 10; n += 1) pace.ran(3, 3 * milliseconds);
  expect(pace.size(timeout)).toBe(size);
});

test('a transaction ends well before the handler times out', () => {
  expect(timeLimits(60_000)).toEqual({ aim: 250, lastStart: 500, longest: 5_000 });
  expect(timeLimits(400)).toEqual({ aim: 50, lastStart: 100, longest: 200 });
});

test('failures halve the size, and only a transaction of that size doubles it', () => {
  const pace = new Pace(10);
  pace.failed(100);
  pace.failed(100);
  pace.committed(1);
  expect(pace.size(Infinity)).toBe(25);
  pace.committed(25);
  expect(pace.size(Infinity)).toBe(50);
});

test('a busy process opens fewer transactions, and an idle one uses the pool again', () => {
  const pace = new Pace(32);
  expect(pace.calls()).toBe(32);
  [now, utilization] = [now + 1_000, 1];
  expect(pace.calls()).toBe(4);
  [now, utilization] = [now + 3_600_000, 0.5];
  expect(pace.calls()).toBe(32);
});

test.each([
  ['one transaction at a time', 100, [1, 100]],
  ['a transaction for each event', 900, [Infinity, 1]],
])('after a conflict it chooses %s if that is faster, for 30 s', (_, singles, chosen) => {
  const pace = new Pace(10);
  const limits = (): number[] => [pace.calls(), pace.size(Infinity)];
  const work = (events: number): void => {
    now += 500;
    pace.contention.ended(now - 500, events);
  };
  expect([pace.contention.conflict(), pace.contention.conflict()]).toEqual([true, false]);
  expect(limits()).toEqual([1, 100]);
  // Neither a transaction from before the conflict counts, nor a period without work.
  now += 5_000;
  pace.contention.ended(0, 0);
  work(500);
  expect(limits()).toEqual([Infinity, 1]);
  work(singles);
  expect(limits()).toEqual(chosen);
  now += 24_000;
  expect(limits()).toEqual([10, 100]);
});
