import { testSeed } from '@strandline/test-kit/seed';
import { expect, test } from 'vitest';
import { SHORT_RUN, simulate, violations } from './simulate.js';

const RUNS = SHORT_RUN.environments;

test(
  `each database gets its own offset, and every row since its set-up (${String(RUNS)} schedules from seed ${String(testSeed)})`,
  { timeout: 240_000 },
  async () => {
    const figures = await simulate('environments', '--seed', String(testSeed), '--runs', String(RUNS));
    expect(violations('environments', figures)).toEqual([]);
    expect(figures.seen['early']).toBeGreaterThan(RUNS / 2);
  },
);

test(
  `servers from one image keep their offsets apart, and notice a lost SQL store (${String(SHORT_RUN.images)} schedules)`,
  { timeout: 240_000 },
  async () => {
    const figures = await simulate('images', '--seed', String(testSeed), '--runs', String(SHORT_RUN.images));
    expect(violations('images', figures)).toEqual([]);
    expect(figures.seen['refusals']).toBe(2 * SHORT_RUN.images);
  },
);

test('the regression schedules pass', async () => {
  const { runs, broken } = await simulate('environments', '--found');
  expect(broken).toEqual([]);
  expect(runs).toBeGreaterThan(1);
});

test(
  `a first start delivers the rows since its set-up, and no others (${String(SHORT_RUN.setups)} schedules)`,
  { timeout: 240_000 },
  async () => {
    const figures = await simulate('setups', '--seed', String(testSeed), '--runs', String(SHORT_RUN.setups));
    expect(violations('setups', figures)).toEqual([]);
    for (const outcome of ['calls', 'skipped', 'stops']) expect(figures.seen[outcome]).toBeGreaterThan(0);
    expect((await simulate('setups', '--found')).broken).toEqual([]);
  },
);

test(
  `a physical copy leaves production's offset alone, unless it replaces production (${String(SHORT_RUN.copies)} schedules from seed ${String(testSeed)})`,
  { timeout: 240_000 },
  async () => {
    const figures = await simulate('copies', '--seed', String(testSeed), '--runs', String(SHORT_RUN.copies));
    expect(violations('copies', figures)).toEqual([]);
    expect(figures.seen['refusals']).toBeGreaterThan(0);
  },
);
