import { add } from './figures.js';
import { isSimulationName, simulations } from './simulations.js';

/**
 * What a build with a fault in it plays up to the first schedule that breaks a promise: what was found once, the seed that
 * is named, and the seeds from 1 on. Prints the figures as JSON.
 */
const [name, likely] = process.argv.slice(2);
if (!isSimulationName(name) || likely === undefined)
  throw new Error('usage: mutant-main.js SIMULATION LIKELY-SEED');
const simulation = simulations[name];
const figures = await simulation.playFound();
for (const [first, count] of [
  [Number(likely), 1],
  [1, simulation.runs.mutant],
] as const)
  if (figures.broken.length === 0) add(figures, await simulation.playSeeds(first, count, 1));
process.stdout.write(JSON.stringify(figures));
// A fault can leave a timer behind.
process.exit(0);
