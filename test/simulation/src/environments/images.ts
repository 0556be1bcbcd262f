import { Random } from '@strandline/test-kit/random';
import { tally } from '../figures.js';
import { Simulation } from '../simulation.js';
import { ImageWorld, SPAN, type ImageScenario, type ImageStep } from './image-world.js';

function imageScenarioOf(seed: number): ImageScenario {
  const random = new Random(seed ^ 0x1a6e);
  const starts = [random.between(0, 500), random.between(0, 500)];
  const steps = Array.from({ length: random.between(6, 20) }, (): ImageStep => {
    const site = random.between(0, 1);
    const kind = random.weighted<ImageStep['kind']>({
      write: 8,
      crash: 7,
      restart: 1,
      bookmark: 1,
    });
    // Half of the steps meet the first start.
    const at = random.chance(0.5) ? random.between(0, SPAN) : (starts[site] ?? 0) + random.between(-30, 200);
    return { at: Math.max(0, at), site, kind };
  });
  const log = random.pick(['slot', 'binlog'] as const);
  // Only a slot tells two servers behind one address apart.
  const sameAddress = log === 'slot' && random.chance(0.5);
  return { seed, log, sameAddress, starts, steps };
}

/** The offsets' names of two environments whose servers come from one machine image. */
export const images = new Simulation<ImageScenario>({
  runs: { default: 1_000, mutant: 200 },
  found: [],
  scenarioOf: imageScenarioOf,
  worldOf: (scenario, trace) => new ImageWorld(scenario, trace),
  figuresOf: ({ steps }) => {
    const faults = steps.map(({ kind }) => kind).filter((kind) => kind !== 'write');
    return { rows: steps.length - faults.length, faults: tally(faults) };
  },
  partsOf: ({ steps }) => steps.length,
  without: (scenario, kept) => ({ ...scenario, steps: scenario.steps.filter((_, at) => kept[at] === true) }),
  ruleOf: (error) => error?.message.split(':')[0] ?? null,
});
