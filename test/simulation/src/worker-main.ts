import { parentPort, workerData } from 'node:worker_threads';
import type { Counting } from './simulation.js';
import { simulations, type SimulationName } from './simulations.js';

/** Seeds that are played between two reports. */
const STEP = 500;
/** The number of failing seeds after which a thread stops. */
const ENOUGH = 3;

/** Which seeds a thread plays. */
export interface Share {
  readonly simulation: SimulationName;
  readonly first: number;
  readonly runs: number;
  /** Plays all of them, however many fail. */
  readonly keepGoing: boolean;
  readonly counting: Counting;
}

/** Each thread has a clock of its own, which is why there are threads. */
const { simulation, first, runs, keepGoing, counting } = workerData as Share;
for (let played = 0; played < runs; played += STEP) {
  const count = Math.min(STEP, runs - played);
  const figures = await (
    await simulations[simulation]()
  ).playSeeds(first + played, count, keepGoing ? Infinity : ENOUGH, counting);
  parentPort?.postMessage(figures);
  if (figures.broken.length > 0 && !keepGoing) break;
}
