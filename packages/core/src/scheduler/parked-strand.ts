import { invariant } from '../errors/errors.js';
import type { OutboxEvent } from '../events/event.js';
import type { Entry } from './strands/strand.js';

/**
 * The events of one parked key that were admitted and are not stored yet, oldest first. Of one key at most one store
 * is under way, of the oldest ones.
 */
export class ParkedStrand {
  #head: Entry | null = null;
  #tail: Entry | null = null;
  #length = 0;
  /** How many from the head on are being stored. */
  storing = 0;
  /** It waits to be stored, or is being stored. */
  queued = false;
  /** Nothing of it may be stored for now. */
  suspended = false;
  /** Its events collect for a while, to be stored in one write. */
  collecting = false;
  /** At most so many are stored at once. */
  most = Infinity;

  constructor(readonly key: string) {}

  get length(): number {
    return this.#length;
  }

  get oldest(): OutboxEvent | null {
    return this.#head?.event ?? null;
  }

  push(entry: Entry): void {
    if (this.#tail === null) this.#head = entry;
    else this.#tail.next = entry;
    this.#tail = entry;
    this.#length += 1;
  }

  shift(): Entry {
    const entry = this.#head;
    invariant(entry !== null, () => `the parked key ${JSON.stringify(this.key)} has no events`);
    this.#head = entry.next;
    if (this.#head === null) this.#tail = null;
    entry.next = null;
    this.#length -= 1;
    return entry;
  }

  /** The oldest ones. */
  first(count: number): Entry[] {
    const entries: Entry[] = [];
    for (let entry = this.#head; entry !== null && entries.length < count; entry = entry.next)
      entries.push(entry);
    return entries;
  }
}
