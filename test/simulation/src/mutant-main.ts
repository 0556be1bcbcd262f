import { add, noFigures } from './figures.js';
import { isSimulationName, simulations } from './simulations.js';

const OTHER_DELAYS = 40;

/** Runs in a build with a mutation, until the first schedule fails. Prints the figures as JSON. */
const [name, recorded] = process.argv.slice(2);
if (!isSimulationName(name)) throw new Error('usage: mutant-main.js SIMULATION [SEED OR NAME, AS JSON]');
const simulation = await simulations[name]();
const figures = noFigures();
if (recorded !== undefined) {
  const schedule = JSON.parse(recorded) as number | string;
  add(figures, await simulation.playSchedule(schedule));
  if (figures.broken.length === 0) add(figures, await simulation.playWithOtherDelays(schedule, OTHER_DELAYS));
}
if (figures.broken.length === 0) add(figures, await simulation.playFound(1));
if (figures.broken.length === 0) add(figures, await simulation.playSeeds(1, simulation.runs.mutant, 1));
process.stdout.write(JSON.stringify(figures));
// A fault can leave a timer behind.
process.exit(0);
