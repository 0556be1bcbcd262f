import { testSeed } from '@strandline/test-kit/seed';
import { describe, expect, test } from 'vitest';
import { SHORT_RUN, simulate, violations } from './simulate.js';

const RUNS = SHORT_RUN.recovery;

describe(`whichever of the log and the stores goes back in time (${String(RUNS)} schedules from seed ${String(testSeed)})`, () => {
  test('nothing is lost silently, and success means complete', { timeout: 240_000 }, async () => {
    const figures = await simulate('recovery', '--seed', String(testSeed), '--runs', String(RUNS));
    expect(violations('recovery', figures)).toEqual([]);
    expect(figures.runs).toBe(RUNS);
    // A pipeline that refused every command would break no rule.
    for (const count of [
      'corrected',
      'repaired',
      'stops',
      'reused',
      'verdicts',
      'completeReplays',
      'pruned',
      'erased',
      'oldValues',
      'bounded',
    ])
      expect(figures.seen[count], count).toBeGreaterThan(RUNS / 20);
  });

  test('schedules that failed before still pass', async () => {
    expect((await simulate('recovery', '--found')).broken).toEqual([]);
  });
});
