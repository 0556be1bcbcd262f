import { FaultError } from '../readers/check.js';
import { isReplayed } from './rows.js';

/** Passes on each key's events in order, together with the pending ones that a rebuild has delivered in place of the owner. */
export class OwnerEvents {
  readonly #last: Uint32Array;
  /** By key, the last ordinal that the owner has passed over. */
  readonly #omitted: Uint32Array;
  readonly #see: (key: number, ordinal: number) => void;
  #hasEnded = false;

  constructor(keys: number, see: (key: number, ordinal: number) => void) {
    this.#last = new Uint32Array(keys);
    this.#omitted = new Uint32Array(keys);
    this.#see = see;
  }

  readonly see = (key: number, ordinal: number): void => {
    if (!this.#hasEnded && isReplayed(key)) this.#omit(key, ordinal - 1);
    this.#last[key] = ordinal;
    this.#see(key, ordinal);
  };

  /** Throws if the owner has passed over an event that the rebuild has not delivered. */
  rebuilt(lastOrdinals: Uint32Array): void {
    for (const [key, last] of lastOrdinals.entries()) {
      if ((this.#omitted[key] ?? 0) > last) throw new FaultError(`Key ${String(key)} has lost an event.`);
      this.#omit(key, last);
    }
    this.#hasEnded = true;
  }

  #omit(key: number, through: number): void {
    for (let ordinal = (this.#last[key] ?? 0) + 1; ordinal <= through; ordinal += 1) {
      this.#last[key] = this.#omitted[key] = ordinal;
      this.#see(key, ordinal);
    }
  }
}
