import { invariant } from '../../errors/errors.js';

/** A strand, as far as its queue knows it. */
export interface Queued<Strand> {
  nextReady: Strand | null;
}

/** Strands that may run, served first come first served: a hot key gets one call at a time. */
export class ReadyQueue<Strand extends Queued<Strand>> {
  #first: Strand | null = null;
  #last: Strand | null = null;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get first(): Strand | null {
    return this.#first;
  }

  push(strand: Strand): void {
    if (this.#last === null) this.#first = strand;
    else this.#last.nextReady = strand;
    this.#last = strand;
    this.#size += 1;
  }

  shift(): Strand | null {
    const strand = this.#first;
    if (strand === null) return null;
    this.#first = strand.nextReady;
    if (this.#first === null) this.#last = null;
    strand.nextReady = null;
    this.#size -= 1;
    return strand;
  }

  /** Takes out the strands of a batch, which are given in queue order. It scans no further than the last of them. */
  remove(parts: readonly { readonly strand: Strand }[]): void {
    let before: Strand | null = null;
    let current = this.#first;
    for (const { strand } of parts) {
      while (current !== strand) {
        invariant(current !== null, 'a strand of a batch is not in the ready queue');
        before = current;
        current = current.nextReady;
      }
      current = strand.nextReady;
      strand.nextReady = null;
      if (before === null) this.#first = current;
      else before.nextReady = current;
      if (current === null) this.#last = before;
    }
    this.#size -= parts.length;
  }

  /** In queue order. */
  toArray(): Strand[] {
    const strands: Strand[] = [];
    for (let strand = this.#first; strand !== null; strand = strand.nextReady) strands.push(strand);
    return strands;
  }

  /** Takes out those that fit, in one pass over all. Only holds need it. */
  withdraw(fits: (strand: Strand) => boolean): Strand[] {
    const withdrawn: Strand[] = [];
    let strand = this.#first;
    this.#first = null;
    this.#last = null;
    this.#size = 0;
    while (strand !== null) {
      const { nextReady } = strand;
      strand.nextReady = null;
      if (fits(strand)) withdrawn.push(strand);
      else this.push(strand);
      strand = nextReady;
    }
    return withdrawn;
  }
}
