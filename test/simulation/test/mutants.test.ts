import { testSeed } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { playMutant } from '../src/mutants.js';
import { mutations } from '../src/mutations.js';
import { SHORT_RUN, simulate, violations } from './simulate.js';

test('the unchanged code passes 8,000 more schedules', async () => {
  const figures = await simulate('--seed', String(testSeed + SHORT_RUN), '--runs', '8000');
  expect(violations(figures)).toEqual([]);
  expect(figures.runs).toBe(8_000);
});

describe('a fault of one line is found', () => {
  test.each(mutations)('$name', async (mutation) => {
    const { broken } = await playMutant(mutation);
    expect(broken.length).toBeGreaterThan(0);
  });
});
