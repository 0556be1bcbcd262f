import { tally } from './figures.js';
import { found } from './found.js';
import { scenarioOf } from './outage-scenario.js';
import type { Scenario } from './scenario.js';
import type { Kept } from './shrink.js';
import { Simulation } from './simulation.js';
import { World } from './world/world.js';

/** Live delivery under crashes, slow stores and failing handlers. */
export const delivery = new Simulation<Scenario>({
  runs: { default: 100_000, mutant: 20_000 },
  found,
  scenarioOf,
  worldOf: (scenario, tell) => new World(scenario, tell),
  figuresOf: ({ commits, faults }) => ({
    rows: commits.reduce((sum, { keys }) => sum + keys.length, 0),
    faults: tally(faults.map(({ kind }) => kind)),
  }),
  // Commits, faults, and what can be left out as a whole.
  partsOf: ({ commits, faults }) => commits.length + faults.length + 4,
  without,
  ruleOf: (error) => error && 'any',
});

function without(scenario: Scenario, kept: Kept): Scenario {
  const { commits, faults, temper, poison, crew } = scenario;
  const rest = kept.slice(commits.length + faults.length);
  const [fails = true, hangs = true, isPoisoned = true, isFull = true] = rest;
  return {
    ...scenario,
    commits: commits.filter((_, index) => kept[index]),
    faults: faults.filter((_, index) => kept[commits.length + index]),
    temper: { ...temper, fails: fails ? temper.fails : 0, hangs: hangs ? temper.hangs : 0 },
    poison: isPoisoned ? poison : null,
    crew: isFull ? crew : 1,
  };
}
