import { testSeed } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { SHORT_RUN, simulate, violations } from './simulate.js';

describe(`whatever crashes, fails, hangs, stands still or comes late (${String(SHORT_RUN)} schedules from seed ${String(testSeed)})`, () => {
  test(
    'nothing is lost, keys stay in order, offsets stay behind settled work',
    { timeout: 240_000 },
    async () => {
      const args = ['--seed', String(testSeed), '--runs', String(SHORT_RUN)];
      const { broken, runs, rows, seen, faults } = await simulate(...args);
      expect(violations({ broken })).toEqual([]);
      expect(runs).toBe(SHORT_RUN);
      // That it has seen something: rows, redelivered ones, letters, take-overs, and every kind of fault.
      expect(seen.starts).toBeGreaterThan(rows);
      expect(seen.redelivered).toBeGreaterThan(SHORT_RUN / 10);
      expect(seen.parked).toBeGreaterThan(SHORT_RUN / 10);
      expect(seen.terms).toBeGreaterThan(SHORT_RUN);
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
    const { runs, broken } = await simulate('--found');
    expect(broken).toEqual([]);
    expect(runs).toBeGreaterThan(3);
  });

  test('a seed is a schedule: played again it comes to the same', async () => {
    const play = () => simulate('--seed', String(testSeed), '--runs', '50', '--threads', '1');
    const [first, second] = [await play(), await play()];
    expect(second).toEqual({ ...first, seconds: expect.any(Number) as number });
  });
});
