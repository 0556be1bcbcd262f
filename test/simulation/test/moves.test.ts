import { testSeed } from '@strandline/test-kit/seed';
import { expect, test } from 'vitest';
import { SHORT_RUN, simulate, violations } from './simulate.js';

const RUNS = SHORT_RUN.moves;

test(
  `a database that moves keeps its progress (${String(RUNS)} schedules from seed ${String(testSeed)})`,
  { timeout: 240_000 },
  async () => {
    const figures = await simulate('moves', '--seed', String(testSeed), '--runs', String(RUNS));
    expect(violations('moves', figures)).toEqual([]);
    expect(figures.seen['spared']).toBeGreaterThan(RUNS);
  },
);
