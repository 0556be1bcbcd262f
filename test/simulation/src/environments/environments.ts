import { tally } from '../figures.js';
import { Simulation } from '../simulation.js';
import { environmentScenarioOf, type EnvironmentScenario } from './scenario.js';
import { EnvironmentWorld } from './world.js';

/** The names and the first start of a pipeline, in two databases that share an offset store. */
export const environments = new Simulation<EnvironmentScenario>({
  runs: { default: 2_000, mutant: 300 },
  found: [
    { name: 'the offset store loses a planned first offset', scenario: environmentScenarioOf(44) },
    { name: 'a check finds the first start of another process', scenario: environmentScenarioOf(961) },
  ],
  scenarioOf: environmentScenarioOf,
  worldOf: (scenario, trace) => new EnvironmentWorld(scenario, trace),
  figuresOf: ({ steps }) => {
    const faults = steps.map(({ kind }) => kind).filter((kind) => kind !== 'write');
    return { rows: steps.length - faults.length, faults: tally(faults) };
  },
  partsOf: ({ steps }) => steps.length,
  without: (scenario, kept) => ({ ...scenario, steps: scenario.steps.filter((_, at) => kept[at] === true) }),
  ruleOf: (error) => error?.message.split(':')[0] ?? null,
});
