import { testSeed } from '@strandline/test-kit/seed';
import { describe, expect, test } from 'vitest';
import { SHORT_RUN, simulate, violations } from './simulate.js';

const RUNS = SHORT_RUN.bursts;

describe(`with more failing keys than the window holds (${String(RUNS)} schedules from seed ${String(testSeed)})`, () => {
  test(
    'healthy events are delivered in time, and an outage stays in the log',
    { timeout: 240_000 },
    async () => {
      const figures = await simulate('bursts', '--seed', String(testSeed), '--runs', String(RUNS));
      expect(violations('bursts', figures)).toEqual([]);
      expect(figures.runs).toBe(RUNS);
      expect(figures.seen['parked']).toBeGreaterThan(figures.rows / 4);
      expect(figures.seen['terms']).toBeGreaterThan(RUNS);
    },
  );
});
