import type { Call } from './call.js';
import type { Place } from './supervisor.js';

/** Suspects that run at once. Each takes a thread with a heap, and whatever connections the handlers' modules open. */
const MOST = 4;
/** Milliseconds that a thread is kept for the next suspect: loading the modules may take longer than a call is given. */
const KEPT_FOR = 10_000;

/**
 * Where suspects run: each alone, in a thread beside those of the keys. So one that ends its thread again is known to have done it
 * and takes nobody along, and a slow one holds up no key but other suspects. There are no threads here while there are no suspects.
 */
export class Quarantine {
  readonly #newPlace: () => Place;
  /** First come, first served. */
  readonly #waiting = new Set<Call>();
  /** All whose threads have not ended. */
  readonly #places = new Set<Place>();
  /** Those without a call, and when they end. */
  readonly #free = new Map<Place, NodeJS.Timeout>();
  #running = 0;
  #isClosed = false;

  constructor(newPlace: () => Place) {
    this.#newPlace = newPlace;
  }

  call(call: Call): Promise<unknown> {
    this.#waiting.add(call);
    call.ctx.onAbort(() => {
      if (this.#waiting.delete(call)) call.putBack();
    });
    this.#serve();
    return call.ended;
  }

  /** Lets go of all calls, for good. Resolves when no code of its threads runs. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#serve();
    await Promise.all([...this.#places].map((place) => this.#end(place)));
  }

  #serve(): void {
    for (const call of this.#waiting) {
      if (this.#isClosed) call.putBack();
      else if (this.#running < MOST) void this.#run(call);
      else return;
      this.#waiting.delete(call);
    }
  }

  async #run(call: Call): Promise<void> {
    const [place = this.#newPlace()] = this.#free.keys();
    this.#take(place);
    this.#places.add(place);
    this.#running += 1;
    // How it has ended is told to its caller.
    await place.call(call).catch(() => undefined);
    this.#running -= 1;
    // The next suspect is not to wait for what this one has done to the thread.
    if (this.#isClosed || place.isResting) void this.#end(place);
    else
      this.#free.set(
        place,
        setTimeout(() => void this.#end(place), KEPT_FOR),
      );
    this.#serve();
  }

  #take(place: Place): void {
    clearTimeout(this.#free.get(place));
    this.#free.delete(place);
  }

  async #end(place: Place): Promise<void> {
    this.#take(place);
    await place.close();
    this.#places.delete(place);
  }
}
