import { testSeed } from '@strandline/test-kit/seed';
import { describe, expect, test } from 'vitest';
import { SHORT_RUN, simulate, violations } from './simulate.js';

const RUNS = SHORT_RUN.waits;

describe(`when keys wait for minutes (${String(RUNS)} schedules from seed ${String(testSeed)})`, () => {
  test('none holds back the watermark, and each keeps its due time', { timeout: 240_000 }, async () => {
    const figures = await simulate('waits', '--seed', String(testSeed), '--runs', String(RUNS));
    expect(violations('waits', figures)).toEqual([]);
    expect(figures.runs).toBe(RUNS);
    expect(figures.seen['parked']).toBeGreaterThan(RUNS);
  });
});
