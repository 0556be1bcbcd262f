import { tally } from '../figures.js';
import type { Kept } from '../shrink.js';
import { Simulation, type Definition } from '../simulation.js';
import { found } from './found.js';
import { PLAIN_SETUP, recoveryScenarioOf, type RecoveryScenario } from './scenario.js';
import { World } from './world.js';

const common: Omit<Definition<RecoveryScenario>, 'found' | 'scenarioOf'> = {
  runs: { default: 10_000, mutant: 1_000 },
  worldOf: (scenario, trace) => new World(scenario, trace),
  figuresOf: ({ commits, faults, commands }) => ({
    rows: commits.reduce((sum, { rows }) => sum + rows.length, 0),
    faults: tally([...faults, ...commands].map(({ kind }) => kind)),
  }),
  partsOf: ({ commits, faults, commands }) =>
    commits.length + faults.length + commands.length + Object.keys(PLAIN_SETUP).length,
  without,
  ruleOf: (error) => error?.message.split(':')[0] ?? null,
};

/** History, verify, repair, prune and replay, while the log and the stores go back in time. */
export const recovery = new Simulation<RecoveryScenario>({
  ...common,
  found,
  scenarioOf: recoveryScenarioOf,
});

/** The same world and rules with a history that keeps stories. Every fifth schedule is calm, so that nothing may be missing from them. */
export const stories = new Simulation<RecoveryScenario>({
  ...common,
  found: [],
  scenarioOf: (seed) => ({
    ...recoveryScenarioOf(seed),
    ...(seed % 5 === 0 && { faults: [], commands: [] }),
    hasStories: true,
  }),
});

function without(scenario: RecoveryScenario, kept: Kept): RecoveryScenario {
  let part = 0;
  const isKept = (): boolean => kept[part++] === true;
  const faults = scenario.faults.filter(isKept);
  const commands = scenario.commands.filter(isKept);
  const commits = scenario.commits.filter(isKept);
  const plain = Object.entries(PLAIN_SETUP).filter(() => !isKept());
  return {
    ...scenario,
    setup: { ...scenario.setup, ...Object.fromEntries(plain) },
    commits,
    faults,
    commands,
  };
}
