import { Random } from '@strandline/test-kit/random';
import { tally } from '../figures.js';
import { Simulation } from '../simulation.js';
import { WEIGHTS, type Step } from './steps.js';
import { EnvironmentWorld, type EnvironmentScenario } from './world.js';

function scenarioOf(seed: number): EnvironmentScenario {
  const random = new Random(seed ^ 0xe271);
  const steps = Array.from({ length: random.between(1, 4) }, (): Step => ({
    kind: random.weighted(WEIGHTS),
    seed: random.between(0, 999_999),
  }));
  // It comes last, because the other steps know no pipeline with `startFrom`.
  if (seed % 5 === 4) steps.push({ kind: 'beginWithFollower', seed });
  return { seed, log: random.pick(['slot', 'binlog']), steps };
}

/** Production, its copies and its moves, and other environments with the same config. */
export const environments = new Simulation<EnvironmentScenario>({
  runs: { default: 2_000, mutant: 400 },
  found: [
    { name: 'the SQL store is lost while the offset is in a repair', scenario: scenarioOf(28) },
    { name: 'a pipeline with a plain name loses its SQL store after a failover', scenario: scenarioOf(206) },
    {
      name: "a repair that is not confirmed runs in a copy with production's SQL store",
      scenario: scenarioOf(256),
    },
    { name: 'an environment is called new after rows have followed its set-up', scenario: scenarioOf(45) },
    { name: 'one of two servers from an image loses its SQL store', scenario: scenarioOf(318637116) },
    { name: 'the repair of a lost SQL store crashes before its first row', scenario: scenarioOf(5150) },
    { name: "a standby overwrites the owner's address after a move", scenario: scenarioOf(777422) },
    { name: 'a former primary saves a checkpoint after the failover', scenario: scenarioOf(778198) },
    { name: 'a failover follows a move that both addresses have made', scenario: scenarioOf(777148) },
    {
      name: 'two addresses make the first start together, and the server restarts',
      scenario: scenarioOf(777296),
    },
  ],
  scenarioOf,
  worldOf: (scenario, trace) => new EnvironmentWorld(scenario, trace),
  // The steps draw their rows as they run, and the world counts them.
  figuresOf: ({ steps }) => ({ rows: 0, faults: tally(steps.map(({ kind }) => kind)) }),
  partsOf: ({ steps }) => steps.length,
  without: (scenario, kept) => ({ ...scenario, steps: scenario.steps.filter((_, at) => kept[at] === true) }),
  ruleOf: (error) => error?.message.split(':')[0] ?? null,
});
