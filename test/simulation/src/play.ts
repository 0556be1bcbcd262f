import { startedPipelines } from '@strandline/delivery/starts';
import { takeOverTime, type TimeSource } from './clock.js';

/** The world of one schedule. */
export interface Playable extends TimeSource {
  /** Counts of what its pipelines did. */
  readonly seen: object;
  /** Throws the first violation. */
  play(): Promise<void>;
  /** Ends the schedule with an error. */
  fail(error: Error): void;
}

let current: Playable | null = null;

/** Returns the violation, or null. It replaces the thread's clock permanently, so schedules run one at a time. */
export async function play(world: Playable): Promise<Error | null> {
  if (current === null) takeOver();
  current = world;
  // A killed pipeline stays in this list, and would keep its whole world in memory.
  startedPipelines().clear();
  try {
    await world.play();
    return null;
  } catch (error) {
    return error as Error;
  }
}

function takeOver(): void {
  takeOverTime(given);
  // Most errors here are intended, and capturing their stacks would dominate the run time.
  Error.stackTraceLimit = 0;
  // An unhandled rejection would end a real process, so it fails the schedule.
  process.on('unhandledRejection', (error) => {
    given().fail(error as Error);
  });
}

function given(): Playable {
  if (current === null) throw new Error('no schedule is played');
  return current;
}
