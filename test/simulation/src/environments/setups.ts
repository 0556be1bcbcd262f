import { tally } from '../figures.js';
import { Simulation } from '../simulation.js';
import { setupScenarioOf, type SetupScenario } from './setup-scenario.js';
import { SetupWorld } from './setup-world.js';

/** The starting line of a pipeline that is set up while its outbox is in use. */
export const setups = new Simulation<SetupScenario>({
  runs: { default: 2_000, mutant: 300 },
  found: [
    { name: 'an id is reused between the check and the start of the log', scenario: setupScenarioOf(54) },
  ],
  scenarioOf: setupScenarioOf,
  worldOf: (scenario, trace) => new SetupWorld(scenario, trace),
  figuresOf: ({ steps }) => {
    const faults = steps.map(({ kind }) => kind).filter((kind) => kind !== 'write');
    return { rows: steps.length - faults.length, faults: tally(faults) };
  },
  partsOf: ({ steps }) => steps.length,
  without: (scenario, kept) => ({ ...scenario, steps: scenario.steps.filter((_, at) => kept[at] === true) }),
  ruleOf: (error) => error?.message.split(':')[0] ?? null,
});
