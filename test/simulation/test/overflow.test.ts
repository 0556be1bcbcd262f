import { testSeed } from '@strandline/test-kit/seed';
import { describe, expect, test } from 'vitest';
import { SHORT_RUN, simulate, violations } from './simulate.js';

const RUNS = SHORT_RUN.overflow;

describe(`when slow keys overflow automatically (${String(RUNS)} schedules from seed ${String(testSeed)})`, () => {
  test(
    'nothing is lost and keys stay in order, under every failure policy',
    { timeout: 240_000 },
    async () => {
      const figures = await simulate('overflow', '--seed', String(testSeed), '--runs', String(RUNS));
      expect(violations('overflow', figures)).toEqual([]);
      expect(figures.runs).toBe(RUNS);
      expect(figures.seen['parked']).toBeGreaterThan(figures.rows / 4);
      expect(figures.seen['terms']).toBeGreaterThan(2 * RUNS);
    },
  );
});
