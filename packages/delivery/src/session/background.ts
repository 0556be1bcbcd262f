import { within } from '@strandline/core/timing';
import { Tasks } from '../support/promises.js';

/** Milliseconds that a stop waits for the work. */
const GRACE = 2_000;

/**
 * Runs until it is done or the signal aborts, and never rejects. It can be cut off at any step, so each of its changes must be
 * atomic, and the next owner must be able to repeat it.
 */
export type BackgroundWork = (signal: AbortSignal) => Promise<void>;

/** The work that an owner does beside delivery. It is aborted when the session begins to end, and awaited before that is over. */
export class Background {
  readonly #stopping = new AbortController();
  readonly #tasks = new Tasks();

  /** Resolves when the work has ended. */
  start(work: BackgroundWork): Promise<void> {
    const running = work(this.#stopping.signal);
    this.#tasks.add(running);
    return running;
  }

  abort(): void {
    this.#stopping.abort();
  }

  async stop(): Promise<void> {
    this.abort();
    await within(GRACE, this.#tasks.idle());
  }
}
