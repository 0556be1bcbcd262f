import { testSeed } from '@strandline/test-kit/seed';
import { expect, test } from 'vitest';
import { SHORT_RUN, simulate, violations } from './simulate.js';

const RUNS = SHORT_RUN.environments;

test(
  `a pipeline continues in its place, and asks anywhere else (${String(RUNS)} schedules from seed ${String(testSeed)})`,
  { timeout: 240_000 },
  async () => {
    const figures = await simulate('environments', '--seed', String(testSeed), '--runs', String(RUNS));
    expect(violations('environments', figures)).toEqual([]);
    for (const outcome of ['calls', 'answers', 'skipped'])
      expect(figures.seen[outcome]).toBeGreaterThan(RUNS / 2);
  },
);

test('the regression schedules pass', { timeout: 240_000 }, async () => {
  const { runs, broken } = await simulate('environments', '--found');
  expect(broken).toEqual([]);
  expect(runs).toBeGreaterThan(0);
});
