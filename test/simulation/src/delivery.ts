import { burstScenarioOf } from './burst-scenario.js';
import { tally } from './figures.js';
import { found } from './found.js';
import { found as foundWithGroups } from './groups/found.js';
import { groupScenarioOf } from './groups/scenario.js';
import { limits } from './limits.js';
import { scenarioOf } from './outage-scenario.js';
import { overflowScenarioOf } from './overflow-scenario.js';
import type { Scenario } from './scenario.js';
import { withSharing } from './sharing-scenario.js';
import type { Kept } from './shrink.js';
import { Simulation, type Definition } from './simulation.js';
import { waitScenarioOf } from './waits/scenario.js';
import { World } from './world/world.js';

const common: Omit<Definition<Scenario>, 'runs' | 'found' | 'scenarioOf'> = {
  worldOf: (scenario, trace) => new World(scenario, trace),
  figuresOf: ({ commits, faults }) => ({
    rows: commits.reduce((sum, { keys }) => sum + keys.length, 0),
    faults: tally(faults.map(({ kind }) => kind)),
  }),
  // The commits, the faults, and the four settings that `without` can turn off.
  partsOf: ({ commits, faults }) => commits.length + faults.length + 4,
  without,
  ruleOf: (error) => error && 'any',
};

/** Live delivery under crashes, slow stores and failing handlers. */
export const delivery = new Simulation<Scenario>({
  ...common,
  runs: { default: 100_000, mutant: 20_000 },
  found: [...found, ...limits],
  scenarioOf: (seed) => withSharing(scenarioOf(seed)),
});

/** The same world and rules, with more failing keys than the window holds. Each schedule takes far longer. */
export const bursts = new Simulation<Scenario>({
  ...common,
  runs: { default: 1_000, mutant: 300 },
  found: [],
  scenarioOf: burstScenarioOf,
  // Without its healthy keys, a burst would fail for another reason.
  ruleOf: (error) => error?.message.split(':')[0] ?? null,
});

/** The same world and rules, with a few slow keys that overflow automatically. */
export const overflow = new Simulation<Scenario>({
  ...common,
  runs: { default: 5_000, mutant: 1_000 },
  found: [],
  scenarioOf: (seed) => withSharing(overflowScenarioOf(seed)),
});

/** The same world and rules with groups, and the rules for their limits, turns and outages. */
export const groups = new Simulation<Scenario>({
  ...common,
  runs: { default: 5_000, mutant: 1_000 },
  found: foundWithGroups,
  scenarioOf: (seed) => withSharing(groupScenarioOf(seed)),
  ruleOf: (error) => error?.message.split(':')[0] ?? null,
});

/** The same world and rules, with keys that wait for minutes, and the rules for the watermark, their due times and the lag. */
export const waits = new Simulation<Scenario>({
  ...common,
  runs: { default: 1_000, mutant: 100 },
  found: [],
  scenarioOf: waitScenarioOf,
  ruleOf: (error) => error?.message.split(':')[0] ?? null,
});

function without(scenario: Scenario, kept: Kept): Scenario {
  const { commits, faults, behaviour, poison, processes } = scenario;
  const rest = kept.slice(commits.length + faults.length);
  const [fails = true, hangs = true, isPoisoned = true, isFull = true] = rest;
  return {
    ...scenario,
    commits: commits.filter((_, index) => kept[index]),
    faults: faults.filter((_, index) => kept[commits.length + index]),
    behaviour: { ...behaviour, fails: fails ? behaviour.fails : 0, hangs: hangs ? behaviour.hangs : 0 },
    poison: isPoisoned ? poison : null,
    processes: isFull ? processes : 1,
  };
}
