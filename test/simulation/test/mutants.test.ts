import { testSeed } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { playMutant } from '../src/mutants.js';
import { mutations, recoveryMutations } from '../src/mutations.js';
import { SHORT_RUN, simulate, violations } from './simulate.js';

describe.each([
  { name: 'delivery', runs: 8_000, planted: mutations },
  { name: 'recovery', runs: 1_000, planted: recoveryMutations },
] as const)('$name', ({ name, runs, planted }) => {
  test(`the unchanged code passes ${String(runs)} more schedules`, async () => {
    const figures = await simulate(
      name,
      '--seed',
      String(testSeed + SHORT_RUN[name]),
      '--runs',
      String(runs),
    );
    expect(violations(name, figures)).toEqual([]);
    expect(figures.runs).toBe(runs);
  });

  test.each(planted)('a fault of one line is found: $name', async (mutation) => {
    const { broken } = await playMutant(name, mutation);
    expect(broken.length).toBeGreaterThan(0);
  });
});
