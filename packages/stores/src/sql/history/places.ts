/** What entries are searched by. */
export type Field = 'id' | 'key';

/** The ordinals of some rows of a segment, or all of its entries. */
export type Ordinals = ReadonlySet<number> | 'whole';

/** The rows that may have what a search asks for, by segment. */
export class Places {
  readonly #segments = new Map<number, Set<number> | 'whole'>();

  add(segment: number, ordinal: number): void {
    const ordinals = this.#segments.get(segment);
    if (ordinals === undefined) this.#segments.set(segment, new Set([ordinal]));
    else if (ordinals !== 'whole') ordinals.add(ordinal);
  }

  addWhole(segment: number): void {
    this.#segments.set(segment, 'whole');
  }

  /** Oldest first. */
  sorted(): (readonly [segment: number, ordinals: Ordinals])[] {
    return [...this.#segments].sort(([a], [b]) => a - b);
  }
}
