import type { StrandTable } from './strand-table.js';

/** The operator's pause and held keys. Neither interrupts a running handler, and admitted events wait in order. */
export class Holds {
  /** No handler call starts while this is set. */
  paused = false;
  readonly #strands: StrandTable;
  readonly #keys: Set<string>;

  /** @param keys the set of held keys that `strands` reads */
  constructor(strands: StrandTable, keys: Set<string>) {
    this.#strands = strands;
    this.#keys = keys;
  }

  get size(): number {
    return this.#keys.size;
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  mayRun(key: string): boolean {
    return !this.paused && !this.has(key);
  }

  /** Holds keys, whether or not they have events. */
  add(keys: Iterable<string>): void {
    let anyReady = false;
    for (const key of keys) {
      this.#keys.add(key);
      const strand = this.#strands.get(key);
      if (strand?.state === 'ready') anyReady = true;
      if (strand?.state === 'backoff') this.#strands.move(strand, 'held');
    }
    if (anyReady) this.#strands.withdrawHeld();
  }

  /** A head that was in backoff is retried at once. */
  release(keys: Iterable<string>): void {
    for (const key of keys) {
      this.#keys.delete(key);
      const strand = this.#strands.get(key);
      if (strand?.state === 'held') this.#strands.requeue(strand);
    }
  }
}
