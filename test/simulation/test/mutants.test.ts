import { testSeed } from '@strandline/test-kit/seed';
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
  { name: 'delivery', runs: 3_000 },
  { name: 'bursts', runs: 60 },
  { name: 'overflow', runs: 90 },
  { name: 'groups', runs: 600 },
  { name: 'waits', runs: 120 },
  { name: 'recovery', runs: 600 },
  { name: 'projections', runs: 60 },
  { name: 'stories', runs: 200 },
  { name: 'restores', runs: 60 },
  { name: 'environments', runs: 240 },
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

  test('a seed always gives the same schedule', async () => {
    const play = () => simulate(name, '--seed', String(testSeed), '--runs', String(Math.ceil(runs / 60)));
    const [first, second] = [await play(), await play()];
    expect(second).toEqual({ ...first, seconds: expect.any(Number) as number });
  });

  test.each(mutations[name])('a fault of one line is found: $name', async (mutation) => {
    const { broken } = await build.play(name, mutation);
    expect(broken.length).toBeGreaterThan(0);
  });
});
