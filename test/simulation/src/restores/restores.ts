import { tally } from '../figures.js';
import { Simulation } from '../simulation.js';
import { restoreScenarioOf, type RestoreScenario } from './scenario.js';
import { RestoreWorld } from './world.js';

/** Replays into an inbox whose database was restored, with crashes, parked and skipped events, and records that expire. */
export const restores = new Simulation<RestoreScenario>({
  runs: { default: 500, mutant: 300 },
  found: [],
  scenarioOf: restoreScenarioOf,
  worldOf: (scenario, trace) => new RestoreWorld(scenario, trace),
  figuresOf: ({ commits, steps }) => ({
    rows: commits.reduce((sum, { rows }) => sum + rows.length, 0),
    faults: tally(steps.map(({ kind }) => kind)),
  }),
  partsOf: ({ commits, steps }) => commits.length + steps.length,
  without(scenario, kept) {
    let part = 0;
    const isKept = (): boolean => kept[part++] === true;
    return { ...scenario, steps: scenario.steps.filter(isKept), commits: scenario.commits.filter(isKept) };
  },
  ruleOf: (error) => error?.message.split(':')[0] ?? null,
});
