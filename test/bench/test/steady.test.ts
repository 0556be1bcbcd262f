import { expect, test } from 'vitest';
import { steadyRate } from '../src/benchmarks/steady.js';

test('a slow first third does not lower a steady rate', () => {
  expect(steadyRate([0, 4_000, 8_000, 9_000, 9_100, 9_200, 9_300, 9_400, 9_500])).toBe(10);
});

test('a batch that the clock starts with is not counted, and the work after the last event is timed', () => {
  const batches = [3_000, 1_000, 2_000].flatMap((moment) => Array.from({ length: 100 }, () => moment));
  expect(steadyRate(batches)).toBe(100);
  expect(steadyRate(batches, 1_000)).toBe(50);
});
