import { testSeed } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { SHORT_RUN, simulate, violations } from './simulate.js';

const RUNS = SHORT_RUN.delivery;

describe(`whatever crashes, fails, hangs, stands still or comes late (${String(RUNS)} schedules from seed ${String(testSeed)})`, () => {
  test(
    'nothing is lost, keys stay in order, offsets stay behind settled work',
    { timeout: 240_000 },
    async () => {
      const args = ['--seed', String(testSeed), '--runs', String(RUNS)];
      const { broken, runs, rows, seen, faults } = await simulate('delivery', ...args);
      expect(violations('delivery', { broken })).toEqual([]);
      expect(runs).toBe(RUNS);
      // That it has seen something: rows, redelivered ones, letters, take-overs, and every kind of fault.
      expect(seen['starts']).toBeGreaterThan(rows);
      expect(seen['redelivered']).toBeGreaterThan(RUNS / 10);
      expect(seen['parked']).toBeGreaterThan(RUNS / 10);
      expect(seen['terms']).toBeGreaterThan(RUNS);
      expect(Object.keys(faults).toSorted()).toEqual([
        ...[
          'cut',
          'discard',
          'hold',
          'hold here',
          'kill',
          'letters away',
          'offsets away',
          'outage',
          'park now',
          'pause',
          'rest',
          'retry',
          'skew',
          'skip',
          'skip now',
          'stop',
          'try now',
        ],
      ]);
    },
  );

  test('what was found once stays mended', async () => {
    const { runs, broken } = await simulate('delivery', '--found');
    expect(broken).toEqual([]);
    expect(runs).toBeGreaterThan(3);
  });

  test('a seed is a schedule: played again it comes to the same', async () => {
    const play = () => simulate('delivery', '--seed', String(testSeed), '--runs', '50', '--threads', '1');
    const [first, second] = [await play(), await play()];
    expect(second).toEqual({ ...first, seconds: expect.any(Number) as number });
  });
});
