import type { StrandTable } from './strand-table.js';
import type { Strand } from './strand.js';

/** A set in which a huge key can be listed under its abbreviation: an operator may know only that. */
export class HeldKeys extends Set<string> {
  constructor(readonly abbreviate: (key: string) => string = (key) => key) {
    super();
  }

  override has(key: string): boolean {
    return this.size > 0 && (super.has(key) || super.has(this.abbreviate(key)));
  }
}

/** The operator's pause and held keys. Neither interrupts a running handler, and admitted events wait in order. */
export class Holds {
  /** No handler call starts while this is set. */
  paused = false;
  readonly #strands: StrandTable;
  readonly #keys: HeldKeys;

  /** @param keys the set of held keys that `strands` reads */
  constructor(strands: StrandTable, keys: HeldKeys) {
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
      const strand = this.#strandOf(key);
      if (strand?.state === 'ready') anyReady = true;
      if (strand?.state === 'backoff') this.#strands.move(strand, 'held');
    }
    if (anyReady) this.#strands.withdrawHeld();
  }

  /** A head that was in backoff is retried at once. */
  release(keys: Iterable<string>): void {
    for (const key of keys) {
      this.#keys.delete(key);
      const strand = this.#strandOf(key);
      if (strand?.state === 'held') this.#strands.requeue(strand);
    }
  }

  #strandOf(key: string): Strand | undefined {
    const strand = this.#strands.get(key);
    // Only an abbreviation, which contains an ellipsis, is worth a scan.
    if (strand !== undefined || !key.includes('…')) return strand;
    return [...this.#strands.values()].find((one) => this.#keys.abbreviate(one.key) === key);
  }
}
