import { testSeed } from '@strandline/test-kit/seed';
import { expect, test } from 'vitest';
import { SHORT_RUN, simulate, violations } from './simulate.js';

const RUNS = SHORT_RUN.projections;

test(
  'waits, rebuilds, replays of keys and second pipelines keep their projections whole',
  { timeout: 240_000 },
  async () => {
    const figures = await simulate('projections', '--seed', String(testSeed), '--runs', String(RUNS));
    expect(violations('projections', figures)).toEqual([]);
    for (const count of [
      'delivered',
      'parked',
      'skipped',
      'rebuilt',
      'replayed',
      'incomplete',
      'resumed',
      'caughtUp',
      'handedOver',
      'refusals',
      'planned',
    ])
      expect(figures.seen[count], count).toBeGreaterThan(0);
  },
);

test('schedules that failed before still pass', async () => {
  const { runs, broken, seen } = await simulate('projections', '--found');
  expect(broken).toEqual([]);
  expect(runs).toBeGreaterThan(0);
  for (const count of [
    'repairs',
    'rebuiltInRepair',
    'pruningWaits',
    'metUnfinished',
    'halfRebuilt',
    'restored',
    'lateKeys',
  ])
    expect(seen[count], count).toBeGreaterThan(0);
});

test(
  'a replay into a restored inbox applies what it lacks, once and in order',
  { timeout: 240_000 },
  async () => {
    const figures = await simulate(
      'restores',
      '--seed',
      String(testSeed),
      '--runs',
      String(SHORT_RUN.restores),
    );
    expect(violations('restores', figures)).toEqual([]);
    for (const count of ['replayed', 'leftToPipeline', 'refusedKeys', 'resumed', 'stops'])
      expect(figures.seen[count], count).toBeGreaterThan(0);
  },
);

test('the story of an event has no wrong time or attempt, whatever fails', { timeout: 240_000 }, async () => {
  const figures = await simulate('stories', '--seed', String(testSeed), '--runs', String(SHORT_RUN.stories));
  expect(violations('stories', figures)).toEqual([]);
  for (const count of ['times', 'stories']) expect(figures.seen[count], count).toBeGreaterThan(0);
});
