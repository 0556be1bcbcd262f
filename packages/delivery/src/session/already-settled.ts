import type { Offset, Position, PositionRange } from '@strandline/core';

/**
 * The events that an earlier owner has settled, for use while the log is read again from the watermark. The ranges and
 * the stream are both in the source's order, so a range is no longer examined once the stream has passed it.
 */
export class AlreadySettled {
  readonly #compare: (a: Position, b: Position) => number;
  readonly #watermark: Position;
  readonly #ranges: PositionRange[];
  /** The first range that the stream has not passed. */
  #next = 0;
  /** The stream is inside that range. */
  #inside = false;
  #behindWatermark = true;

  constructor(
    offset: Pick<Offset, 'watermark' | 'completed'>,
    compare: (a: Position, b: Position) => number,
  ) {
    this.#compare = compare;
    this.#watermark = offset.watermark;
    this.#ranges = [...offset.completed];
  }

  /** Ranges that the stream has not passed: they still belong to the completed set. */
  get remaining(): readonly PositionRange[] {
    return this.#ranges.slice(this.#next);
  }

  /**
   * The completed set to save: this owner's ranges above the watermark, followed by the earlier owner's remaining ones.
   * If the stream is inside one of the latter, the newest of the former is its passed part, and the two are joined.
   * This compares no positions, because a source may only be able to order those that it has just delivered.
   */
  joinedTo(own: readonly PositionRange[]): readonly PositionRange[] {
    const rest = this.remaining;
    const [next] = rest;
    const newest = own.at(-1);
    if (!this.#inside || next === undefined || newest === undefined) return [...own, ...rest];
    return [...own.slice(0, -1), { first: newest.first, last: next.last }, ...rest.slice(1)];
  }

  /** Whether a position that the stream has not reached is settled. */
  covers(position: Position): boolean {
    const range = this.#ranges[this.#indexOf(position)];
    return range !== undefined && this.#compare(position, range.first) >= 0;
  }

  /** Records an event that this owner has settled before the stream has reached it. It must not be covered yet. */
  add(position: Position): void {
    this.#ranges.splice(this.#indexOf(position), 0, { first: position, last: position });
  }

  /** The first remaining range that does not end before the position. */
  #indexOf(position: Position): number {
    let [low, high] = [this.#next, this.#ranges.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#compare(this.#ranges[middle]?.last ?? position, position) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The stream has passed the watermark and all ranges, so every further event is new. */
  get passed(): boolean {
    return !this.#behindWatermark && this.#next === this.#ranges.length;
  }

  /**
   * Classifies the stream's next position. An event `behind` the watermark is already counted. One that is `settled`
   * above the watermark is counted now, and needs no handler.
   */
  lookUp(position: Position): 'behind' | 'settled' | 'new' {
    if (this.#behindWatermark) {
      if (this.#compare(position, this.#watermark) <= 0) return 'behind';
      this.#behindWatermark = false;
    }
    for (;;) {
      const range = this.#ranges[this.#next];
      if (range === undefined || this.#compare(position, range.first) < 0) return 'new';
      const order = this.#compare(position, range.last);
      this.#inside = order < 0;
      if (!this.#inside) this.#next += 1;
      if (order <= 0) return 'settled';
    }
  }
}
