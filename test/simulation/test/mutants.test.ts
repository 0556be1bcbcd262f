import { testSeed } from '@strandline/test-kit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { MutantBuild } from '../src/mutants.js';
import { mutations } from '../src/mutations.js';
import { SHORT_RUN, simulate, violations } from './simulate.js';

let build: MutantBuild;
beforeAll(async () => {
  build = await MutantBuild.create();
});
afterAll(() => build[Symbol.asyncDispose]());

describe.each([
  { name: 'delivery', runs: 2_000 },
  { name: 'bursts', runs: 40 },
  { name: 'overflow', runs: 60 },
  { name: 'recovery', runs: 400 },
  { name: 'projections', runs: 60 },
] as const)('$name', ({ name, runs }) => {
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

  test.each(mutations[name])('a fault of one line is found: $name', async (mutation) => {
    const { broken } = await build.play(name, mutation);
    expect(broken.length).toBeGreaterThan(0);
  });
});
