import { Random } from '@strandline/test-kit/random';
import { tally } from '../figures.js';
import { Simulation } from '../simulation.js';
import { CopyWorld, type CopyScenario, type CopyStep } from './copy-world.js';

const ENDINGS: readonly CopyScenario['ending'][] = ['own store', 'declared', 'dead owner', 'same address'];
const HOUR = 3_600_000;

function copyScenarioOf(seed: number): CopyScenario {
  const random = new Random(seed ^ 0xc0b1);
  const steps = Array.from({ length: random.between(2, 8) }, (): CopyStep => ({
    kind: random.weighted<CopyStep['kind']>({
      write: 4,
      crash: 2,
      deploy: 1,
      pause: 1,
      reset: 1,
      repair: 1,
      destroy: 1,
    }),
    delay: random.between(0, 600),
  }));
  return {
    seed,
    log: random.pick(['slot', 'binlog']),
    ending: ENDINGS[seed % ENDINGS.length] ?? 'declared',
    hasAlias: random.chance(0.5),
    keepsLog: random.chance(0.5),
    clockSkew: random.pick([0, HOUR, -HOUR]),
    isSuccessorLate: random.chance(0.5),
    steps,
  };
}

/** A physical copy of a database, or a promoted standby, with production's config and offset store. */
export const copies = new Simulation<CopyScenario>({
  runs: { default: 400, mutant: 300 },
  found: [],
  scenarioOf: copyScenarioOf,
  worldOf: (scenario, trace) => new CopyWorld(scenario, trace),
  figuresOf: ({ steps, ending }) => {
    const faults = steps.map(({ kind }) => kind).filter((kind) => kind !== 'write');
    return { rows: steps.length - faults.length, faults: tally([...faults, ending]) };
  },
  partsOf: ({ steps }) => steps.length,
  without: (scenario, kept) => ({ ...scenario, steps: scenario.steps.filter((_, at) => kept[at] === true) }),
  ruleOf: (error) => error?.message.split(':')[0] ?? null,
});
