import { testSeed } from '@strandline/test-kit/seed';
import { describe, expect, test } from 'vitest';
import { SHORT_RUN, simulate, violations } from './simulate.js';

const RUNS = SHORT_RUN.groups;

describe(`with groups (${String(RUNS)} schedules from seed ${String(testSeed)})`, () => {
  test('keys stay in order, the limits hold, and no group starves', { timeout: 240_000 }, async () => {
    const figures = await simulate('groups', '--seed', String(testSeed), '--runs', String(RUNS));
    expect(violations('groups', figures)).toEqual([]);
    expect(figures.runs).toBe(RUNS);
    expect(figures.seen['starts']).toBeGreaterThan(figures.rows / 2);
  });

  test('the regression schedules pass', async () => {
    const { runs, seen, broken } = await simulate('groups', '--found');
    expect(broken).toEqual([]);
    expect(runs).toBeGreaterThan(1);
    expect(seen['parked']).toBeGreaterThan(0);
  });
});
