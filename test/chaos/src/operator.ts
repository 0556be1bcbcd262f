import { deadLetters, type DeadLetterStoreClient } from 'strandline';
import type { Crew } from './crew.js';
import type { ChaosDatabase } from './databases/chaos-database.js';
import { BROKEN } from './load/broken.js';
import { PIPELINE } from './names.js';
import type { Timeline } from './timeline.js';

/** Who does what the pipeline's errors ask for: mends, and releases parked keys. */
export class Operator {
  readonly #timeline: Timeline;
  readonly #desk: DeadLetterStoreClient | null;
  #hasMended = false;
  #released = 0;

  constructor(database: ChaosDatabase, letters: boolean, timeline: Timeline) {
    this.#timeline = timeline;
    this.#desk = letters ? deadLetters(database.store).desk() : null;
  }

  get released(): number {
    return this.#released;
  }

  /** Payloads of the events that fail for good now. */
  get broken(): readonly string[] {
    return this.#desk === null || this.#hasMended ? [] : BROKEN;
  }

  /** From now on nothing fails for good any more. */
  mend(crew: Crew): void {
    if (this.#hasMended) return;
    this.#hasMended = true;
    this.#timeline.note('what the broken events need is mended');
    for (const { process } of crew.alive) process.break([]);
  }

  /** Lets go what is parked; the number of keys that were. A server that is away has none that can be. */
  async release(): Promise<number> {
    try {
      const keys = (await this.#desk?.retry(PIPELINE, {})) ?? [];
      this.#released += keys.length;
      if (keys.length > 0) this.#timeline.note(`released: ${keys.join(', ')}`);
      return keys.length;
    } catch {
      return 0;
    }
  }

  /** Letters that are there yet. */
  async waiting(): Promise<number> {
    return (await this.#desk?.counts(PIPELINE))?.waiting ?? 0;
  }

  async close(): Promise<void> {
    await this.#desk?.close();
  }
}
