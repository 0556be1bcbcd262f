import type { Tasks } from '../support/promises.js';
import type { ReleasedKeys } from './released-keys.js';
import type { SavedAttempts } from './saved-attempts.js';
import type { StoredKey, StoredKeys } from './stored-keys.js';
import type { DeadLetterTable } from './table.js';

/** Milliseconds between comparisons with the table, and the most keys in one. */
const COMPARE_EVERY = 5_000;
const COMPARED_KEYS = 200;
/** Keys that are read together. A stop waits for these. */
const AT_ONCE = 10;

interface RestingKeysParts {
  readonly keys: StoredKeys;
  readonly table: DeadLetterTable;
  readonly released: ReleasedKeys;
  readonly writes: Tasks;
  readonly stopping: AbortSignal;
}

/** The released keys that spend a backoff in the table. They have no strand, and a `Retry-After` can keep them there for hours. */
export class RestingKeys {
  readonly #parts: RestingKeysParts;
  #comparedAt = performance.now();
  #next = 0;

  constructor(parts: RestingKeysParts) {
    this.#parts = parts;
  }

  /**
   * Ends the key's backoff. Null if it is not in one here.
   *
   * @param position the expected one of its first event
   */
  wake(key: string, position?: string): SavedAttempts | null {
    const stored = this.#parts.keys.get(key);
    const attempts = stored?.attempts ?? null;
    if (
      stored?.state.is !== 'released' ||
      attempts === null ||
      (position ?? attempts.position) !== attempts.position
    )
      return null;
    stored.attempts = { ...attempts, dueAt: 0 };
    this.#parts.released.recheck(stored);
    return attempts;
  }

  /**
   * Ends the backoff of the keys whose first dead letter an operator has skipped or discarded. It is not that of their next event.
   * It also finds the age of the keys that a pause has kept from being loaded since the takeover.
   */
  check(): void {
    const { keys, table, writes } = this.#parts;
    const now = performance.now();
    if (now - this.#comparedAt < COMPARE_EVERY || !table.available) return;
    this.#comparedAt = now;
    const resting = [...keys.in('released')].filter(
      ({ attempts, head }) => (attempts?.dueAt ?? 0) > now + COMPARE_EVERY || head === null,
    );
    const from = this.#next < resting.length ? this.#next : 0;
    this.#next = from + COMPARED_KEYS;
    if (resting.length > 0) writes.add(this.#compareAll(resting.slice(from, this.#next)));
  }

  async #compareAll(resting: readonly StoredKey[]): Promise<void> {
    this.#comparedAt = Infinity;
    for (let from = 0; from < resting.length && !this.#parts.stopping.aborted; from += AT_ONCE)
      await Promise.all(resting.slice(from, from + AT_ONCE).map((stored) => this.#compare(stored)));
    this.#comparedAt = performance.now();
  }

  async #compare(stored: StoredKey): Promise<void> {
    const { key, attempts } = stored;
    const first = await this.#parts.table.first(key);
    if (first === null) return;
    if (first !== undefined && stored.head === null) stored.noteHead(first.event, null);
    if (stored.attempts === attempts && first?.event.id !== attempts?.id) this.wake(key);
  }
}
