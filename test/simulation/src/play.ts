import { takeOverTime, type Given } from './clock.js';

/** The world of one schedule. */
export interface Playable extends Given {
  /** Counts of what its pipelines did. */
  readonly seen: object;
  /** Throws the first violation. */
  play(): Promise<void>;
  /** Ends the schedule with an error. */
  fail(error: Error): void;
}

let current: Playable | null = null;

/** Returns what went wrong. One at a time: the clock is that of the whole thread, and is not given back. */
export async function play(world: Playable): Promise<Error | null> {
  if (current === null) takeOver();
  current = world;
  try {
    await world.play();
    return null;
  } catch (error) {
    return error as Error;
  }
}

function takeOver(): void {
  takeOverTime(given);
  // Most errors here are meant, and to write down where they came from takes longer than all else.
  Error.stackTraceLimit = 0;
  // It would end a real process: here it ends the schedule.
  process.on('unhandledRejection', (error) => {
    given().fail(error as Error);
  });
}

function given(): Playable {
  if (current === null) throw new Error('no schedule is played');
  return current;
}
